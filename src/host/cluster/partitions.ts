/**
 * Faults of the network between the members of a cluster, named by member.
 *
 *     partition([a])            a | all the others
 *     partition([a], [b, c])    a | b c | all the others
 *     setLinkFaults(a, b, ...)  messages from a to b, not those from b to a
 *     heal                      clears all faults
 *
 * A partition cuts Raft messages and forwarded requests. Clients still reach every member.
 */

import { BOOLEAN, NUMBER } from '../../runtime/value-rules.js';
import { type FaultSyntax, resolveLinkFaults } from '../../transport/link-faults.js';
import { checkOptionsArgument, findMember, invalidArgument, nullableRules } from '../arguments.js';
import { invalidOption } from '../start-error.js';
import type { Mesh } from './mesh.js';
import type { MemberRef, MemberSupervisor } from './supervisor.js';

export class Partitions {
  readonly #mesh: Mesh;
  readonly #members: readonly MemberSupervisor[];

  constructor(mesh: Mesh, members: readonly MemberSupervisor[]) {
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

  /** Validates `options`, which are written in `syntax`, and applies them to one link. Throws StartError. */
  setLinkFaults(from: MemberRef, to: MemberRef, options: object, syntax: FaultSyntax): void {
    const [sender, receiver] = [this.#positionOf(from), this.#positionOf(to)];
    if (sender === receiver) throw invalidArgument('a member has no link to itself; name two members');
    const rules = Object.values(syntax.names).map(name => [name, name === 'cut' ? BOOLEAN : NUMBER]);
    checkOptionsArgument(
      "setLinkFaults('m1', 'm2', { dropRate: 0.1 })",
      options,
      nullableRules(Object.fromEntries(rules)),
    );
    const faults = resolveLinkFaults(options, syntax, (name, expected, value) =>
      invalidOption(`${name} must be ${expected}, not ${value}`),
    );
    this.#mesh.setFaults(sender, receiver, faults);
  }

  heal(): void {
    this.#mesh.heal();
  }

  #positionOf(member: MemberRef): number {
    return findMember(this.#members, member).handle.position;
  }
}
