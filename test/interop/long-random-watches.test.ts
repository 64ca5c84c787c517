/**
 * Runs the same random watch programs on two servers. Every watcher must see the same events, and every control request
 * must get the same response (see test/support/watch-run.ts).
 */
import assert from 'node:assert/strict';
import { describe, type TestContext, test } from 'node:test';
import { comparable } from '../support/comparable.js';
import { align, type Family, firstDifference, sideOf } from '../support/differential.js';
import { requireEtcd } from '../support/etcd.js';
import { GrpcClient } from '../support/grpc-client.js';
import { decodeMessage, describeMessage, encodeMessage, type Message, type Value } from '../support/messages.js';
import { operation } from '../support/programs.js';
import { requireEvents } from '../support/required-events.js';
import { seeds } from '../support/seeds.js';
import { RARE_ELECTIONS_FLAGS, startSubjects } from '../support/subject.js';
import { HANG_TIMEOUT_MS } from '../support/timeouts.js';
import {
  describeWatchStep,
  generateWatchProgram,
  type WatchProgramOptions,
  type WatchStep,
} from '../support/watch-programs.js';
import { runWatchProgram, type WatchObservation, type WatchSide, type WatchWire } from '../support/watch-run.js';

const SEEDS = seeds(4, 15);
/** This many programs produce a minimum number of events. */
const SEEDS_FOR_FULL_COVERAGE = 15;
const SHRINK_TRIALS_MAX = 100;
const HARNESS_SEEDS_MAX = 100;

// Run concurrently, because the tests mostly wait for etcd's periodic sync of unsynced watchers.
describe(`watchers of ${SEEDS.length} random programs see the same on kvorum and etcd`, { concurrency: true }, () => {
  for (const members of [1, 3] as const) test(`with ${members} member(s)`, t => compareWithEtcd(t, members));
});

async function compareWithEtcd(t: TestContext, members: 1 | 3): Promise<void> {
  if ((await requireEtcd(t)) === undefined) return;
  await using sides = await startSides(['kvorum', 'etcd'], members);
  const seen = requireEvents(t, ['control responses'], { events: 20 * SEEDS.length + 1, cancellations: 1 });
  for (const seed of SEEDS) {
    const result = await compareOnce(seed, sides.both);
    if (result.difference !== undefined) assert.fail(await shrinkAndDescribe(seed, sides.both, result));
    for (const { controls, watchers } of result.observation.streams) {
      seen.count('control responses', controls.length);
      seen.count('cancellations', controls.filter(({ canceled }) => canceled).length);
      for (const { events } of watchers) seen.count('events', events.length);
    }
  }
}

test('every server fragments an oversized watch response in the same way when fragment is set', async t => {
  if ((await requireEtcd(t)) === undefined) return;
  // Two values fit into one request. Three, or two with their previous values, exceed one message.
  const put = (key: string) => ({ key: Buffer.from(key), value: Buffer.alloc(700 * 1024, key) });
  const write = (method: 'Put' | 'Txn', request: Message) =>
    ({ kind: 'write', operation: operation(method, request) }) as const;
  const create = (more: Message) =>
    ({ kind: 'create', stream: 0, request: { key: Buffer.from('a'), range_end: Buffer.from('z'), ...more } }) as const;
  const program = (base: bigint): WatchStep[] => [
    ...['a', 'b', 'a', 'c'].map(key => write('Put', put(key))),
    create({ start_revision: base + 1n, fragment: true, prev_kv: true }),
    create({ start_revision: base + 1n, fragment: true }),
    create({ start_revision: base + 1n }),
    create({ start_revision: base + 1n, prev_kv: true }),
    write('Txn', { success: [{ request_put: put('a') }, { request_put: put('b') }] }),
    write('Put', put('c')),
  ];
  const servers: readonly Family[] = ['kvorum', 'etcd'];
  const observe = async (family: Family): Promise<WatchObservation> => {
    await using sides = await startSides([family], 1);
    return await runWatchProgram(sides.both[0], 1, program);
  };
  const seen = await Promise.all(
    servers.map(async family => {
      let observation = await observe(family);
      // etcd stores a watcher's options after starting it, so on a busy machine its first events may ignore them.
      if (family !== 'kvorum' && observation.complaints.length > 0) observation = await observe(family);
      assert.deepEqual(observation.complaints, []);
      assert.ok(observation.fragments > 0, `${family} fragments responses`);
      return comparableWatches(observation);
    }),
  );
  for (const other of seen.slice(1)) assert.equal(firstDifference(seen[0], other), undefined);
});

