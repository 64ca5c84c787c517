/**
 * The rings between the members of a host: one link for each direction of each pair, and one doorbell for each member.
 *
 *     join(position, id) ──> links to all members ──> connect(...) to each of them; the new one gets its peers at boot
 *     leave(position)    ──> drops its links                ──> disconnect(position) to the others
 *
 * A position is never reused, so that a delayed message about a removed member cannot refer to another one. The links
 * of a pair outlive both threads, and so do their faults. Each start of a member attaches with a higher incarnation.
 */
import { assert } from '../../base/assert.js';
import type { PeerConnection } from '../../transport/control.js';
import { createDoorbell, Doorbell, type DoorbellBuffer } from '../../transport/doorbell.js';
import { type Faults, LinkFaultCells } from '../../transport/faults.js';
import { createLink, type LinkBuffers, RING_BYTES_MIN } from '../../transport/layout.js';
import { releaseLink, takeLink } from '../member/idle.js';
import type { Network } from './hosted-cluster.js';

/** The size of each ring between two members: two full appends of the largest request. */
const PEER_RING_BYTES = 8 * 1024 * 1024;

interface Node {
  readonly id: bigint;
  readonly doorbell: DoorbellBuffer;
  readonly isRemote: boolean;
  /** The links to the other members, by position. */
  readonly to: Map<number, LinkBuffers>;
}

export class Mesh implements Network {
  readonly #nodes = new Map<number, Node>();
  /** The group of each member during a partition, by position. */
  #groups = new Map<number, number>();
  #nextPosition = 0;

  /** Adds a member and returns its position. For a member of another process, the host reads the rings. */
  join(id: bigint, hostDoorbell?: DoorbellBuffer): number {
    const position = this.#nextPosition;
    this.#nextPosition += 1;
    const node: Node = {
      id,
      doorbell: hostDoorbell ?? createDoorbell(),
      isRemote: hostDoorbell !== undefined,
      to: new Map(),
    };
    for (const [other, { to, isRemote }] of this.#nodes) {
      if (isRemote && node.isRemote) continue;
      node.to.set(other, takeLink(PEER_RING_BYTES));
      to.set(position, takeLink(PEER_RING_BYTES));
    }
    this.#nodes.set(position, node);
    this.#applyPartition(position);
    return position;
  }

  leave(position: number): void {
    this.#nodes.delete(position);
    for (const { to } of this.#nodes.values()) to.delete(position);
  }

  /**
   * Releases the links for another cluster after all threads have exited. They are replaced by small unused ones, in case a
   * link is still requested.
   */
  close(): void {
    for (const { to } of this.#nodes.values()) {
      for (const [other, link] of to) {
        to.set(other, createLink(RING_BYTES_MIN));
        releaseLink(link);
      }
    }
  }

  doorbell(position: number): DoorbellBuffer {
    return this.#node(position).doorbell;
  }

  /** Returns the links from the member at `position` to all other members. */
  peersOf(position: number): PeerConnection[] {
    return [...this.#nodes.keys()].filter(other => other !== position).map(other => this.between(position, other));
  }

  /** Returns the link from the member at `position` to the one at `other`. */
  between(position: number, other: number): PeerConnection {
    const [node, peer] = [this.#node(position), this.#node(other)];
    const toPeer = node.to.get(other);
    const fromPeer = peer.to.get(position);
    assert(toPeer !== undefined && fromPeer !== undefined, 'every two members have links', { position, other });
    return { position: other, id: peer.id, doorbell: peer.doorbell, fromPeer, toPeer, isRemote: peer.isRemote };
  }

  /** A member that joins later belongs to no group. */
  partition(groups: readonly (readonly number[])[]): void {
    this.#groups = new Map(groups.flatMap((group, at) => group.map(position => [position, at])));
    this.#applyPartition();
    this.#requestTicks();
  }

  faultsBetween(position: number, other: number): Faults[] {
    if (position === other) return [];
    const { fromPeer, toPeer } = this.between(position, other);
    return [fromPeer, toPeer].map(link => new LinkFaultCells(link).get());
  }

  heal(): void {
    this.#groups.clear();
    // Every reset of a fixture heals, and a change of a link wakes all members.
    for (const [from, { to }] of this.#nodes) {
      for (const [other, link] of to) if (new LinkFaultCells(link).isFaulty) this.setFaults(from, other, {});
    }
  }

  setFaults(from: number, to: number, faults: Partial<Faults>): void {
    new LinkFaultCells(this.between(from, to).toPeer).replace(faults);
    this.#requestTicks();
  }

  /** Wakes all members. Idle ones would notice a fault late. */
  #requestTicks(): void {
    for (const { doorbell } of this.#nodes.values()) new Doorbell(doorbell).requestTicks();
  }

  /** Applies the partition to all links, or only to those of the member at `only`. */
  #applyPartition(only?: number): void {
    for (const [position, { to }] of this.#nodes) {
      for (const [other, link] of to) {
        if (only !== undefined && position !== only && other !== only) continue;
        const faults = new LinkFaultCells(link);
        faults.set({ ...faults.get(), cut: this.#groups.get(position) !== this.#groups.get(other) });
      }
    }
  }

  #node(position: number): Node {
    const node = this.#nodes.get(position);
    assert(node !== undefined, 'a member that left has no links', { position });
    return node;
  }
}
