/**
 * The life of a simulated cluster by plan, and what is judged at its end:
 *
 *   founded ─> clients call while faults come and go ─> all heals ─> a write succeeds, hashes are equal ─> judges
 *           ─> the clients leave, and the members hold nothing for them
 */
import { Prng } from '../../src/base/prng.js';
import { SimulatedCluster } from '../../src/simulator/cluster.js';
import type { SimulatedMember } from '../../src/simulator/member.js';
import { Method } from '../../src/wire/methods.js';
import { decodeMessage, encodeMessage, type Message } from '../support/messages.js';
import { Caller } from './caller.js';
import { Faults } from './faults.js';
import { Broken, revisionOf } from './history.js';
import { Holders } from './holders.js';
import { judgeEpochs } from './judges/epochs.js';
import { judgeLogs, leakOf } from './judges/members.js';
import { Lab } from './lab.js';
import { Logins } from './logins.js';
import type { Plan } from './plan.js';
import { Requests } from './requests.js';
import { Snapshots } from './snapshots.js';
import { type EventName, Trouble } from './trouble.js';
import { withVirtualGlobals } from './virtual-globals.js';
import { Watchers } from './watchers.js';

export interface Outcome {
  /** Equal plans have equal ones. */
  readonly hash: string;
  readonly simulatedMs: number;
  readonly turns: number;
  readonly answered: number;
  readonly unknown: number;
  /** Whether all answers could be judged: compactions may have taken the history. */
  readonly isWhole: boolean;
  /** How many faults of each kind there were. */
  readonly faults: Readonly<Record<string, number>>;
  readonly events: Readonly<Partial<Record<EventName, number>>>;
}

/** Members that take so many turns for one step of the story answer each other for ever. An idle minute has 5,000. */
const turnsMax = 200_000;

export type Tell = (nowMs: number, text: string) => void;

/** Throws Broken, MemberFailure, or what else was wrong. */
export function live(plan: Plan, tell?: Tell): Outcome {
  const cluster = new SimulatedCluster({ ...plan, tell });
  return withVirtualGlobals(cluster.time, () => new Story(plan, cluster).run());
}

class Story {
  readonly #plan: Plan;
  readonly #cluster: SimulatedCluster;
  readonly #caller: Caller;
  readonly #requests: Requests;
  readonly #watchers: Watchers;
  readonly #holders: Holders;
  readonly #logins: Logins;
  readonly #snapshots: Snapshots;
  readonly #trouble: Trouble;
  readonly #lab: Lab;
  readonly #faults: Faults;
  readonly #prng: Prng;
  #begun = 0;
  #ended = 0;

  constructor(plan: Plan, cluster: SimulatedCluster) {
    const prng = new Prng(plan.seed + 5_000_003);
    this.#plan = plan;
    this.#cluster = cluster;
    this.#prng = prng;
    this.#caller = new Caller(cluster);
    this.#requests = new Requests(prng, plan.keys);
    this.#watchers = new Watchers(cluster, this.#caller.timeline, prng);
    this.#holders = new Holders(cluster, this.#caller, prng);
    this.#logins = new Logins(cluster, this.#caller, prng);
    this.#snapshots = new Snapshots(cluster, this.#caller, prng);
    this.#trouble = new Trouble(cluster, this.#caller, this.#requests);
    this.#lab = new Lab(this.#trouble, this.#holders, this.#logins);
    this.#faults = new Faults(this.#trouble, this.#watchers, this.#lab);
  }

  run(): Outcome {
    const cluster = this.#cluster;
    const { calls, clients, logins } = this.#plan;
    cluster.found();
    this.#until(30_000, 'the cluster is not ready', () => cluster.members.every(({ isReady }) => isReady));
    for (const { position } of cluster.members) this.#watchers.follow(position);
    if (logins) this.#logins.begin();
    for (let client = 0; client < clients; client += 1) this.#next();
    while (this.#ended < calls) {
      const before = this.#ended;
      this.#until(60_000, 'no call has ended', () => this.#ended > before);
    }
    cluster.tell('everything heals');
    this.#logins.end();
    this.#faults.heal();
    this.#until(120_000, 'checkpoint operations or clock jumps do not end', () => this.#lab.isIdle);
    const isWell = () => this.#faults.areOver && cluster.present.every(({ isUp, isReady }) => isUp && isReady);
    this.#until(60_000, 'not all members are ready although everything is healed', isWell);
    const last = this.#settle();
    const isWhole = this.#judge(last);
    judgeLogs(cluster.present);
    this.#compareStores();
    this.#leave();
    for (const { disk, uncertainStarts } of cluster.members) {
      this.#trouble.count('starts with an uncertain log', uncertainStarts);
      this.#trouble.count('index images written', disk.indexImages.written);
      this.#trouble.count('index images reopened', disk.indexImages.read);
    }
    const answered = this.#caller.calls.filter(({ answer }) => answer !== undefined).length;
    return {
      hash: cluster.trace.hash,
      simulatedMs: cluster.time.nowMs - 1_000,
      turns: cluster.turns,
      answered,
      unknown: this.#caller.calls.length - answered,
      isWhole,
      faults: Object.fromEntries(this.#faults.counts),
      events: this.#trouble.events,
    };
  }

  #until(withinMs: number, otherwise: string, done: () => boolean): void {
    const cluster = this.#cluster;
    const lastTurn = cluster.turns + turnsMax;
    if (cluster.run(cluster.time.nowMs + withinMs, () => done() || cluster.turns > lastTurn) && done()) return;
    throw new Broken(
      'progress',
      `${otherwise} after ${cluster.turns > lastTurn ? `${turnsMax} turns` : `${withinMs / 1_000} s`}`,
    );
  }

