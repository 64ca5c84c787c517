/** Clients that watch: some of everything from the beginning to the end, others of something for a while. */
import { EMPTY_BYTES } from '../../src/base/bytes.js';
import type { Prng } from '../../src/base/prng.js';
import type { SimulatedCluster } from '../../src/simulator/cluster.js';
import type { SimulatedMember } from '../../src/simulator/member.js';
import { Method } from '../../src/wire/methods.js';
import { decodeMessage, encodeMessage, type Message } from '../support/messages.js';
import { Broken, type Watched } from './history.js';

export class Watchers {
  readonly watched: Watched[] = [];
  readonly #cluster: SimulatedCluster;
  readonly #prng: Prng;
  /** The next revision that each place of everything waits for. */
  readonly #next = new Map<number, bigint>();
  /** What ends each stream, unless it is over. */
  readonly #cancels = new Set<() => void>();
  #hasLeft = false;

  constructor(cluster: SimulatedCluster, prng: Prng) {
    this.#cluster = cluster;
    this.#prng = prng;
  }

  /** Whether each of those that watch everything has heard of the revision. */
  haveHeardOf(revision: bigint): boolean {
    return [...this.#next.values()].every(next => next > revision);
  }

  /** All watchers hang up, and no more come. */
  leave(): void {
    this.#hasLeft = true;
    for (const cancel of this.#cancels) cancel();
  }

  /** At this place, from `from` on: another one goes on when its member has gone. */
  follow(position: number, from: bigint): void {
    const { members, present, time } = this.#cluster;
    const member = members[position]!.isRemoved ? present[0]! : members[position]!;
    this.#next.set(position, from);
    const goOn = (delayMs: number): void => {
      time.after(delayMs, () => this.follow(position, this.#next.get(position)!));
    };
    const watched = { member: member.identity.name, from, key: '\0', end: '\0', previous: position % 2 === 1 };
    this.#watch(member, { ...watched, heard: [] }, next => this.#next.set(position, next), goOn);
  }

  /** Of one key or of a few, from a revision around that of now on, which may not be there yet. */
  look(member: SimulatedMember, revision: bigint): void {
    const prng = this.#prng;
    const from = revision + BigInt(prng.nextBelow(16) - 6);
    const key = `key-${prng.nextBelow(5)}`;
    const watched = {
      ...{ member: member.identity.name, from: from < 1n ? 1n : from, heard: [] },
      ...{ key: prng.nextBelow(3) === 0 ? '\0' : key, end: prng.nextBelow(2) === 0 ? '\0' : 'key-5' },
      previous: prng.nextBelow(2) === 0,
    };
    this.#watch(
      member,
      watched,
      () => {},
      () => {},
    );
  }

  /** Of everything from a revision on. */
  lookFrom(member: SimulatedMember, from: bigint): void {
    const watched = { member: member.identity.name, from, key: '\0', end: '\0', previous: false, heard: [] };
    this.#watch(
      member,
      watched,
      () => {},
      () => {},
    );
  }

  #watch(
    member: SimulatedMember,
    watched: Watched,
    moved: (next: bigint) => void,
    ended: (delayMs: number) => void,
  ): void {
    if (this.#hasLeft) return;
    const { port } = member;
    const { from, key, end, previous, heard } = watched;
    const received = (body: Uint8Array, _given: boolean, head: Uint8Array | undefined): void => {
      const bytes = Buffer.concat([head ?? EMPTY_BYTES, body]);
      port.credit(stream, bytes.length + 64);
      const response = decodeMessage('WatchResponse', bytes);
      heard.push({ atMs: this.#cluster.time.nowMs, response });
      const last = (response.events as Message[]).at(-1)?.kv as Message | undefined;
      if (last !== undefined) moved((last.mod_revision as bigint) + 1n);
      if (response.canceled !== true) return;
      const compacted = response.compact_revision as bigint;
      if (compacted === 0n) throw new Broken('watches', `cancelled: ${response.cancel_reason}`);
      moved(compacted);
      port.cancel(stream);
      ended(1);
    };
    const waiter = { received, ended: () => ended(100) };
    const stream: number = port.openStream(Method.Watch, false, waiter, undefined, true);
    if (stream === -1) return;
    this.#cancels.add(() => port.cancel(stream));
    this.watched.push(watched);
    const request = {
      ...{ key: Buffer.from(key, 'latin1'), range_end: Buffer.from(end, 'latin1'), start_revision: from },
      ...{ prev_kv: previous, progress_notify: true },
    };
    port.send(stream, encodeMessage('WatchRequest', { create_request: request }));
  }
}
