/**
 * etcd's CompactHashCheck feature gate: the leader compares hashes that the members computed during compactions, at no
 * extra cost.
 *
 *     own unchecked hash, newest first ─> every other member's hash of the same compaction (PeerCall)
 *         all agree        ─> checked up to this revision; done
 *         some differ      ─> CORRUPT alarm for the members outside the majority, for member 0 without one; done
 *         some are unknown ─> continue with the next older hash
 *
 * A member loses its hashes when it restarts, and has none while it is still compacting. Such a member is unknown: it
 * does not count as healthy, and does not trigger an alarm.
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
import type { MemberId } from '../raft/types.js';
import { compareHashes, decodeHashResult, type HashResult, isDecided } from './hash-verdict.js';

export interface CompactHashCheckContext {
  readonly host: HostLink;
  readonly open: OpenMember;
  readonly calls: PeerCalls;
  readonly requestTimeoutMs: number;
  /** Proposes the CORRUPT alarm for a member. */
  readonly raise: (memberId: MemberId) => void;
}

/** The member id of the alarm if there is no majority, as in etcd. */
const WHOLE_CLUSTER_ID = 0n;

interface CompactHashRound {
  /** The hashes still to compare, newest first. The first is being compared. */
  hashes: readonly HashResult[];
  checked: number;
  readonly results: Map<MemberId, HashResult | undefined>;
  waiting: number;
}

export class CompactHashCheck {
  readonly #context: CompactHashCheckContext;
  readonly #intervalMs: number;
  #dueMs: number | undefined;
  #round: CompactHashRound | undefined;
  /** The latest revision at which all members agreed. */
  #checkedRevision = 0;
  #nowMs = 0;

  constructor(context: CompactHashCheckContext) {
    this.#context = context;
    this.#intervalMs = context.open.boot.settings.compactHashCheckIntervalMs;
  }

  turn(nowMs: number): void {
    if (this.#intervalMs === 0) return;
    this.#nowMs = nowMs;
    this.#dueMs ??= nowMs + this.#intervalMs;
    const { isLeader } = this.#context.open.raft;
    if (!isLeader) this.#round = undefined;
    if (nowMs < this.#dueMs) return;
    this.#dueMs = nowMs + this.#intervalMs;
    if (isLeader && this.#round === undefined) this.#start();
  }

  /** Serves another member's request for the hash of its compaction at a revision. The payload is a HashKVRequest. */
  peerCall(waiter: Waiter, payload: Uint8Array): void {
    const { open } = this.#context;
    const revision = Number(decode('etcdserverpb.HashKVRequest', payload).revision);
    const { applier } = open.state;
    const hash = applier.compactionHashes().find(other => other.revision === revision);
    if (hash === undefined) waiter.end(EtcdErrorCode.Compacted);
    else waiter.reply(applier.hashKvReply(hash, open.raft.term));
  }

  /** The state was replaced. If its revision is lower, later compactions above that revision are new and unchecked. */
  stateReplaced(): void {
    this.#round = undefined;
    const { currentRevision } = this.#context.open.state.applier.mvcc;
    this.#checkedRevision = Math.min(this.#checkedRevision, currentRevision);
  }

  #start(): void {
    const { applier } = this.#context.open.state;
    const { currentRevision } = applier.mvcc;
    const hashes = applier.compactionHashes().filter(({ revision }) => revision > this.#checkedRevision);
    const newestFirst = hashes.map(hash => ({ ...hash, currentRevision })).reverse();
    const round: CompactHashRound = { hashes: newestFirst, checked: 0, results: new Map(), waiting: 0 };
    this.#round = round;
    this.#compareNext(round);
  }

  #compareNext(round: CompactHashRound): void {
    const { open, calls, requestTimeoutMs: timeoutMs } = this.#context;
    const others = open.state.members.list().filter(({ id }) => id !== open.identity.id);
    const [hash] = round.hashes;
    if (hash === undefined || others.length === 0) return this.#finish(round);
    round.checked += 1;
    round.waiting = others.length;
    const payload = encode('etcdserverpb.HashKVRequest', { revision: hash.revision });
    for (const { id } of others) {
      const settle = (result: HashResult | undefined): void => {
        round.results.set(id, result);
        round.waiting -= 1;
        if (round.waiting === 0 && this.#round === round) this.#evaluate(round, hash);
      };
      const caller = {
        onResponse: (response: Uint8Array) => settle(decodeHashResult(response)),
        onError: () => settle(undefined),
        onLost: () => settle(undefined),
      };
      calls.call(id, Method.KvCompact, payload, caller, this.#nowMs, { anyRole: true, timeoutMs });
    }
  }

  #evaluate(round: CompactHashRound, own: HashResult): void {
    const { host, open } = this.#context;
    const self = open.identity.id;
    const others = new Map(round.results);
    round.results.clear();
    const verdict = compareHashes({ self, own, others, confirmed: undefined });
    const { different, unknown, agreeing } = verdict;
    const { revision, compactRevision } = own;
    if (different.length > 0) {
      const isKnown = isDecided(verdict, self, others.size + 1);
      const fields = { revision, 'compact-revision': compactRevision, 'quorum-exist': isKnown };
      for (const id of different) {
        host.log('error', 'Detected compaction hash mismatch', { ...fields, 'peer-ids': id.toString(16) });
      }
      for (const id of isKnown ? different : [WHOLE_CLUSTER_ID]) this.#raise(id);
      return this.#finish(round);
    }
    if (unknown.length === 0) {
      this.#checkedRevision = Math.max(this.#checkedRevision, revision);
      const numbers = { 'number-of-peers-checked': agreeing.length, revision, compactRevision };
      host.log('info', 'successfully checked hash on whole cluster', numbers);
      return this.#finish(round);
    }
    host.log('warn', 'skipped revision in compaction hash check; was not able to check all peers', {
      'number-of-peers-checked': agreeing.length,
      'number-of-peers': others.size,
      revision,
      compactRevision,
    });
    round.hashes = round.hashes.slice(1);
    this.#compareNext(round);
  }

  #raise(id: MemberId): void {
    const alarms = this.#context.open.state.applier.alarms();
    if (!alarms.some(({ memberID, alarm }) => memberID === id && alarm === AlarmType.Corrupt)) this.#context.raise(id);
  }

  #finish({ checked }: CompactHashRound): void {
    this.#round = undefined;
    if (checked === 0) return;
    this.#context.host.log('info', 'finished compaction hash check', { 'number-of-hashes-checked': checked });
  }
}
