/**
 * Runs a plan against a simulated cluster and checks the result:
 *
 *   bootstrap ─> client calls and faults ─> heal ─> final checks ─> a write succeeds, hashes are equal
 *             ─> checkers ─> the clients disconnect, and the members release all their resources
 */
import { Prng } from '../../src/base/prng.js';
import { Drive } from '../../src/simulator/blocking-syncs.js';
import { SimulatedCluster } from '../../src/simulator/cluster.js';
import type { SimulatedMember } from '../../src/simulator/member.js';
import { Method } from '../../src/wire/methods.js';
import { decodeMessage, encodeMessage, type Message } from '../support/messages.js';
import { EventCounts } from '../support/required-events.js';
import { Caller } from './caller.js';
import { checkEpochs } from './checkers/epochs.js';
import { checkKeyIndex } from './checkers/key-index.js';
import { checkLogs, findLeak } from './checkers/members.js';
import { countLoggedEvent, type EventName } from './events.js';
import { FaultContext } from './fault-context.js';
import { Faults } from './faults.js';
import { FinalChecks } from './final-checks.js';
import { revisionOf, Violation } from './history.js';
import { HostRequests } from './host-requests.js';
import { LeaseClients } from './lease-clients.js';
import { Logins } from './logins.js';
import type { Plan } from './plan.js';
import { Requests } from './requests.js';
import { Snapshots } from './snapshots.js';
import { withVirtualGlobals } from './virtual-globals.js';
import { Watchers } from './watchers.js';

interface Outcome {
  /** Hash of all events. Equal plans have equal hashes. */
  readonly hash: string;
  readonly simulatedMs: number;
  readonly turns: number;
  readonly completed: number;
  readonly unknown: number;
  /** Whether all responses could be checked. A compaction may have removed a part of the history. */
  readonly isComplete: boolean;
  /** Number of injected faults, by kind. */
  readonly faults: Readonly<Record<string, number>>;
  readonly events: Readonly<Partial<Record<EventName, number>>>;
}

/** More turns than this in one step of the workload indicate a livelock. A minute of heartbeats takes 5,000. */
const MAX_TURNS = 200_000;

export type TraceLog = (nowMs: number, text: string) => void;

/** Runs and checks `plan`. Throws Violation, MemberFailure or any unexpected error. */
export function runWorkload(plan: Plan, log?: TraceLog): Outcome {
  const events = new EventCounts<EventName>();
  const onLine: TraceLog = (nowMs, text) => {
    countLoggedEvent(events, text);
    log?.(nowMs, text);
  };
  const cluster = new SimulatedCluster({ ...plan, log: onLine });
  return withVirtualGlobals(cluster.time, () => new Workload(plan, cluster, events).run());
}

/** Returns a function that provides the drive of the member at a position. */
function createDrives(syncMs: Plan['syncMs'] = []): (position: number) => Drive | undefined {
  if (typeof syncMs === 'number') {
    const shared = new Drive(syncMs);
    return () => shared;
  }
  return position => (syncMs.length === 0 ? undefined : new Drive(syncMs[position % syncMs.length]!));
}

class Workload {
  readonly #plan: Plan;
  readonly #cluster: SimulatedCluster;
  readonly #caller: Caller;
  readonly #requests: Requests;
  readonly #watchers: Watchers;
  readonly #leaseClients: LeaseClients;
  readonly #logins: Logins;
  readonly #snapshots: Snapshots;
  readonly #context: FaultContext;
  readonly #hostRequests: HostRequests;
  readonly #faults: Faults;
  readonly #prng: Prng;
  #begun = 0;
  #ended = 0;

  constructor(plan: Plan, cluster: SimulatedCluster, events: EventCounts<EventName>) {
    const prng = new Prng(plan.seed + 5_000_003);
    this.#plan = plan;
    this.#cluster = cluster;
    this.#prng = prng;
    this.#caller = new Caller(cluster);
    this.#requests = new Requests(prng, plan.keys);
    this.#watchers = new Watchers(cluster, this.#caller.timeline, prng);
    this.#leaseClients = new LeaseClients(cluster, this.#caller, prng);
    this.#logins = new Logins(cluster, this.#caller, prng, events);
    this.#snapshots = new Snapshots(cluster, this.#caller, prng);
    this.#context = new FaultContext(cluster, this.#caller, this.#requests, events);
    this.#hostRequests = new HostRequests(this.#context, this.#leaseClients, this.#logins);
    this.#faults = new Faults(this.#context, this.#watchers, this.#hostRequests);
  }

  run(): Outcome {
    return this.#context.probes.during(() => this.#run());
  }