// The next two tests check the harness itself.
test('the harness detects a falsified event and shrinks it to the steps that show it', async () => {
  await using sides = await startSides(['kvorum', 'kvorum'], 1);
  const [left, right] = sides.both;
  // A server that omits prev_kv in delete events.
  const faulty: WatchSide = {
    ...left,
    openWatch: stream => withModifiedEvents(left.openWatch(stream), withoutPrevKvOnDelete),
  };
  for (let seed = 1; ; seed++) {
    assert.ok(seed <= HARNESS_SEEDS_MAX, 'no program shows the falsified event');
    const result = await compareOnce(seed, [faulty, right]);
    if (result.difference === undefined) continue;
    const text = await shrinkAndDescribe(seed, [faulty, right], result);
    assert.match(text, /\.prev_kv:/);
    const steps = text.split('\n').filter(line => /^ +\d+\. /.test(line));
    assert.ok(steps.length <= 4, `a watcher, a pair, a delete:\n${text}`);
    break;
  }
});

test('the harness detects an event that is delivered twice or out of order', async () => {
  await using sides = await startSides(['kvorum', 'kvorum'], 1);
  const [left, right] = sides.both;
  const twice = (response: Message) => ({ ...response, events: (response.events as Message[]).flatMap(e => [e, e]) });
  const backwards = (response: Message) => ({ ...response, events: (response.events as Message[]).toReversed() });
  for (const [name, change] of [
    ['twice', twice],
    ['backwards', backwards],
  ] as const) {
    const wrong: WatchSide = { ...left, openWatch: stream => withModifiedEvents(left.openWatch(stream), change) };
    let found: string | undefined;
    for (let seed = 1; found === undefined && seed <= SEEDS_FOR_FULL_COVERAGE; seed++) {
      found = (await compareOnce(seed, [wrong, right])).difference;
    }
    assert.ok(found !== undefined, name);
  }
});

/** Wraps a stream and applies `change` to the responses that contain events for the program's watchers. */
function withModifiedEvents(wire: WatchWire, change: (response: Message) => Message): WatchWire {
  return {
    send: message => wire.send(message),
    cancel: () => wire.cancel(),
    status: wire.status,
    async *[Symbol.asyncIterator]() {
      for await (const message of wire) {
        const response = decodeMessage('WatchResponse', message);
        const isAffected = (response.events as Message[]).length > 0 && (response.watch_id as bigint) < 1_000_000n;
        yield isAffected ? encodeMessage('WatchResponse', change(response)) : message;
      }
    },
  };
}

function withoutPrevKvOnDelete(response: Message): Message {
  const events = (response.events as Message[]).map(event =>
    event.type === 1 ? { ...event, prev_kv: undefined } : event,
  );
  return { ...response, events };
}

function comparableWatches({ writes, streams }: WatchObservation): Message {
  return {
    writes: writes.map(({ status, text, response }) => ({ status, text, response: response && comparable(response) })),
    streams: streams.map(({ controls, watchers }) => ({
      controls: controls.map(comparable),
      watchers: watchers.map(log => log.events),
    })),
  };
}

interface Comparison {
  readonly difference: string | undefined;
  readonly observation: WatchObservation;
  readonly steps: readonly string[];
}

