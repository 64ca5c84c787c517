/**
 * Runs the same random key-value programs on two servers and compares every response (test/support/differential.ts).
 *
 * The harness is validated too: it must detect a falsified response.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  describeDivergence,
  type Family,
  type Outcome,
  runProgram,
  type Side,
  shrink,
  sideOf,
} from '../support/differential.js';
import { requireEtcd } from '../support/etcd.js';
import { GrpcClient } from '../support/grpc-client.js';
import { findKnownDifference } from '../support/known-differences.js';
import type { Message } from '../support/messages.js';
import type { ProgramOptions } from '../support/programs.js';
import { EventCounts, requireEvents } from '../support/required-events.js';
import { seeds } from '../support/seeds.js';
import { RARE_ELECTIONS_FLAGS, startSubjects } from '../support/subject.js';

/** Only one in this many programs has values near the request size limits, because they take megabytes. */
const BIG_VALUE_INTERVAL = 10;

/** Every error of a key-value call. The programs must produce each, or the generator could silently lose coverage. */
const EXPECTED_ERRORS = [
  'etcdserver: key is not provided',
  'etcdserver: key not found',
  'etcdserver: invalid sort option',
  'etcdserver: value is provided',
  'etcdserver: lease is provided',
  'etcdserver: too many operations in txn request',
  'etcdserver: duplicate key given in txn request',
  'etcdserver: mvcc: required revision has been compacted',
  'etcdserver: mvcc: required revision is a future revision',
  'etcdserver: requested lease not found',
  'etcdserver: lease already exists',
  'etcdserver: too large lease TTL',
  'etcdserver: request is too large',
  'grpc: received message larger than max',
  'grpc: error unmarshalling request:',
];
/** This many programs produce all expected errors. */
const SEEDS_FOR_FULL_COVERAGE = 30;

const RUNS = [
  { members: 3, seeds: seeds(5, 10) },
  { members: 1, seeds: seeds(5, SEEDS_FOR_FULL_COVERAGE) },
] as const;

for (const { members, seeds } of RUNS) {
  test(`kvorum and etcd with ${members} member(s) agree on ${seeds.length} random programs`, async t => {
    if ((await requireEtcd(t)) === undefined) return;
    await using sides = await startSides('kvorum', 'etcd', members);
    const met = new EventCounts();
    const events = requireEvents(t, ['operations'], members === 1 ? EXPECTED_ERRORS : []);

    for (const seed of seeds) {
      const options = optionsOf(seed);
      const result = await runProgram(seed, sides.left, sides.right, options);
      events.count('operations', result.operations);
      met.countAll(result.known);
      for (const [text, times] of result.refusals)
        events.count(EXPECTED_ERRORS.find(start => text.startsWith(start)) ?? text, times);
      if (result.divergence !== undefined) {
        const smallest = await shrink(result.divergence, sides.left, sides.right, options);
        assert.fail(describeDivergence(smallest, sides.left, sides.right));
      }
    }

    for (const [name, count] of met) t.diagnostic(`known difference "${name}": ${count} times`);
  });
}

// Tests the harness itself.
test('the harness detects a falsified response and shrinks it to the operation that shows it', async t => {
  if ((await requireEtcd(t)) === undefined) return;
  await using sides = await startSides('etcd', 'etcd', 1);
  // A server whose deletes with prev_kv do not return the pairs.
  const faulty: Side = {
    ...sides.left,
    name: 'falsified',
    async call(request, member): Promise<Outcome> {
      const outcome = await sides.left.call(request, member);
      if (request.method !== 'DeleteRange' || outcome.response === undefined) return outcome;
      return { ...outcome, response: { ...outcome.response, prev_kvs: [] } };
    },
  };
  for (let seed = 1; ; seed++) {
    assert.ok(seed <= SEEDS_FOR_FULL_COVERAGE, 'no program shows the falsified response');
    const { divergence } = await runProgram(seed, faulty, sides.right, optionsOf(seed));
    if (divergence === undefined) continue;
    const smallest = await shrink(divergence, faulty, sides.right, optionsOf(seed));
    assert.equal(smallest.operation.method, 'DeleteRange');
    assert.match(smallest.path, /^response\.prev_kvs/);
    const own = smallest.history.slice(SETUP_OPERATIONS);
    assert.ok(own.length <= 2, `one operation to make a pair, one to delete it:\n${describe(smallest)}`);
    break;
  }

  function describe(found: Parameters<typeof describeDivergence>[0]): string {
    return describeDivergence(found, faulty, sides.right);
  }
});

test('a known difference matches only the requests and responses that it names', () => {
  const respond = (count: bigint, ...versions: [key: string, version: bigint][]): Outcome => {
    const kvs = versions.map(([key, version]) => ({ key: Buffer.from(key), version }));
    return { status: 0, text: '', response: { kvs, count } };
  };
  const find = (request: Message, count: bigint, version: bigint) =>
    findKnownDifference({
      method: 'Range',
      request,
      etcd: respond(count, ['a', 1n], ['b', version]),
      kvorum: respond(count, ['b', version], ['a', 1n]),
    });
  const byVersion = { sort_target: 1 };
  assert.equal(find(byVersion, 13n, 1n), 'order among equals');
  assert.equal(find(byVersion, 12n, 1n), undefined);
  assert.equal(find(byVersion, 13n, 2n), undefined);
  assert.equal(find({ sort_target: 0 }, 13n, 1n), undefined);
});

/** Operations before the program itself: five lease revokes, delete, compact, two lease grants. */
const SETUP_OPERATIONS = 9;

function optionsOf(seed: number): ProgramOptions {
  return {
    leases: true,
    bigValues: seed % BIG_VALUE_INTERVAL === 0,
    operationsMax: 60,
  };
}

async function startSides(left: Family, right: Family, members: 1 | 3) {
  const subjects = await startSubjects([left, right], { members, flags: members === 1 ? [] : RARE_ELECTIONS_FLAGS });
  const clients = await Promise.all(
    subjects.map(subject => Promise.all(subject.endpoints.map(endpoint => GrpcClient.connect(endpoint)))),
  );
  const sides = subjects.map((subject, i) => sideOf(subject.name, subject.family, clients[i] ?? []));
  return {
    left: sides[0]!,
    right: sides[1]!,
    async [Symbol.asyncDispose]() {
      for (const client of clients.flat()) client.close();
      await Promise.all(subjects.map(subject => subject.stop()));
    },
  };
}
