/**
 * Faults of the network between the members of a cluster, named by member.
 *
 *     partition([a])            a | all the others
 *     partition([a], [b, c])    a | b c | all the others
 *     disturb(a, b, faults)     messages from a to b, not those from b to a
 *     heal                      ends all faults
 *
 * A partition cuts Raft messages and forwarded requests. Clients still reach every member.
 */
import type { Faults } from '../../transport/faults.js';
import type { OptionTypes } from '../option-types.js';
import { invalidOption } from '../start-error.js';
import { checkOptionsArgument, findMember, invalidArgument } from './arguments.js';
import type { Mesh } from './mesh.js';
import type { MemberRef, Supervised } from './supervised.js';

export type { Faults } from '../../transport/faults.js';

const FAULT_TYPES: OptionTypes<Faults> = {
  cut: 'boolean',
  dropPermille: 'number',
  delayMsMin: 'number',
  delayMsMax: 'number',
  duplicatePermille: 'number',
  reorderPermille: 'number',
};

/** A delay is stored in 32 bits. */
const DELAY_MS_MAX = 2 ** 31 - 2;

export class Partitions {
  readonly #mesh: Mesh;
  readonly #members: readonly Supervised[];

  constructor(mesh: Mesh, members: readonly Supervised[]) {
    this.#mesh = mesh;
    this.#members = members;
  }

  /** Throws StartError if a member is in two groups or not of this cluster. */
  partition(groups: readonly (MemberRef | readonly MemberRef[])[]): void {
    const positions = groups.map(group => [group].flat().map(member => this.#positionOf(member)));
    const all = positions.flat();
    if (new Set(all).size < all.length) throw invalidArgument('a member can only be in one group of a partition');
    this.#mesh.partition(positions);
  }

  /** Throws StartError. */
  disturb(from: MemberRef, to: MemberRef, faults: Partial<Faults>): void {
    const [sender, receiver] = [this.#positionOf(from), this.#positionOf(to)];
    if (sender === receiver) throw invalidArgument('a member has no link to itself; name two members');
    checkOptionsArgument("disturb('m1', 'm2', { dropPermille: 100 })", faults ?? null, FAULT_TYPES);
    const { cut = false, dropPermille = 0, duplicatePermille = 0, reorderPermille = 0 } = faults;
    const rates = { dropPermille, duplicatePermille, reorderPermille };
    for (const [name, value] of Object.entries(rates)) {
      if (Number.isInteger(value) && value >= 0 && value <= 1_000) continue;
      throw invalidOption(`${name} must be an integer from 0 to 1000, not ${value}`);
    }
    const { delayMsMin = 0, delayMsMax = delayMsMin } = faults;
    const areIntegers = Number.isInteger(delayMsMin) && Number.isInteger(delayMsMax);
    if (!areIntegers || delayMsMin < 0 || delayMsMin > delayMsMax || delayMsMax > DELAY_MS_MAX) {
      throw invalidOption(
        `delayMsMin and delayMsMax must be ascending integers from 0 to ${DELAY_MS_MAX}, not ${delayMsMin} and ${delayMsMax}`,
      );
    }
    this.#mesh.disturb(sender, receiver, { ...rates, cut, delayMsMin, delayMsMax });
  }

  heal(): void {
    this.#mesh.heal();
  }

  #positionOf(member: MemberRef): number {
    return findMember(this.#members, member).handle.position;
  }
}
