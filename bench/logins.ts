/**
 * Measures how logins affect other clients. One client's puts run on the same three members in three alternating
 * phases: alone, with continuous logins, and with a neighbor process. The neighbor burns as much CPU as the logins did,
 * in slices of 1 ms, which shows the cost of that CPU time alone. Auth is enabled, so the puts carry a token.
 *
 * Run: node dist/bench/logins.js [rounds] [seconds per phase] [puts outstanding] [logins outstanding] [kvorum|etcd]
 *
 * A login is a bcrypt comparison of cost 10, and the next one starts as soon as one completes. Single rounds are noisy,
 * so there are two results: the ratio of the pooled p99 to that of the puts alone, and the median of the per-round
 * ratios. The order of the phases rotates, because the machine's speed drifts.
 */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { compareSync, hashSync } from 'bcryptjs';
import { connect, type EtcdClient } from '../src/index.js';
import { Histogram } from '../src/load/histogram.js';
import type { Family } from '../test/support/differential.js';
import { startSubject } from '../test/support/subject.js';
import { median } from './samples.js';

interface Phase {
  readonly perSecond: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly loginsPerSecond: number;
}

/** The neighbor's task: burn `burnMs` of CPU time in each period. */
interface Burn {
  readonly burnMs: number;
  readonly periodMs: number;
  readonly untilMs: number;
}

const PASSWORD = 'secret';
const value = 'v'.repeat(256);
const NEIGHBOR_SLICE_MS = 1;
/** A server is slow in its first seconds, which would otherwise dominate the pooled p99. */
const WARM_UP_PHASES = 4;
const KINDS = ['alone', 'logins', 'neighbor'] as const;
type Kind = (typeof KINDS)[number];

if (process.send === undefined) await compare();
else process.on('message', burn);

async function compare(): Promise<void> {
  const [rounds = 12, seconds = 1, puts = 10, logins = 4] = process.argv.slice(2, 6).map(Number);
  const family = (process.argv[6] ?? 'kvorum') as Family;
  const loginMs = cpuMsOfLogin();
  const neighbor = fork(import.meta.filename);
  const subject = await startSubject(family, { members: 3 });
  const bare = connect({ endpoints: subject.endpoints });
  await bare.user.add('root', PASSWORD);
  await bare.role.add('root').catch(() => undefined);
  await bare.user.grantRole('root', 'root');
  await bare.auth.enable();
  const root = connect({ endpoints: subject.endpoints, username: 'root', password: PASSWORD });
  const clients = { root, bare };
  const warmUp = { seconds: seconds * WARM_UP_PHASES, puts, logins };
  let perSecond = (await phase(clients, warmUp, new Histogram())).loginsPerSecond;

  const seen: Record<Kind, Phase[]> = { alone: [], logins: [], neighbor: [] };
  const pooled: Record<Kind, Histogram> = {
    alone: new Histogram(),
    logins: new Histogram(),
    neighbor: new Histogram(),
  };
  for (let round = 0; round < rounds; round++) {
    for (let turn = 0; turn < KINDS.length; turn++) {
      const kind = KINDS[(round + turn) % KINDS.length] as Kind;
      const untilMs = Date.now() + seconds * 1000;
      const share = (Math.max(perSecond, 0.1) * loginMs) / 1000;
      const task: Burn = { burnMs: NEIGHBOR_SLICE_MS, periodMs: NEIGHBOR_SLICE_MS / share, untilMs };
      if (kind === 'neighbor') neighbor.send(task);
      const outcome = await phase(clients, { seconds, puts, logins: kind === 'logins' ? logins : 0 }, pooled[kind]);
      if (kind === 'neighbor') await once(neighbor, 'message');
      if (kind === 'logins') perSecond = outcome.loginsPerSecond;
      seen[kind].push(outcome);
    }
    console.log(KINDS.map(kind => `${kind} ${textOf(seen[kind].at(-1) as Phase)}`).join('  |  '));
  }
  const loginsPerSecond = median(seen.logins.map(one => one.loginsPerSecond)).toFixed(2);
  console.log(`${family}, ${loginMs.toFixed(0)} ms of CPU per login, ${loginsPerSecond} logins/s`);
  for (const kind of KINDS) {
    const ratios = seen[kind].map((one, round) => one.p99Ms / (seen.alone[round] as Phase).p99Ms);
    const spread = `${Math.min(...ratios).toFixed(2)}–${Math.max(...ratios).toFixed(2)}`;
    const { p50, p99 } = pooled[kind].summary();
    const ofAll = (p99 / pooled.alone.quantile(0.99)).toFixed(2);
    const ofRounds = `median of rounds ${median(ratios).toFixed(2)} (${spread})`;
    console.log(
      `${kind.padEnd(8)} p99 ${p99.toFixed(2)} ms, p50 ${p50.toFixed(2)} ms; p99 : alone = ${ofAll}, ${ofRounds}`,
    );
  }
  neighbor.kill();
  root.close();
  bare.close();
  await subject.stop();
}