/** Runs one program, or the steps of it in `keep`, on both sides. */
async function compareOnce(
  seed: number,
  sides: readonly [WatchSide, WatchSide],
  keep?: ReadonlySet<number>,
): Promise<Comparison> {
  const options = optionsOf(seed);
  let steps: string[] = [];
  const program = (base: bigint) => {
    const kept = generateWatchProgram(seed, base, options).filter((_, index) => keep?.has(index) ?? true);
    steps = kept.map(describeWatchStep);
    return kept;
  };
  const runs = await Promise.allSettled(sides.map(side => runWatchProgram(side, options.streams, program)));
  const [left, right] = runs.map(run => (run.status === 'fulfilled' ? run.value : undefined));
  const failed = runs.flatMap(run => (run.status === 'rejected' ? [String((run.reason as Error).stack)] : []));
  const empty: WatchObservation = { writes: [], streams: [], complaints: [], fragments: 0 };
  if (left === undefined || right === undefined) {
    return { difference: failed.join('\n'), observation: empty, steps };
  }
  const complaints = [...left.complaints, ...right.complaints];
  if (complaints.length > 0) return { difference: complaints.join('\n'), observation: left, steps };
  const a = comparableWatches(left);
  const b = comparableWatches(right);
  const path = firstDifference(a, b);
  const difference = path === undefined ? undefined : `at ${path}:\n${valueAt(a, path)}\n${valueAt(b, path)}`;
  return { difference, observation: left, steps };
}

/** Shrinks a failing program within a limited number of trials, and returns its description. */
async function shrinkAndDescribe(
  seed: number,
  sides: readonly [WatchSide, WatchSide],
  found: Comparison,
): Promise<string> {
  const [left, right] = [sides[0].side, sides[1].side];
  let smallest = found;
  let kept = generateWatchProgram(seed, 0n, optionsOf(seed)).map((_, index) => index);
  let trials = 0;
  const deadline = performance.now() + HANG_TIMEOUT_MS;
  const more = () => trials < SHRINK_TRIALS_MAX && performance.now() < deadline;
  for (let size = Math.ceil(kept.length / 2); size >= 1; size = size === 1 ? 0 : Math.ceil(size / 2)) {
    for (let from = 0; from < kept.length && more(); trials++) {
      const candidate = [...kept.slice(0, from), ...kept.slice(from + size)];
      await align(left, right);
      const result = await compareOnce(seed, sides, new Set(candidate));
      if (result.difference === undefined) from += size;
      else {
        smallest = result;
        kept = candidate;
      }
    }
  }
  return [
    `${left.name} and ${right.name} differ (SEEDS=${seed}) ${smallest.difference}`,
    'Steps since the store was empty and compacted:',
    ...smallest.steps.map((step, index) => `  ${index + 1}. ${step}`),
  ].join('\n');
}

function optionsOf(seed: number): WatchProgramOptions {
  return { streams: 1 + (seed % 3), stepsMax: 60 };
}

/** Formats the value at a path that `firstDifference` has returned. */
function valueAt(root: Message, path: string): string {
  let value: Value = root;
  for (const name of path.split(/[.[\]]+/).filter(step => step !== '')) value = (value as Message | undefined)?.[name];
  return value === undefined ? 'nothing' : describeMessage(value);
}

async function startSides(families: readonly Family[], members: 1 | 3) {
  const subjects = await startSubjects(families, { members, flags: members === 1 ? [] : RARE_ELECTIONS_FLAGS });
  const clients = await Promise.all(
    subjects.map(subject => Promise.all(subject.endpoints.map(endpoint => GrpcClient.connect(endpoint)))),
  );
  // Calls go to the first member, streams to all.
  const sides = subjects.map(({ name, family }, i): WatchSide => {
    const members = clients[i]!;
    const openWatch = (stream: number) => members[stream % members.length]!.stream('/etcdserverpb.Watch/Watch');
    return { side: sideOf(name, family, members.slice(0, 1)), openWatch };
  });
  return {
    both: [sides[0]!, sides[1]!] as const,
    async [Symbol.asyncDispose]() {
      for (const client of clients.flat()) client.close();
      await Promise.all(subjects.map(subject => subject.stop()));
    },
  };
}
