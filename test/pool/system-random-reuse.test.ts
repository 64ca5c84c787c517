/**
 * A generated test gets the same responses from a reused cluster of the pool as from one of `startCluster`, which has no
 * checkpoint. The earlier tests of the reused cluster are generated too, and also leave faults and a full store.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ClusterOptions } from 'kvorum';
import { Prng } from '../../src/base/prng.js';
import type { ClusterState, Leader } from '../../src/lab/responses.js';
import { generateRequest } from '../interop/random-requests.js';
import { startTestLab } from '../lab/lab-fixture.js';
import { requestLab } from '../lab/lab-request.js';
import { ask, type CallName, calls } from '../support/calls.js';
import { comparable } from '../support/comparable.js';
import { GrpcClient } from '../support/grpc-client.js';
import type { Message } from '../support/messages.js';
import { type EventCounts, requireEvents } from '../support/required-events.js';
import { seeds } from '../support/seeds.js';
import { NO_ELECTIONS } from '../support/timeouts.js';
import { borrow, startPool } from './pool-client.js';

const QUOTA_BYTES = 4 << 20;
const LARGE_VALUE = Buffer.alloc(100_000);
const STEPS_PER_TEST = 6;
/** Observe would wait. */
const CALLS = [...calls.keys()].filter(call => call !== 'Observe');

/** The values that differ between two new clusters, or that continue in a reused one (docs/testing-reference.md). */
const UNCOMPARED_FIELDS: Partial<Record<CallName, readonly string[]>> = {
  Authenticate: ['token'],
  Hash: ['hash'],
  MemberList: ['members'],
  Snapshot: ['blob', 'remaining_bytes'],
  Status: ['leader', 'raftIndex', 'raftTerm', 'raftAppliedIndex', 'dbSize', 'dbSizeInUse'],
};

const readState = async (lab: string) => (await requestLab(lab, '/lab/state')).body as ClusterState;

/** One generated test, which records every response. */
class Run {
  readonly transcript: unknown[] = [];
  readonly prng: Prng;
  token: string | undefined;
  readonly #lab: string;
  readonly #client: GrpcClient;

  private constructor(lab: string, client: GrpcClient, seed: number) {
    this.#lab = lab;
    this.#client = client;
    this.prng = new Prng(seed);
  }

  /** Uses the leader, because the serializable reads of a follower may be stale. */
  static async connect(lab: string, seed: number): Promise<Run> {
    const { endpoint } = (await requestLab(lab, '/lab/leader')).body as Leader;
    return new Run(lab, await GrpcClient.connect(endpoint), seed);
  }

