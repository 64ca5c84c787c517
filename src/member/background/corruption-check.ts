/**
 * Compares the key spaces of all members by their hashes.
 *
 *     own HashKV ─> HashKV of every other member at the same revision (PeerCall)
 *                ─> [periodic check: ReadIndex, then the own HashKV again]
 *                ─> verdict (hash-verdict.ts): the CORRUPT alarm for members that differ, a warning for unknown ones
 *
 * The leader runs the periodic check (--corrupt-check-time). With InitialCorruptCheck, every member also runs
 * a check at startup before it is ready, and stops if its own data differ.
 *
 * The request is retried if a member has not applied the revision yet, or if it or this member has yet to apply a
 * checkpoint restore: until both have, the same revision denotes different states. A member that does not respond is
 * logged as unknown. It never counts as healthy, as it once did in etcd.
 *
 * Invariant: one round at a time. Responses to an abandoned round have no effect.
 */
import { EtcdErrorCode } from '../../wire/errors.js';
import { Method } from '../../wire/methods.js';
import { decode, encode } from '../../wire/schema.js';
import { AlarmType } from '../apply/alarms.js';
import type { HostLink } from '../host-link.js';
import type { OpenMember } from '../open.js';
import type { Waiter } from '../pending/open-calls.js';
import type { PeerCalls } from '../pending/peer-calls.js';
import type { Reads } from '../pending/reads.js';
import { type MemberId, NO_MEMBER } from '../raft/types.js';
import { StorageError, StorageErrorKind } from '../store/storage-error.js';
import { compareHashes, decodeHashResult, type HashResult, type Verdict } from './hash-verdict.js';

export interface CorruptionCheckContext {
  readonly host: HostLink;
  readonly open: OpenMember;
  readonly calls: PeerCalls;
  readonly reads: Reads;
  /** Proposes the CORRUPT alarm for a member. */
  readonly raise: (memberId: MemberId) => void;
}

/** Delay before retrying a member that has not applied the revision yet. */
const RETRY_DELAY_MS = 100;
/**
 * Timeout of a round, in election timeouts. Hashing a large store takes time; the initial check only waits for running
 * members.
 */
const ROUND_TIMEOUT_ELECTIONS = { periodic: 30, initial: 5 } as const;

interface CorruptionRound {
  readonly kind: 'periodic' | 'initial';
  readonly untilMs: number;
  own: HashResult | undefined;
  confirming: boolean;
  readonly results: Map<MemberId, HashResult | undefined>;
  /** Members that still need a request, each with the earliest time to send it. */
  readonly unsent: Map<MemberId, number>;
  /** Members with a request in flight. */
  readonly inFlight: Set<MemberId>;
}

export class CorruptionCheck {
  readonly #context: CorruptionCheckContext;
  readonly #intervalMs: number;
  readonly #electionMs: number;
  #initial: 'due' | 'done';
  #dueMs: number | undefined;
  #round: CorruptionRound | undefined;
  #nowMs = 0;

  constructor(context: CorruptionCheckContext) {
    this.#context = context;
    const { corruptCheckIntervalMs, initialCorruptCheck, electionTimeoutMs } = context.open.boot.settings;
    this.#intervalMs = corruptCheckIntervalMs;
    this.#electionMs = electionTimeoutMs;
    this.#initial = initialCorruptCheck ? 'due' : 'done';
  }

  /** False until the initial check has passed. */
  get passedInitial(): boolean {
    return this.#initial === 'done';
  }

  /** Throws StorageError if the initial check finds that this member's data differ. */
  turn(nowMs: number): void {
    this.#nowMs = nowMs;
    const { raft } = this.#context.open;
    this.#dueMs ??= nowMs + this.#intervalMs;
    const round = this.#round;
    if (round === undefined) {
      if (this.#initial === 'due') {
        if (raft.leader !== NO_MEMBER) this.#start('initial');
      } else if (this.#intervalMs > 0 && nowMs >= this.#dueMs) {
        this.#dueMs = nowMs + this.#intervalMs;
        if (raft.isLeader) this.#start('periodic');
      }
      return;
    }
    if (round.kind === 'periodic' && !raft.isLeader) this.#round = undefined;
    else this.#proceed(round);
  }

  /** Serves another member's request for a hash. The payload is a PeerHashRequest. */
  peerCall(waiter: Waiter, payload: Uint8Array): void {
    const { open } = this.#context;
    const { revision, restores } = decode('kvorumpb.PeerHashRequest', payload);
    if (restores !== open.state.checkpoints.restores) {
      waiter.end(EtcdErrorCode.FutureRev);
      return;
    }
    const error = open.state.applier.hashKv(
      Number(revision),
      () => open.raft.term,
      response => waiter.reply(response),
      // The requester also compares compact revisions, so it cannot use a hash that began before the last compaction.
      true,
    );
    if (error !== undefined) waiter.end(error);
  }

  /** Drops the current round, because hashes in progress are lost when the state is replaced. */
  stateReplaced(): void {
    this.#round = undefined;
  }