  #run(): Outcome {
    const cluster = this.#cluster;
    const { calls, clients, logins, syncMs } = this.#plan;
    const driveAt = createDrives(syncMs);
    cluster.onStart = member => {
      member.drive ??= driveAt(member.position);
      checkKeyIndex(member);
    };
    cluster.bootstrap();
    this.#until(30_000, 'the cluster is not ready', () => cluster.members.every(({ isReady }) => isReady));
    for (const { position } of cluster.members) this.#watchers.follow(position);
    if (logins) this.#logins.begin();
    for (let client = 0; client < clients; client += 1) this.#next();
    while (this.#ended < calls) {
      const before = this.#ended;
      this.#until(60_000, 'no call has completed', () => this.#ended > before);
    }
    cluster.log('all faults are healed');
    this.#logins.end();
    this.#faults.heal();
    this.#until(120_000, 'checkpoint operations or clock jumps do not end', () => this.#hostRequests.isIdle);
    const isHealthy = () =>
      this.#faults.areOver && cluster.present.every(({ isUp, isReady, isStopping }) => isUp && isReady && !isStopping);
    this.#until(60_000, 'not all members are ready although everything is healed', isHealthy);
    const hasSpace = () =>
      cluster.up.every(({ rejections, running }) => rejections.wallMs === 0 && !running!.state.store.waitsForSpace);
    this.#until(60_000, 'a disk still counts as full although it is healed', hasSpace);
    this.#until(60_000, 'a change of users or roles does not succeed', () => this.#logins.isIdle);
    const finalChecks = new FinalChecks(this.#context, (...args) => this.#until(...args));
    for (const check of this.#plan.finalChecks) finalChecks.run(check);
    const last = this.#settle();
    const isComplete = this.#check(last);
    checkLogs(cluster.present);
    this.#compareStores();
    cluster.present.forEach(checkKeyIndex);
    this.#leave();
    this.#countEvents(isComplete);
    const completed = this.#caller.calls.filter(({ result }) => result !== undefined).length;
    return {
      hash: cluster.trace.hash,
      simulatedMs: cluster.time.nowMs - 1_000,
      turns: cluster.turns,
      completed,
      unknown: this.#caller.calls.length - completed,
      isComplete,
      faults: Object.fromEntries(this.#faults.counts),
      events: Object.fromEntries(this.#context.events),
    };
  }

  /** Counts the events that the clients and the cluster have recorded themselves. */
  #countEvents(isComplete: boolean): void {
    const { events } = this.#context;
    for (const { method, request, result } of this.#caller.calls) {
      if (result === undefined) continue;
      events.count(`responses to ${method}`);
      if (method === 'Put' && request.lease !== 0n) events.count('keys put with a lease');
    }
    if (this.#plan.members === 1) events.count('runs with one initial member');
    if (this.#plan.members === 2) events.count('runs with two initial members');
    if (isComplete) events.count('histories checked completely');
    for (const { response } of this.#watchers.watched.flatMap(({ messages }) => messages))
      events.count('watch events', (response.events as Message[]).length);
    events.count('locks held', this.#leaseClients.held.length);
    events.count('snapshots saved', this.#snapshots.taken.length);
    events.count('idle ticks', this.#cluster.idleTicks);
    for (const { disk, uncertainStarts } of this.#cluster.members) {
      events.count('starts with an uncertain log', uncertainStarts);
      events.count('index snapshots written', disk.indexSnapshots.written);
      events.count('index snapshots reopened', disk.indexSnapshots.read);
    }
  }

  #until(timeoutMs: number, failure: string, done: () => boolean): void {
    const cluster = this.#cluster;
    const lastTurn = cluster.turns + MAX_TURNS;
    if (cluster.run(cluster.time.nowMs + timeoutMs, () => done() || cluster.turns > lastTurn) && done()) return;
    throw new Violation(
      'progress',
      `${failure} after ${cluster.turns > lastTurn ? `${MAX_TURNS} turns` : `${timeoutMs / 1_000} s`}`,
    );
  }

  /** Starts a client's next operation. */
  #next(): void {
    if (this.#begun >= this.#plan.calls) return;
    const { time, up } = this.#cluster;
    if (time.nowMs < this.#hostRequests.clientsWaitUntilMs) {
      time.after(10, () => this.#next());
      return;
    }
    this.#begun += 1;
    const member = up[this.#prng.nextBelow(Math.max(1, up.length))];
    const ended = (): void => {
      this.#ended += 1;
      for (const fault of this.#plan.faults) if (fault.after === this.#ended) this.#faults.begin(fault);
      time.after((this.#prng.nextFloat() * this.#plan.thinkTimeMs) / 2, () => this.#next());
    };
    if (member === undefined) {
      time.after(50, ended);
      return;
    }
    const roll = this.#prng.nextBelow(40);
    if (roll === 0) {
      this.#leaseClients.lock(member, ended);
    } else if (roll < 3) {
      this.#leaseClients.lease(member, ended);
    } else {
      if (roll === 3) this.#watchers.watchRandomRange(member, this.#caller.revision);
      if (roll === 4) this.#snapshots.take(member);
      const { method, request } = this.#requests.next(this.#caller.revision);
      this.#caller.call(member, method, request, { onResponse: ended, onError: ended });
    }
  }

  /**
   * Makes a final write, compares the hashes at its revision and waits for the watchers. `atMs` is when it was sent.
   */
  #settle(): { readonly revision: bigint; readonly atMs: number } {
    const cluster = this.#cluster;
    const { time } = cluster;
    let last = 0n;
    let atMs = 0;
    const put = (): void => {
      atMs = time.nowMs;
      const onResponse = (response: Message): void => {
        last = revisionOf(response);
      };
      const onError = (): void => void time.after(100, put);
      this.#caller.call(cluster.present[0]!, 'Put', { key: Buffer.from('last') }, { onResponse, onError });
    };
    put();
    this.#until(60_000, 'no write succeeds although everything is healed', () => last > 0n);
    const hashes = new Map<string, string>();
    const requestHash = (member: SimulatedMember): void => {
      const onResponse = (reply: Uint8Array, epoch: number): void => {
        // A member that has not applied a restore yet may have an undone revision with the same number.
        if (epoch < this.#caller.timeline.epoch) {
          onError();
          return;
        }
        const { hash, compact_revision } = decodeMessage('HashKVResponse', reply);
        hashes.set(member.identity.name, `${hash} after compaction ${compact_revision}`);
      };
      // A follower may be behind for a moment.
      const onError = (): void => void time.after(10, () => requestHash(member));
      const request = encodeMessage('HashKVRequest', { revision: last });
      this.#caller.send(member, Method.HashKv, request, { onResponse, onError });
    };
    for (const member of cluster.present) requestHash(member);
    this.#until(60_000, 'not all members report their hash', () => hashes.size === cluster.present.length);
    if (new Set(hashes.values()).size > 1) throw new Violation('hashes', [...hashes].join('; '));
    // Hashes are computed from the records. A read also goes through the member's key index.
    let reads = 0;
    const everything = { key: Buffer.from([0]), range_end: Buffer.from([0]), serializable: true };
    for (const member of cluster.present) this.#caller.call(member, 'Range', everything, { onResponse: () => reads++ });
    this.#until(60_000, 'not all members serve a read', () => reads === cluster.present.length);
    this.#until(60_000, 'a watcher has not received the last revision', () => this.#watchers.haveReceived(last));
    return { revision: last, atMs };
  }

  /** Once checkpoints no longer hold back compactions, all members end up with the same records and tables. */
  #compareStores(): void {
    const { time, present } = this.#cluster;
    this.#hostRequests.releaseAll();
    this.#until(60_000, 'checkpoints are not released', () => this.#hostRequests.isIdle);
    // Hashes differ for a moment while a lease expires or a compaction runs.
    for (const untilMs = time.nowMs + 20_000; ; this.#cluster.run(time.nowMs + 230, () => false)) {
      const hashes: unknown[] = [];
      const onResponse = (reply: Uint8Array): void => void hashes.push(decodeMessage('HashResponse', reply).hash);
      for (const member of present) this.#caller.send(member, Method.Hash, new Uint8Array(), { onResponse });
      this.#until(60_000, 'not all members report the hash of their store', () => hashes.length === present.length);
      if (new Set(hashes).size === 1) return;
      if (time.nowMs > untilMs) throw new Violation('hashes', `the stores differ: ${hashes.join(', ')}`);
    }
  }

  /** Checks invariant B2: every call completes, and calls, watchers and transfers leak nothing. */
  #leave(): void {
    const cluster = this.#cluster;
    const { time } = cluster;
    this.#watchers.leave();
    for (const untilMs = time.nowMs + 60_000; ; ) {
      // Members publish their gauges once a tick.
      cluster.run(time.nowMs + 2 * cluster.settings.heartbeatIntervalMs, () => false);
      const [method] = this.#caller.open.values();
      const leak = method === undefined ? findLeak(cluster.present) : `a call of method ${method} never ends`;
      if (leak === undefined) return;
      if (time.nowMs > untilMs) throw new Violation('leaks', leak);
    }
  }

  /** Checks the history up to the final write; leases still expire after it. Returns whether all of it was checked. */
  #check({ revision, atMs }: { readonly revision: bigint; readonly atMs: number }): boolean {
    const { watched } = this.#watchers;
    const { earlierLeases, leases, held } = this.#leaseClients;
    const calls = this.#caller.calls.map(call => {
      const { result, ...pending } = call;
      const isLater = result !== undefined && result.returnedMs >= atMs && revisionOf(result.response) > revision;
      return isLater ? pending : call;
    });
    const { restoredRevisions } = this.#caller.timeline;
    const snapshots = this.#snapshots.taken;
    const history = { calls, watched, leases: [...earlierLeases, leases], held, snapshots, restoredRevisions };
    return checkEpochs(history, revision);
  }
}
