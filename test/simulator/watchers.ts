/** Watch clients. Some watch all keys for the whole run; others start later and watch a range. */
import { EMPTY_BYTES } from '../../src/base/bytes.js';
import type { Prng } from '../../src/base/prng.js';
import type { SimulatedCluster } from '../../src/simulator/cluster.js';
import type { SimulatedMember } from '../../src/simulator/member.js';
import { CreditReturn } from '../../src/transport/stream-credit.js';
import { Method } from '../../src/wire/methods.js';
import { decodeMessage, encodeMessage, type Message } from '../support/messages.js';
import { Violation, type WatchRecord } from './history.js';
import { commonRevision, type Timeline } from './timeline.js';

/** The next revision that a series of watchers waits for, and the epoch of that revision. */
interface Progress {
  next: bigint;
  epoch: number;
}

export class Watchers {
  readonly watched: WatchRecord[] = [];
  readonly #cluster: SimulatedCluster;
  readonly #prng: Prng;
  readonly #timeline: Timeline;
  /** Progress of the watchers of all keys, by member position. */
  readonly #progress = new Map<number, Progress>();
  /** Functions that cancel the streams. They have no effect on a closed stream. */
  readonly #cancels = new Set<() => void>();
  #hasLeft = false;

  constructor(cluster: SimulatedCluster, timeline: Timeline, prng: Prng) {
    this.#timeline = timeline;
    this.#cluster = cluster;
    this.#prng = prng;
  }

  /** Returns whether every watcher of all keys has received `revision`. */
  haveReceived(revision: bigint): boolean {
    return [...this.#progress.values()].every(({ next, epoch }) => next > revision && epoch === this.#timeline.epoch);
  }

  /** Cancels all watchers and prevents new ones. */
  leave(): void {
    this.#hasLeft = true;
    for (const cancel of this.#cancels) cancel();
  }

  /** Watches all keys at this position. A new watcher continues when the member stops or a checkpoint is restored. */
  follow(position: number, from = 1n): void {
    const { members, present, time } = this.#cluster;
    const member = members[position]!.isRemoved ? present[0]! : members[position]!;
    const progress = this.#progress.get(position) ?? { next: from, epoch: 0 };
    this.#progress.set(position, progress);
    const previous = position % 2 === 1;
    const watched = { member: member.identity.name, from: progress.next, key: '\0', end: '\0', previous };
    this.#watch(member, watched, progress, delayMs => time.after(delayMs, () => this.follow(position)));
  }

  /** Watches a random range from a revision near `revision`, which may be in the future. */
  watchRandomRange(member: SimulatedMember, revision: bigint): void {
    const prng = this.#prng;
    const from = revision + BigInt(prng.nextBelow(16) - 6);
    const key = `key-${prng.nextBelow(5)}`;
    const watched = {
      member: member.identity.name,
      from: from < 1n ? 1n : from,
      key: prng.nextBelow(3) === 0 ? '\0' : key,
      end: prng.nextBelow(2) === 0 ? '\0' : 'key-5',
      previous: prng.nextBelow(2) === 0,
    };
    this.#watch(member, watched);
  }

  /** Watches all keys from revision `from`. */
  watchAllFrom(member: SimulatedMember, from: bigint): void {
    this.#watch(member, { member: member.identity.name, from, key: '\0', end: '\0', previous: false });
  }

  #watch(
    member: SimulatedMember,
    options: Omit<WatchRecord, 'messages' | 'epoch'>,
    progress: Progress = { next: options.from, epoch: 0 },
    ended?: (delayMs: number) => void,
  ): void {
    if (this.#hasLeft) return;
    const { port } = member;
    const watched: WatchRecord = { ...options, messages: [], epoch: 0 };
    const { from, key, end, previous, messages } = watched;
    const credit = new CreditReturn();
    const cancel = (): void => {
      port.cancel(stream);
      ended?.(1);
    };
    const received = (body: Uint8Array, _given: boolean, head: Uint8Array | undefined): void => {
      const bytes = Buffer.concat([head ?? EMPTY_BYTES, body]);
      const creditBytes = credit.sent(bytes.length, true);
      if (creditBytes > 0) port.credit(stream, creditBytes);
      const response = decodeMessage('WatchResponse', bytes);
      if (messages.length === 0) watched.epoch = port.restores;
      messages.push({ atMs: this.#timeline.nowMs, response });
      const common = commonRevision(this.#timeline.restoredRevisions, progress.epoch, watched.epoch);
      progress.epoch = watched.epoch;
      if (ended !== undefined && common !== undefined && common + 1n < from) {
        // The revisions between were received in another epoch.
        progress.next = common + 1n;
        cancel();
        return;
      }
      const last = (response.events as Message[]).at(-1)?.kv as Message | undefined;
      if (last !== undefined) progress.next = (last.mod_revision as bigint) + 1n;
      if (response.canceled !== true) return;
      const compacted = response.compact_revision as bigint;
      if (compacted === 0n) throw new Violation('watches', `canceled: ${response.cancel_reason}`);
      // Only a restore gives a reason.
      if (response.cancel_reason === '') progress.next = compacted;
      cancel();
    };
    const waiter = { received, ended: () => ended?.(100) };
    const stream: number = port.openStream(Method.Watch, false, waiter, undefined, true);
    if (stream === -1) return;
    this.#cancels.add(() => port.cancel(stream));
    this.watched.push(watched);
    const request = {
      key: Buffer.from(key, 'latin1'),
      range_end: Buffer.from(end, 'latin1'),
      start_revision: from,
      prev_kv: previous,
      progress_notify: true,
    };
    port.send(stream, encodeMessage('WatchRequest', { create_request: request }));
  }
}