  async call(name: CallName, request: Message = {}): Promise<Message | undefined> {
    const { text, response } = await ask(this.#client, name, request, this.token);
    const fields = Object.entries(comparable(response ?? {}));
    this.transcript.push([name, text, fields.filter(([field]) => !UNCOMPARED_FIELDS[name]?.includes(field))]);
    return response;
  }

  async act(name: string, post: object = {}): Promise<void> {
    const { tookMs: _, ...result } = (await requestLab(this.#lab, `/lab/${name}`, { post })).body as { tookMs: number };
    this.transcript.push(result);
  }

  /** Defragments every member, because one full file stops the writes of all. */
  async defragment(): Promise<void> {
    for (const { endpoint } of (await readState(this.#lab)).members) {
      const client = await GrpcClient.connect(endpoint);
      await ask(client, 'MemberList', { linearizable: true }, this.token);
      this.transcript.push((await ask(client, 'Defragment', {}, this.token)).text);
      client.close();
    }
  }

  /** Records whether the store's file is small. */
  async checkSize(): Promise<void> {
    const status = await this.call('Status');
    this.transcript.push(status && { isSmall: Number(status.dbSize) < QUOTA_BYTES / 8 });
  }

  async overwrite(times: number): Promise<void> {
    for (let count = 0; count < times; count += 1)
      await this.call('Put', { key: Buffer.from('a'), value: LARGE_VALUE });
  }

  /** Takes `count` random steps. */
  async take(count: number, events: EventCounts): Promise<void> {
    const steps = Object.entries(STEPS);
    for (let taken = 0; taken < count; taken += 1) {
      const [name, step] = steps[this.prng.nextBelow(steps.length)]!;
      events.count(name);
      await step(this);
    }
  }

  [Symbol.dispose](): void {
    this.#client.close();
  }
}

type Steps = Readonly<Record<string, (run: Run) => Promise<unknown>>>;

async function callEverything(run: Run): Promise<void> {
  for (const name of CALLS) {
    const response = await run.call(name, generateRequest(run.prng, name));
    if (name === 'AuthDisable' && response !== undefined) run.token = undefined;
  }
}

async function reclaim(run: Run): Promise<void> {
  const header = (await run.call('Status'))?.header as Message | undefined;
  await run.call('Compact', { revision: header?.revision, physical: true });
  await run.defragment();
  await run.checkSize();
}

const STEPS: Steps = {
  calls: callEverything,
  'writes that fit only if compactions free space': async run => {
    for (let round = 0; round < 3; round += 1) await run.overwrite(16).then(() => reclaim(run));
  },
  auth: async run => {
    await run.call('UserAdd', { name: 'root', password: 'root' });
    await run.call('UserGrantRole', { user: 'root', role: 'root' });
    await run.call('AuthEnable');
    run.token = (await run.call('Authenticate', { name: 'root', password: 'root' }))?.token as string | undefined;
  },
  rule: async run => {
    await run.act('inject', { method: 'Put', error: 'timeout', when: 'after' });
    await run.overwrite(1);
  },
  advance: run => run.act('advance', { seconds: 4_000 }),
  checkpoint: async run => {
    await run.act('checkpoint');
    await reclaim(run);
    await run.act('restore');
    await run.act('release');
  },
};

/** The last step of an earlier test. Some results depend on timing. */
const LEFTOVERS: Steps = {
  'a full store': run => run.overwrite(60),
  'a large file': run => run.overwrite(30),
  'a corruption alarm': run => run.call('Alarm', { action: 1, memberID: 99n, alarm: 2 }),
  'a compaction': reclaim,
  'a full disk': run => run.act('disk', { member: 'm1', full: true }),
  'a reset': run => run.act('reset'),
  'an unused rule': run => run.act('inject', { error: 'no-leader' }),
};

async function runEarlierTest(lab: string, seed: number, events: EventCounts): Promise<void> {
  using run = await Run.connect(lab, seed + 1_000_000);
  await run.take(seed % 3, events);
  const leftovers = Object.entries(LEFTOVERS);
  const [name, leave] = leftovers[seed % leftovers.length]!;
  events.count(name);
  await leave(run);
}

async function runTest(lab: string, seed: number, events: EventCounts): Promise<unknown[]> {
  using run = await Run.connect(lab, seed);
  await run.checkSize();
  await run.call('Range', { key: Buffer.from([0]), range_end: Buffer.from([0]), revision: 2n });
  await run.take(STEPS_PER_TEST, events);
  await callEverything(run);
  return run.transcript;
}

test('a generated test gets the same responses from a reused cluster as from a new one', async t => {
  const { url } = await startPool(t, ['--max-clusters=1']);
  const events = requireEvents(t, ['not compacted'], ['compacted', ...[STEPS, LEFTOVERS].flatMap(Object.keys)]);
  for (const seed of seeds(2, 12)) {
    const shared = { ...NO_ELECTIONS, quotaBackendBytes: QUOTA_BYTES, bcryptCost: 4 };
    const options: ClusterOptions =
      seed % 2 === 0 ? { ...shared, members: 1 } : { ...shared, members: 3, initialKeys: { a: '1', k: '2', k10: '3' } };
    await t.test(`SEEDS=${seed}`, async t => {
      const earlier = await borrow(url, options);
      t.after(earlier.release);
      await runEarlierTest(earlier.lab, seed, events);
      const before = await readState(earlier.lab);
      earlier.release();
      const reused = await borrow(url, options);
      t.after(reused.release);
      const after = await readState(reused.lab);
      const lastIndexOf = ({ members }: ClusterState) => Math.max(...members.map(({ lastIndex }) => lastIndex));
      assert.ok(lastIndexOf(after) > lastIndexOf(before), 'the cluster is reused');
      events.count(before.compactRevision > 0 ? 'compacted' : 'not compacted');
      const { lab } = await startTestLab(t, options);
      const [actual, expected] = await Promise.all([reused.lab, lab.variable].map(each => runTest(each, seed, events)));
      assert.deepEqual(actual, expected);
    });
  }
});