  #start(kind: CorruptionRound['kind']): void {
    const { identity, state } = this.#context.open;
    const others = state.members.list().filter(({ id }) => id !== identity.id);
    const round: CorruptionRound = {
      kind,
      untilMs: this.#nowMs + ROUND_TIMEOUT_ELECTIONS[kind] * this.#electionMs,
      own: undefined,
      confirming: false,
      results: new Map(others.map(({ id }) => [id, undefined])),
      unsent: new Map(),
      inFlight: new Set(),
    };
    this.#round = round;
    this.#hash(round, own => {
      round.own = own;
      for (const { id } of others) round.unsent.set(id, this.#nowMs);
    });
  }

  /** Computes this member's hash at its latest revision. */
  #hash(round: CorruptionRound, done: (result: HashResult) => void): void {
    const { open } = this.#context;
    open.state.applier.hashKv(
      0,
      () => open.raft.term,
      response => {
        if (this.#round === round) done(decodeHashResult(response));
      },
    );
  }

  #proceed(round: CorruptionRound): void {
    if (round.own === undefined || round.confirming) return;
    const timedOut = this.#nowMs >= round.untilMs;
    for (const [id, atMs] of round.unsent) {
      if (atMs > this.#nowMs || timedOut) continue;
      round.unsent.delete(id);
      this.#sendRequest(round, id, round.own.revision);
    }
    if (!timedOut && (round.unsent.size > 0 || round.inFlight.size > 0)) return;
    if (round.kind === 'initial') {
      this.#conclude(round, undefined);
      return;
    }
    round.confirming = true;
    this.#context.reads.add({
      closed: false,
      // Confirmed: this member was still the leader after all others had responded.
      confirmed: () => {
        if (this.#round === round) this.#hash(round, again => this.#conclude(round, again));
      },
      failed: () => this.#unconfirmed(round),
    });
  }

  /** Leadership was not confirmed, so this round has no result. */
  #unconfirmed(round: CorruptionRound): void {
    if (this.#round !== round) return;
    this.#round = undefined;
    this.#context.host.log('warn', 'skipped peer corruption check: leadership was not confirmed');
  }

  #sendRequest(round: CorruptionRound, id: MemberId, revision: number): void {
    round.inFlight.add(id);
    const settle = (result: HashResult | undefined): void => {
      round.inFlight.delete(id);
      round.results.set(id, result);
    };
    const again = (): void => {
      round.inFlight.delete(id);
      round.unsent.set(id, this.#nowMs + RETRY_DELAY_MS);
    };
    const caller = {
      onResponse: (payload: Uint8Array) => settle(decodeHashResult(payload)),
      onError: (error: number) => (error === EtcdErrorCode.FutureRev ? again() : settle(undefined)),
      onLost: again,
      isWaiting: () => round.kind === 'initial' && this.#round === round,
    };
    const { restores } = this.#context.open.state.checkpoints;
    const payload = encode('kvorumpb.PeerHashRequest', { revision, restores });
    const timeoutMs = round.kind === 'initial' ? this.#electionMs : round.untilMs - this.#nowMs;
    this.#context.calls.call(id, Method.HashKv, payload, caller, this.#nowMs, { anyRole: true, timeoutMs });
  }

  #conclude(round: CorruptionRound, confirmed: HashResult | undefined): void {
    this.#round = undefined;
    const { identity } = this.#context.open;
    const own = round.own as HashResult;
    const verdict = compareHashes({ self: identity.id, own, others: round.results, confirmed });
    if (round.kind === 'initial') this.#concludeInitial(own, verdict);
    else this.#concludePeriodic(own, verdict);
  }

  #concludePeriodic({ revision }: HashResult, { different, unknown, agreeing }: Verdict): void {
    const { host, open, raise } = this.#context;
    const alarms = open.state.applier.alarms();
    for (const id of different) {
      host.log('error', 'found different hash values', { 'remote-peer-id': hex(id), revision });
      if (!alarms.some(({ memberID, alarm }) => memberID === id && alarm === AlarmType.Corrupt)) raise(id);
    }
    const numbers = { revision, agreeing: agreeing.length, different: different.length, unknown: idsOf(unknown) };
    host.log(unknown.length > 0 ? 'warn' : 'info', 'finished peer corruption check', numbers);
  }

  #concludeInitial({ revision }: HashResult, { different, unknown }: Verdict): void {
    const { host, open } = this.#context;
    const { id, name } = open.identity;
    if (different.includes(id)) throw inconsistencyError(name, id, revision);
    this.#initial = 'done';
    for (const other of different)
      host.log('error', 'found different hash values', { 'remote-peer-id': hex(other), revision });
    // Without a majority it is unknown which member is right, so none may serve.
    if (different.length > 0 && this.#isOutnumbered(different.length, unknown.length)) {
      throw inconsistencyError(name, id, revision);
    }
    if (unknown.length === 0) host.log('info', 'initial corruption checking passed', { revision });
    else host.log('warn', 'initial corruption checking is incomplete', { revision, unknown: idsOf(unknown) });
  }

  /** Whether the members that agree with this one are not a majority. */
  #isOutnumbered(different: number, unknown: number): boolean {
    const members = this.#context.open.state.members.list().length;
    return members - different - unknown <= members / 2;
  }
}

function inconsistencyError(name: string, id: MemberId, revision: number): StorageError {
  return new StorageError(
    StorageErrorKind.Inconsistent,
    `member ${name} (${hex(id)}) found data inconsistency with peers at revision ${revision}`,
  );
}

function hex(id: MemberId): string {
  return id.toString(16);
}

function idsOf(ids: readonly MemberId[]): string {
  return ids.map(hex).join(',');
}
