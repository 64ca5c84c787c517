/**
 * One seeded run of two remote clients against a simulated cluster, in virtual time.
 *
 * Everything above the HTTP/2 session is the client's own code. Each client has 1 to 20 leases, lock workers and watches,
 * a mirror, an observer and a transaction loop. After the faults, all work must complete and the checks run.
 * One run in three restores checkpoints instead (restore-scenario.ts), and checks only mirrors, range streams and
 * watches.
 *
 * The clients reach the cluster through three endpoints, a single host name or a load balancer. Their sessions freeze,
 * delay, drop responses, reset, send GOAWAY and reorder watch creations, while members are partitioned, paused and
 * killed. Runs also have tokens that expire, compactions, slow readers, late watch events, range streams that break or
 * stall, and short deadlines next to slow puts.
 *
 * A run checks fenced writes, watches, mirrors and transactions against the store's history. It also checks that a
 * lease is lost only after an outage of at least a third of its TTL, and that the clients leak no keys.
 *
 * The servers' side of a login is imitated, and there is no TLS. The other tests in this folder give the same client
 * one exact sequence of faults.
 */

import { nextRound, sleep } from '../../../src/runtime/clock.js';
import { realClock } from '../../../src/runtime/real-clock.js';
import { callWrongEndpoints, mixDeadlines, readSlowly, scan, writeTable } from './call-workload.js';
import { type Acknowledged, DATA, increment, mirror, type Verify, watch, write } from './data-workload.js';
import { injectFaults } from './faults.js';
import { History } from './history.js';
import { checkQueues, holdLeases, observe, QUEUES, takeTurns } from './lock-workload.js';
import { runRestores } from './restore-scenario.js';
import { type Application, World } from './world.js';

const FAULTS_MS = 20_000;
/** The time in which background cleanup must end, and watches must deliver their events. */
const SETTLE_MS = 10_000;
/** A run that takes longer waits for something that never happens. */
const RUN_MS_MAX = 400_000;

export interface RunResult {
  /** Equal for equal seeds. */
  readonly hash: string;
  readonly counts: ReadonlyMap<string, number>;
}

/** Runs one seed. Rejects with CheckFailure, or with an unexpected error of the client. */
export function runClients(seed: number, trace?: (line: string) => void): Promise<RunResult> {
  return runScenario(world => runRandomScenario(world, seed % 4 === 1), new World(seed, trace));
}

/** Starts the cluster of `world`, and runs `scenario` in virtual time. */
export async function runScenario(scenario: (world: World) => Promise<void>, world = new World(1)): Promise<RunResult> {
  const { cluster } = world;
  let isDone = false;
  let mustYield = false;
  cluster.time.onAction = cluster.onDrained = () => {
    mustYield = true;
  };
  cluster.bootstrap();
  cluster.run(RUN_MS_MAX, () => cluster.members.every(({ isReady }) => isReady));
  void world.spawn(
    scenario(world).then(() => {
      isDone = true;
    }),
  );
  // Promises are real, so they need a round of the event loop after each virtual event.
  for (await nextRound(realClock); !isDone && world.failure === undefined; await nextRound(realClock)) {
    world.expect('progress', world.nowMs < RUN_MS_MAX, () => 'the work has not completed');
    mustYield = false;
    cluster.run(RUN_MS_MAX, () => mustYield);
  }
  const { failure } = world;
  const counts = new Map(world.counts);
  world.close();
  if (failure !== undefined) throw failure.error;
  return { hash: cluster.trace.hash, counts };
}

async function runRandomScenario(world: World, hasLateWatches: boolean): Promise<void> {
  for (const name of ['a', 'b']) world.addApplication(name, hasLateWatches);
  // A lock or mirror does not wait for a client's first connection.
  for (const { client } of world.applications) await client.status();
  await writeTable(world, '0');
  let chunkFaults = world.between(0, 3);
  world.nextChunkFault = () =>
    world.isRunning && world.between(0, 2) === 0 && chunkFaults-- > 0
      ? world.pick(['fail', 'fail', 'stall'] as const)
      : undefined;
  if (world.between(0, 9) === 0) await callWrongEndpoints(world);
  await world.pick([runRestores, runWorkloads, runWorkloads])(world, async () => {
    await injectFaults(world, FAULTS_MS);
    world.isRunning = false;
  });
}

async function changeTable(world: World): Promise<void> {
  for (; world.isRunning; await world.pause(0, 10_000)) await writeTable(world, String(world.nowMs));
}

async function runWorkloads(world: World, faults: () => Promise<void>): Promise<void> {
  const history = new History(world);
  const readers = new AbortController();
  const acknowledged: Acknowledged = [];
  const repeat = <Value>(work: () => Promise<Value>): Promise<Value>[] =>
    Array.from({ length: world.between(1, world.pick([2, 4, 6, 20])) }, () => world.spawn(work()));
  const startWork = ({ client, name }: Application): Promise<Verify>[] => [
    world.spawn(mirror(world, client.namespace(DATA), acknowledged)),
    world.spawn(increment(world, client, name)),
  ];
  const startReaders = ({ client }: Application): Promise<Verify>[] => {
    // Watches that start together are created together.
    const starts = [world.pause(0, 0), world.pause(0, FAULTS_MS)];
    return [
      ...repeat(() => world.pick(starts).then(() => watch(world, client.namespace(DATA), readers.signal))),
      world.spawn(observe(world, client.namespace(QUEUES), readers.signal)),
    ];
  };
  void world.spawn(history.record());
  for (const { client } of world.applications) repeat(() => holdLeases(world, client));
  const turns = world.applications.flatMap(application => repeat(() => takeTurns(world, application)));
  const writing = world.spawn(write(world, history, acknowledged));
  const work = world.applications.flatMap(startWork);
  const reading = world.applications.flatMap(startReaders);
  const { client } = world.pick(world.applications);
  const calls = [
    world.spawn(changeTable(world)),
    world.spawn(scan(world, client, () => history.compactedRevision > 0)),
  ];
  if (world.between(0, 3) === 0) calls.push(world.spawn(mixDeadlines(world, client)));
  if (world.between(0, 5) === 0) reading.push(world.spawn(readSlowly(world, client, readers.signal)));
  await faults();
  await Promise.all([writing, ...turns, ...calls]);
  const checks = await Promise.all(work);
  await sleep(world.clock, SETTLE_MS);
  readers.abort();
  checks.push(...(await Promise.all(reading)));
  await history.catchUp();
  for (const verify of checks) verify(history);
  checkQueues(world, history);
}
