/**
 * Checks that run after the faults have ended, because any other fault would excuse their failure: a snapshot must
 * cross lossy links, a follower must survive a repeated snapshot, competing background jobs must finish, and a member
 * that restarts alone must keep its permissions.
 */
import type { SimulatedMember } from '../../src/simulator/member.js';
import { encodeCommonNamePrincipal } from '../../src/transport/principal.js';
import { Method } from '../../src/wire/methods.js';
import { encodeMessage } from '../support/messages.js';
import type { FaultContext } from './fault-context.js';
import { LOSSY } from './faults.js';
import { Violation } from './history.js';
import type { FinalCheck } from './plan.js';
import { leaveFollowerBehind } from './transitions.js';

/** Runs the cluster until `done` returns true, or throws a Violation with the text `failure`. */
type Until = (timeoutMs: number, failure: string, done: () => boolean) => void;

const EMPTY = new Uint8Array();
const TIMEOUT_MS = 60_000;
/** Longer than a leader waits for the acknowledgement of a snapshot's chunk. */
const TRANSFER_STALL_MS = 5_500;
/** The smallest slice handles one entry of the store, and another job may finish in each slice of a few passes. */
const OVERTAKING_JOBS_PER_ENTRY = 5;

export class FinalChecks {
  readonly #context: FaultContext;
  readonly #until: Until;

  constructor(context: FaultContext, until: Until) {
    this.#context = context;
    this.#until = until;
  }

  run(check: FinalCheck): void {
    const { cluster, events } = this.#context;
    cluster.log(`check: ${check}`);
    // A pause or an election may still be in progress.
    for (const member of cluster.present) this.#succeed(member, Method.Alarm);
    if (this.#checks[check]()) events.count(`checks of ${check}`);
  }

  /** Each returns false if it does not apply to this cluster. */
  readonly #checks: Record<FinalCheck, () => boolean> = {
    'a snapshot over lossy links': () => this.#catchUpOverLossyLinks(),
    'a repeated snapshot': () => this.#repeatSnapshot(),
    'competing background jobs': () => this.#compactAmongOtherJobs(),
    'a lone restart': () => this.#restartAfterAuthEnable(),
  };

  /** Returns an isolated follower that probably needs a snapshot, or undefined if the cluster does not allow that. */
  #leaveFollowerBehind(): SimulatedMember | undefined {
    let isBehind = false;
    const follower = leaveFollowerBehind(this.#context, () => {
      isBehind = true;
    });
    if (follower !== undefined) this.#until(TIMEOUT_MS, 'the leader does not respond', () => isBehind);
    return follower;
  }

  /** The acknowledgements of a snapshot are lost, so the leader sends a state that the follower already has. */
  #repeatSnapshot(): boolean {
    const { cluster, probes } = this.#context;
    const follower = this.#leaveFollowerBehind();
    if (follower === undefined) return false;
    let isSent = false;
    probes.once('the last chunk of a snapshot', () => {
      isSent = true;
    });
    cluster.setLinkFaults(() => ({}));
    if (!cluster.run(cluster.time.nowMs + 1_000, () => isSent)) return false;
    cluster.setLinkFaults(from => ({ cut: from === follower.position }));
    cluster.run(cluster.time.nowMs + TRANSFER_STALL_MS, () => false);
    cluster.setLinkFaults(() => ({}));
    // A write before the second transfer would make its state newer.
    cluster.run(cluster.time.nowMs + 500, () => false);
    this.#succeed(follower, Method.Alarm);
    return true;
  }

  #catchUpOverLossyLinks(): boolean {
    const { cluster } = this.#context;
    const follower = this.#leaveFollowerBehind();
    if (follower === undefined) return false;
    const stateOf = (member: SimulatedMember) => member.running!.state.store;
    const before = stateOf(follower);
    const index = Math.max(...cluster.up.map(member => stateOf(member).appliedIndex));
    cluster.setLinkFaults((from, to) => (from === follower.position || to === follower.position ? LOSSY : {}));
    this.#until(
      TIMEOUT_MS,
      'a follower does not catch up over lossy links',
      () => stateOf(follower).appliedIndex >= index,
    );
    cluster.setLinkFaults(() => ({}));
    return stateOf(follower) !== before;
  }

  /** A physical compaction and a defragmentation finish, while clients keep requesting hashes or defragmentations. */
  #compactAmongOtherJobs(): boolean {
    const { caller, prng } = this.#context;
    const member = this.#context.pickMember()!;
    const methods = [
      Method.HashKv,
      Method.HashKv,
      Method.Hash,
      ...(prng.nextBelow(2) === 0 ? [] : [Method.Defragment, Method.Defragment]),
    ];
    const { revision } = caller;
    if (revision <= caller.compaction) return false;
    caller.compaction = revision;
    let pending = 2;
    let overtakingJobs = 0;
    const { store } = member.running!.state;
    const overtakingJobsMax = OVERTAKING_JOBS_PER_ENTRY * (store.treeEntries() + store.pendingOperations);
    const repeat = (method: Method): void => {
      if (pending === 0) return;
      const { compactRevision } = member.running!.state.applier.mvcc;
      if (compactRevision >= revision) overtakingJobs += 1;
      if (overtakingJobs > overtakingJobsMax) throw new Violation('progress', 'a background job is starved');
      caller.send(member, method, EMPTY, { onResponse: () => repeat(method) });
    };
    methods.forEach(repeat);
    const ended = (): void => {
      pending -= 1;
    };
    const options = { onResponse: ended, onError: ended };
    caller.send(member, Method.KvCompact, encodeMessage('CompactionRequest', { revision, physical: true }), options);
    caller.send(member, Method.Defragment, EMPTY, options);
    this.#until(TIMEOUT_MS, 'a background job does not finish', () => pending === 0);
    return true;
  }

  /** Checks invariant A1: all members go down right after AuthEnable, and only the one that acknowledged it returns. */
  #restartAfterAuthEnable(): boolean {
    const { cluster, caller } = this.#context;
    const member = this.#context.pickMember()!;
    if (!member.running!.state.applier.auth.enabled) return false;
    this.#succeed(member, Method.AuthDisable);
    this.#succeed(member, Method.AuthEnable);
    for (const each of cluster.up) cluster.kill(each);
    cluster.start(member);
    let hasEnded = false;
    const onResponse = (): void => {
      throw new Violation('logins', `${member.identity.name} serves an unknown user after its restart`);
    };
    const onError = (): void => {
      hasEnded = true;
    };
    // After the replay of the entries that are known to be committed.
    cluster.run(cluster.time.nowMs + 500, () => false);
    const read = encodeMessage('RangeRequest', { key: Buffer.from('key'), serializable: true });
    caller.send(
      member,
      Method.KvRange,
      read,
      { onResponse, onError, timeoutMs: 200 },
      encodeCommonNamePrincipal('unknown'),
    );
    this.#until(TIMEOUT_MS, 'a read does not end', () => hasEnded);
    for (const each of cluster.present) cluster.start(each);
    return true;
  }

  /** Repeats a request without arguments until it succeeds. */
  #succeed(member: SimulatedMember, method: Method): void {
    const { cluster, caller } = this.#context;
    let isDone = false;
    const onResponse = (): void => {
      isDone = true;
    };
    const send = (): void =>
      caller.send(member, method, EMPTY, { onResponse, onError: () => cluster.time.after(100, send) });
    send();
    this.#until(TIMEOUT_MS, `a call of method ${method} does not succeed`, () => isDone);
  }
}
