/**
 * The main loop of the crash tests: cycles of load and crash on one server.
 *
 *   new directory ─► [ start ─► ready ─► verify ─► load ─► crash ] × n ─► start ─► ready ─► verify ─► terminate
 *                      └───────────── crash at any point ───────────┘
 *
 * `verify` checks the results of all previous runs against the ledger. A crash is a kill -9 of the host process or, on
 * the faulty disk, a power cut. It happens under load or at a random earlier point: while the directory is created,
 * during recovery, or during verification. Everything except timing is derived from one seed. A failing run keeps its
 * directory, the ledger and the server's output, and reports their location in its error.
 */
import { mkdtempSync, readdirSync, writeFileSync } from 'node:fs';
import { mkdir, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { Prng } from '../../src/base/prng.js';
import type { GrpcClient } from '../support/grpc-client.js';
import { EventCounts, type RequiredEvents } from '../support/required-events.js';
import { HANG_TIMEOUT_MS } from '../support/timeouts.js';
import { type DiskEvent, EXIT_HARNESS_FAILED, EXIT_POWER_CUT } from './faulty-disk.js';
import { Ledger } from './ledger.js';
import { DEFAULT_LOAD, LedgerClient, type LoadOptions } from './ledger-client.js';
import { type Exit, ServerDied, type ServerPlan, ServerRun } from './server-run.js';
import { spinUntil } from './spin.js';
import { LedgerViolation, verify } from './verify.js';

export interface CycleOptions {
  readonly plan: (root: string) => Promise<ServerPlan>;
  readonly crash: 'kill' | 'power-cut';
  readonly cycles: number;
  /** Number of crashes after which a new data directory is created. */
  readonly cyclesPerDirectory: number;
  readonly seed: number;
  readonly load?: LoadOptions;
  /** When to crash. `start`: before or soon after the server is ready. `load`: after some writes. Default: either. */
  readonly moments?: 'start' | 'load';
  /** Makes fsync a no-op that reports success. The run is then expected to fail. */
  readonly lying?: boolean;
  /** Gives up on a restart that takes much longer than the first start, for a run that is expected to fail. */
  readonly expectsHang?: boolean;
  /** Called after each cycle. */
  readonly progress?: (totals: CycleTotals) => void;
}

export interface CycleTotals {
  cycles: number;
  /** Crashes that came before the server was ready. */
  crashesBeforeReady: number;
  /** Crashes that left a member with two stores, as only a defragmentation or a Raft snapshot in progress does. */
  crashesWithTwoStores: number;
  acknowledged: number;
  /** Number of writes without a response. `resolved` counts those that were later found in the store. */
  unknown: number;
  resolved: number;
  reads: number;
  /** Number of changes that were not durable at a power cut. The following fields count their outcomes. */
  pending: number;
  kept: number;
  torn: number;
  lost: number;
  namesLost: number;
}

const WARNINGS_SHOWN = 10;
const WARNING_CHARACTERS = 400;

/** A ledger violation or a failed restart; `cause` says which. `root` contains the files kept for debugging. */
class CycleFailed extends Error {
  override readonly name = 'CycleFailed';
  readonly root: string;

  /** The last warnings in `output`, the server's log, are appended to the message. */
  constructor(where: string, root: string, cause: unknown, output: string) {
    const warnings = output.split('\n').filter(line => /"level":"(warn|error|fatal)"/.test(line));
    const recentWarnings = warnings.slice(-WARNINGS_SHOWN).map(line => `\n${line.slice(0, WARNING_CHARACTERS)}`);
    super(`${where}, kept in ${root}: ${String(cause)}${recentWarnings.join('')}`, { cause });
    this.root = root;
  }
}

/** The load runs until a random number of writes below one of these bounds is acknowledged, plus a random delay. */
const LOAD_WRITES_BOUNDS = [10, 100, 1_000] as const;
const LOAD_EXTRA_MS_MAX = 20;
const LOAD_MS_MAX = 500;
/** Writes that must be acknowledged before the load's time limit starts, so that slow machines also make progress. */
const FIRST_WRITES = 5;
const RUNS_MAX = 20;
/** With `expectsHang`, a restart may take this many times as long as the first start, and at least the minimum. */
const RESTART_FACTOR = 5;
const RESTART_MS_MIN = 5_000;
const EARLY_MS_MAX = 500;
/** How long to wait for the process to exit. A broken connection is noticed before the exit is. */
const EXIT_NOTICE_MS = 1_000;
/** Bounds for the index of the change or sync at which power is cut. Small values hit the creation of the directory. */
const CUT_AT_BOUNDS = [150, 500, 3_000] as const;
/** Ranges of fsync latency in microseconds: a disk with a write cache, a fast disk, and a busy disk. */
const SYNC_SPEEDS = [
  [0, 50],
  [50, 400],
  [500, 20_000],
] as const;
/** The only file that a server may map writable. Its contents are irrelevant after a restart. */
const MAPPED_ALLOWED = /\/lock\.mdb$/;

/** Runs the cycles. Throws CycleFailed, with the seed and the path of the kept files, on the first violation. */
export async function runCycles(options: CycleOptions): Promise<CycleTotals> {
  const totals: CycleTotals = {
    cycles: 0,
    crashesBeforeReady: 0,
    crashesWithTwoStores: 0,
    acknowledged: 0,
    unknown: 0,
    resolved: 0,
    reads: 0,
    pending: 0,
    kept: 0,
    torn: 0,
    lost: 0,
    namesLost: 0,
  };
  while (totals.cycles < options.cycles) {
    const crashes = Math.min(options.cyclesPerDirectory, options.cycles - totals.cycles);
    await new Directory(options, totals).run(crashes);
  }
  return totals;
}

/** Repeats `runCycles` with new seeds until one run has all required events, because they depend on timing. */
export async function runCyclesUntil(
  t: TestContext,
  options: CycleOptions,
  required: RequiredEvents<keyof CycleTotals | 'changesUndone'>,
): Promise<void> {
  for (let run = 0; ; run++) {
    const totals = await runCycles({ ...options, seed: options.seed + run * options.cycles });
    const events = new EventCounts(Object.entries(totals));
    events.count('changesUndone', totals.lost + totals.torn + totals.namesLost);
    if (events.listMissing(required).length === 0) return t.diagnostic(String(events));
    if (run === RUNS_MAX) throw new Error(`insufficient coverage after ${RUNS_MAX} runs: ${events}`);
  }
}

/** Runs cycles that are expected to fail, removes the kept files and returns the first line of the failure. */
export async function runUntilCaught(options: CycleOptions): Promise<string> {
  let crashes = 0;
  try {
    await runCycles({ ...options, expectsHang: true, progress: () => void crashes++ });
  } catch (error) {
    // A server that fails before its first crash shows nothing about lost data.
    if (!(error instanceof CycleFailed) || crashes === 0) throw error;
    await rm(error.root, { recursive: true });
    return String(error.cause).split('\n', 1)[0]!;
  }
  throw new Error(`no violation detected in ${options.cycles} cycles, seed ${options.seed}`);
}

function hasMemberWithTwoStores(directory: string): boolean {
  const folders = readdirSync(directory, { withFileTypes: true }).filter(entry => entry.isDirectory());
  const stores = folders.filter(({ name }) => name.startsWith('state-'));
  // The search does not enter a store, which a running member may remove at any time.
  if (stores.length > 0) return stores.length > 1;
  return folders.some(({ name }) => hasMemberWithTwoStores(join(directory, name)));
}

/** The point in a cycle at which the server crashes. */
type CrashMoment =
  | { readonly kind: 'early'; readonly ms: number }
  | { readonly kind: 'load'; readonly writes: number; readonly ms: number }
  | { readonly kind: 'change'; readonly cutAt: number };

/** Runs the server repeatedly on one data directory. */
class Directory {
  readonly #options: CycleOptions;
  readonly #totals: CycleTotals;
  /** Not a `temporaryDirectory`, because it is kept after a failure. */
  readonly #root = mkdtempSync(join(tmpdir(), 'kvorum-crash-'));
  readonly #report = join(this.#root, 'disk-events.jsonl');
  readonly #ledger = new Ledger();
  readonly #prng: Prng;
  #eventsSeen = 0;
  #restartTimeoutMs: number | undefined;
  #output = '';

  constructor(options: CycleOptions, totals: CycleTotals) {
    this.#options = options;
    this.#totals = totals;
    this.#prng = new Prng(options.seed + totals.cycles);
  }

  async run(crashes: number): Promise<void> {
    const firstCycle = this.#totals.cycles;
    try {
      const plan = await this.#options.plan(this.#root);
      await mkdir(plan.directory);
      for (let i = 0; i < crashes; i++) {
        await this.#cycle(plan, this.#moment(i === 0));
        this.#totals.cycles++;
        if (hasMemberWithTwoStores(plan.directory)) this.#totals.crashesWithTwoStores++;
        this.#options.progress?.(this.#totals);
      }
      await this.#verifyAfterLastCrash(plan);
    } catch (error) {
      this.#ledger.dump(join(this.#root, 'ledger.jsonl'));
      writeFileSync(join(this.#root, 'server-output.txt'), this.#output);
      const where = `cycle ${this.#totals.cycles - firstCycle} of a directory, seed ${this.#options.seed + firstCycle}`;
      throw new CycleFailed(where, this.#root, error, this.#output);
    }
    this.#totals.acknowledged += this.#ledger.history.size;
    this.#totals.reads += this.#ledger.readCount;
    await rm(this.#root, { recursive: true });
  }

  #moment(isNew: boolean): CrashMoment {
    const prng = this.#prng;
    const choice = prng.nextBelow(100);
    const { moments } = this.#options;
    const isEarly = moments === undefined ? choice < (isNew ? 50 : 15) : moments === 'start';
    if (this.#options.crash === 'power-cut' && moments !== 'load' && prng.nextBelow(2) === 0) {
      const bound = isEarly ? CUT_AT_BOUNDS[0] : CUT_AT_BOUNDS[1 + prng.nextBelow(2)]!;
      return { kind: 'change', cutAt: 1 + prng.nextBelow(bound) };
    }
    if (isEarly) return { kind: 'early', ms: prng.nextBelow(EARLY_MS_MAX) };
    const bound = LOAD_WRITES_BOUNDS[prng.nextBelow(LOAD_WRITES_BOUNDS.length)]!;
    return { kind: 'load', writes: prng.nextBelow(bound), ms: prng.nextBelow(LOAD_EXTRA_MS_MAX) };
  }

  async #cycle(plan: ServerPlan, moment: CrashMoment): Promise<void> {
    const server = await this.#start(plan, moment.kind === 'change' ? moment.cutAt : undefined);
    const crash = () => (this.#options.crash === 'kill' ? server.kill() : server.cutPower());
    const early = moment.kind === 'early' ? setTimeout(crash, moment.ms) : undefined;
    try {
      const startMs = performance.now();
      const clients = await server.ready(this.#restartTimeoutMs);
      if (this.#options.expectsHang) {
        this.#restartTimeoutMs ??= Math.max(RESTART_MS_MIN, Math.ceil(RESTART_FACTOR * (performance.now() - startMs)));
      }
      clearTimeout(early);
      await this.#verify(clients);
      await this.#loadUntilCrash(server, moment, crash);
    } catch (error) {
      // Work that the crash interrupted is repeated in the next run. A failure before the crash is an error.
      const isCrash = await this.#hasCrashed(server, early);
      if (error instanceof LedgerViolation) throw error;
      if (!isCrash) throw error;
      if (error instanceof ServerDied) this.#totals.crashesBeforeReady++;
    } finally {
      clearTimeout(early);
      const exit = await crash();
      this.#output = server.output;
      this.#check(server, exit);
    }
  }

  /** Returns whether the planned crash has happened. Waits briefly, because a connection breaks before the exit. */
  async #hasCrashed(server: ServerRun, early: NodeJS.Timeout | undefined): Promise<boolean> {
    const isPlanned = early !== undefined || this.#options.crash === 'power-cut';
    if (!isPlanned) return false;
    const late = new Promise<undefined>(resolve => setTimeout(() => resolve(undefined), EXIT_NOTICE_MS).unref());
    return (await Promise.race([server.exited, late])) !== undefined;
  }

  async #start(plan: ServerPlan, cutAt?: number): Promise<ServerRun> {
    if (this.#options.crash === 'kill') return ServerRun.start(plan);
    const seed = this.#prng.nextUint32();
    const syncUs = SYNC_SPEEDS[this.#prng.nextBelow(SYNC_SPEEDS.length)]!;
    const faults = { seed, syncUs, lying: this.#options.lying === true, ...(cutAt === undefined ? {} : { cutAt }) };
    return ServerRun.startOnFaultyDisk(plan, faults, this.#report);
  }

  async #verify(clients: readonly GrpcClient[]): Promise<void> {
    try {
      const { resolved } = await verify(this.#ledger, clients);
      this.#totals.resolved += resolved;
    } finally {
      for (const client of clients) client.close();
    }
  }

  async #loadUntilCrash(server: ServerRun, moment: CrashMoment, crash: () => Promise<Exit>): Promise<void> {
    const { load = DEFAULT_LOAD } = this.#options;
    const client = new LedgerClient(this.#ledger, server.plan.endpoints, this.#prng, load);
    const running = client.run();
    const { writes, ms } = moment.kind === 'load' ? moment : { writes: Number.POSITIVE_INFINITY, ms: 0 };
    await Promise.race([client.progress(Math.min(writes, FIRST_WRITES), HANG_TIMEOUT_MS), server.exited]);
    await Promise.race([client.progress(writes, LOAD_MS_MAX), server.exited]);
    await Promise.race([new Promise(resolve => setTimeout(resolve, ms)), server.exited]);
    // On a fast disk, few random moments fall into a defragmentation, so every second crash waits for one.
    const isAimed = load.defragmentEvery !== undefined && this.#totals.cycles % 2 === 1;
    try {
      if (isAimed) await spinUntil(() => hasMemberWithTwoStores(server.plan.directory), 'a defragmentation');
      await crash();
    } finally {
      client.stop();
    }
    await running;
    this.#totals.unknown += this.#ledger.unknown.size;
  }

  #check(server: ServerRun, exit: Exit): void {
    if (this.#options.crash === 'kill') {
      if (exit.signal !== 'SIGKILL')
        throw new ServerDied(`exited unexpectedly, code ${exit.code}:\n${server.outputTail}`);
      return;
    }
    if (exit.signal === 'SIGUSR2') return; // Power was cut before faulty-disk had started the server.
    const events = server.diskEvents.slice(this.#eventsSeen);
    this.#eventsSeen += events.length;
    for (const event of events) this.#count(event);
    if (exit.code === EXIT_HARNESS_FAILED) throw new Error(`faulty-disk failed:\n${server.outputTail}`);
    if (exit.code !== EXIT_POWER_CUT)
      throw new ServerDied(`exited unexpectedly, code ${exit.code}:\n${server.outputTail}`);
  }

  #count(event: DiskEvent): void {
    if (event.event === 'mapped-writable' && !MAPPED_ALLOWED.test(event.path)) {
      throw new Error(`${event.path} is mapped writable, so faulty-disk cannot track its changes`);
    }
    if (event.event !== 'cut') return;
    this.#totals.pending += event.pending;
    this.#totals.kept += event.kept;
    this.#totals.torn += event.torn;
    this.#totals.lost += event.lost;
    this.#totals.namesLost += event.namesLost;
  }

  /** Starts the server once more on the real disk, verifies the data and stops it gracefully. */
  async #verifyAfterLastCrash(plan: ServerPlan): Promise<void> {
    const server = ServerRun.start(plan);
    try {
      await this.#verify(await server.ready());
    } finally {
      await server.terminate();
      this.#output = server.output;
    }
  }
}
