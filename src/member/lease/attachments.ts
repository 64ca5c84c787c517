/**
 * Tracks which keys are attached to which lease, according to the latest record of every existing key.
 *
 *     lease id ──> group ──> slots of its keys        a slot is the number of a key in the key index
 *     slot     ──> group
 *
 * Attachments depend only on the records, not on whether the lease exists. A restored store may hold keys of leases
 * that no longer exist, and all members must agree on them even if some have restarted since. Such keys are attached to
 * the next lease with that id, on every member.
 *
 * Most leases hold one key, so a group starts with a number, which becomes a set with the second key.
 *
 * Invariants (V10): the two directions are inverse. A slot is in at most one group (L5). No group is empty.
 */
import { assert } from '../../base/assert.js';

interface Group {
  readonly id: bigint;
  slots: number | Set<number>;
}

export class Attachments {
  readonly #groups = new Map<bigint, Group>();
  readonly #groupOf = new Map<number, Group>();

  /** Attaches a key to a lease and detaches it from its previous one. With 0n the key is only detached. */
  attach(slot: number, id: bigint): void {
    if (id === 0n && this.#groupOf.size === 0) return;
    const previous = this.#groupOf.get(slot);
    if (previous !== undefined) {
      if (previous.id === id) return;
      this.#removeFromGroup(previous, slot);
    }
    if (id !== 0n) this.#addToGroup(slot, id);
  }

  /** Returns a new array with the slots of a lease's keys, in no particular order. */
  slotsOf(id: bigint): number[] {
    const slots = this.#groups.get(id)?.slots;
    if (slots === undefined) return [];
    return typeof slots === 'number' ? [slots] : [...slots];
  }

  /** The slot and lease of every attached key. The iterable is live: it shows later changes. */
  get attached(): Iterable<readonly [slot: number, lease: { readonly id: bigint }]> {
    return this.#groupOf;
  }

  /** Asserts the invariants, for tests. */
  check(): void {
    let count = 0;
    for (const [id, group] of this.#groups) {
      const slots = this.slotsOf(id);
      assert(group.id === id && id !== 0n && slots.length > 0, 'group must have its lease id and at least one key', {
        id,
      });
      for (const slot of slots) assert(this.#groupOf.get(slot) === group, 'slot must map to its group', { id, slot });
      count += slots.length;
    }
    assert(count === this.#groupOf.size, 'attached key must be in a group', { count, size: this.#groupOf.size });
  }

  #addToGroup(slot: number, id: bigint): void {
    let group = this.#groups.get(id);
    if (group === undefined) {
      group = { id, slots: slot };
      this.#groups.set(id, group);
    } else if (typeof group.slots === 'number') {
      group.slots = new Set([group.slots, slot]);
    } else {
      group.slots.add(slot);
    }
    this.#groupOf.set(slot, group);
  }

  #removeFromGroup(group: Group, slot: number): void {
    this.#groupOf.delete(slot);
    const { slots } = group;
    if (typeof slots === 'number' || (slots.delete(slot) && slots.size === 0)) this.#groups.delete(group.id);
  }
}