  /** What a client does next. */
  #next(): void {
    if (this.#begun >= this.#plan.calls) return;
    const { time, up } = this.#cluster;
    if (time.nowMs < this.#lab.clientsWaitUntilMs) {
      time.after(10, () => this.#next());
      return;
    }
    this.#begun += 1;
    const member = up[this.#prng.nextBelow(Math.max(1, up.length))];
    const ended = (): void => {
      this.#ended += 1;
      for (const fault of this.#plan.faults) if (fault.after === this.#ended) this.#faults.begin(fault);
      time.after((this.#prng.nextFloat() * this.#plan.restMs) / 2, () => this.#next());
    };
    if (member === undefined) {
      time.after(50, ended);
      return;
    }
    const dice = this.#prng.nextBelow(40);
    if (dice === 0) {
      this.#holders.lock(member, ended);
    } else if (dice < 3) {
      this.#holders.lease(member, ended);
    } else {
      if (dice === 3) this.#watchers.look(member, this.#caller.revision);
      if (dice === 4) this.#snapshots.take(member);
      const { method, request } = this.#requests.next(this.#caller.revision);
      this.#caller.call(member, method, request, { answered: ended, refused: ended });
    }
  }

  /** A last write, equal hashes at its revision, and everybody has heard of it. `atMs`: when it was called. */
  #settle(): { readonly revision: bigint; readonly atMs: number } {
    const cluster = this.#cluster;
    const { time } = cluster;
    let last = 0n;
    let atMs = 0;
    const put = (): void => {
      atMs = time.nowMs;
      const answered = (response: Message): void => {
        last = revisionOf(response);
      };
      const refused = (): void => void time.after(100, put);
      this.#caller.call(cluster.present[0]!, 'Put', { key: Buffer.from('last') }, { answered, refused });
    };
    put();
    this.#until(60_000, 'no write succeeds although everything is healed', () => last > 0n);
    const hashes = new Map<string, string>();
    const ask = (member: SimulatedMember): void => {
      const answered = (reply: Uint8Array, epoch: number): void => {
        // A member that has not applied a restore yet may have an undone revision with the same number.
        if (epoch < this.#caller.timeline.epoch) {
          refused();
          return;
        }
        const { hash, compact_revision } = decodeMessage('HashKVResponse', reply);
        hashes.set(member.identity.name, `${hash} behind ${compact_revision}`);
      };
      // A follower may be behind for a moment.
      const refused = (): void => void time.after(10, () => ask(member));
      const request = encodeMessage('HashKVRequest', { revision: last });
      this.#caller.ask(member, Method.HashKv, request, { answered, refused });
    };
    for (const member of cluster.present) ask(member);
    this.#until(60_000, 'not all members tell their hash', () => hashes.size === cluster.present.length);
    if (new Set(hashes.values()).size > 1) throw new Broken('hashes', [...hashes].join('; '));
    // Hashes are computed from the records. A read also goes through the member's key index.
    let reads = 0;
    const everything = { key: Buffer.from([0]), range_end: Buffer.from([0]), serializable: true };
    for (const member of cluster.present) this.#caller.call(member, 'Range', everything, { answered: () => reads++ });
    this.#until(60_000, 'not all members serve a read', () => reads === cluster.present.length);
    this.#until(60_000, 'a watcher has not heard of the last revision', () => this.#watchers.haveHeardOf(last));
    return { revision: last, atMs };
  }

  /** Once checkpoints no longer hold back compactions, all members end up with the same records and tables. */
  #compareStores(): void {
    const { time, present } = this.#cluster;
    this.#lab.releaseAll();
    this.#until(60_000, 'checkpoints are not released', () => this.#lab.isIdle);
    // Hashes differ for a moment while a lease expires or a compaction runs.
    for (const untilMs = time.nowMs + 20_000; ; this.#cluster.run(time.nowMs + 230, () => false)) {
      const hashes: unknown[] = [];
      const answered = (reply: Uint8Array): void => void hashes.push(decodeMessage('HashResponse', reply).hash);
      for (const member of present) this.#caller.ask(member, Method.Hash, new Uint8Array(), { answered });
      this.#until(60_000, 'not all members report the hash of their store', () => hashes.length === present.length);
      if (new Set(hashes).size === 1) return;
      if (time.nowMs > untilMs) throw new Broken('hashes', `the stores differ: ${hashes.join(', ')}`);
    }
  }

  /** B2: every call ends, and nothing of calls, watchers and transfers stays behind. */
  #leave(): void {
    const cluster = this.#cluster;
    const { time } = cluster;
    this.#watchers.leave();
    for (const untilMs = time.nowMs + 60_000; ; ) {
      // Members publish their gauges once a tick.
      cluster.run(time.nowMs + 2 * cluster.settings.heartbeatIntervalMs, () => false);
      const [method] = this.#caller.open.values();
      const leak = method === undefined ? leakOf(cluster.present) : `a call of method ${method} never ends`;
      if (leak === undefined) return;
      if (time.nowMs > untilMs) throw new Broken('leaks', leak);
    }
  }

  /** Returns whether everything could be judged: up to the last write, although leases go on ending. */
  #judge({ revision, atMs }: { readonly revision: bigint; readonly atMs: number }): boolean {
    const { watched } = this.#watchers;
    const { earlierLeases, leases, held } = this.#holders;
    const calls = this.#caller.calls.map(call => {
      const { answer, ...unanswered } = call;
      const isLater = answer !== undefined && answer.returnedMs >= atMs && revisionOf(answer.response) > revision;
      return isLater ? unanswered : call;
    });
    const { restoredRevisions } = this.#caller.timeline;
    const snapshots = this.#snapshots.taken;
    const history = { calls, watched, leases: [...earlierLeases, leases], held, snapshots, restoredRevisions };
    return judgeEpochs(history, revision);
  }
}