interface Load {
  readonly seconds: number;
  readonly puts: number;
  readonly logins: number;
}

/** Runs puts at full speed with `load.logins` concurrent logins, and adds the put latencies to `pooled`. */
async function phase(clients: { root: EtcdClient; bare: EtcdClient }, load: Load, pooled: Histogram): Promise<Phase> {
  const fromMs = performance.now();
  const untilMs = fromMs + load.seconds * 1000;
  const times = new Histogram();
  let loggedIn = 0;
  const put = async (lane: number): Promise<void> => {
    while (performance.now() < untilMs) {
      const startMs = performance.now();
      await clients.root.put(`key-${lane}-${times.count % 1000}`, value);
      const tookMs = performance.now() - startMs;
      times.record(tookMs);
      pooled.record(tookMs);
    }
  };
  const logIn = async (): Promise<void> => {
    while (performance.now() < untilMs) {
      await clients.bare.auth.authenticate('root', PASSWORD);
      loggedIn += 1;
    }
  };
  await Promise.all([
    ...Array.from({ length: load.puts }, (_, lane) => put(lane)),
    ...Array.from({ length: load.logins }, () => logIn()),
  ]);
  const tookSeconds = (performance.now() - fromMs) / 1000;
  return {
    perSecond: times.count / load.seconds,
    p50Ms: times.quantile(0.5),
    p99Ms: times.quantile(0.99),
    loginsPerSecond: loggedIn / tookSeconds,
  };
}

/** Returns the CPU time of one bcrypt comparison. */
function cpuMsOfLogin(): number {
  const hash = hashSync(PASSWORD, 10);
  const times = Array.from({ length: 5 }, () => {
    const before = process.cpuUsage();
    compareSync(PASSWORD, hash);
    return cpuMsSince(before);
  });
  return median(times);
}

function cpuMsSince(before: NodeJS.CpuUsage): number {
  const { user, system } = process.cpuUsage(before);
  return (user + system) / 1000;
}

/** The neighbor's loop: burns CPU and sleeps alternately, and notifies the parent when it is done. */
function burn({ burnMs, periodMs, untilMs }: Burn): void {
  const rest = new Int32Array(new SharedArrayBuffer(4));
  for (let nextMs = Date.now(); Date.now() < untilMs; nextMs += periodMs) {
    const before = process.cpuUsage();
    while (cpuMsSince(before) < burnMs && Date.now() < untilMs);
    const restMs = Math.min(nextMs + periodMs, untilMs) - Date.now();
    if (restMs > 0) Atomics.wait(rest, 0, 0, restMs);
  }
  process.send?.('over');
}

function textOf({ perSecond, p50Ms, p99Ms }: Phase): string {
  return `${perSecond.toFixed(0).padStart(5)} puts/s, p50 ${p50Ms.toFixed(2)}, p99 ${p99Ms.toFixed(2)} ms`;
}
