/** Describes members that are down because their files are damaged or they keep dying, with the command to run. */
import { resolve } from 'node:path';
import { assert } from '../../base/assert.js';
import { StartError } from '../../base/start-error.js';
import { hasRemoteMembers } from '../data/description.js';
import type { DataDirectory } from '../data/directory.js';
import { shellQuote } from '../data/files.js';
import {
  ACCESS_REMEDY,
  describeDamage,
  findAccessError,
  recoverCommand,
  remoteDamageRemedy,
  rescueRemedy,
  saveRemedy,
} from '../data/remedies.js';
import { remoteReplacementError } from '../data/stopped-cluster.js';
import type { MembershipManager } from './membership.js';
import type { MemberSupervisor } from './supervisor.js';

export class DamageReport {
  readonly #membership: MembershipManager;
  /** An absolute path, because a suggested command may be run in another directory. */
  readonly #dataDir: string;

  constructor(membership: MembershipManager, directory: DataDirectory) {
    this.#membership = membership;
    this.#dataDir = resolve(directory.path);
  }

  /** Whether so many voters are damaged that the others cannot form a quorum. */
  get isQuorumLost(): boolean {
    const { members, voterIds, description } = this.#membership;
    // Until a member has sent its member table, an added member that is damaged is assumed to be a learner.
    const mayVote = ({ id, damage }: MemberSupervisor) =>
      voterIds.length > 0
        ? voterIds.includes(id)
        : damage === undefined || description.members.some(initial => initial.id === id);
    const voters = members.filter(mayVote);
    return (
      2 * voters.filter(({ damage }) => damage !== undefined).length >= Math.max(1, voters.length, voterIds.length)
    );
  }

  /** Throws StartError if the members run in several processes, where none can copy its files to another. */
  checkReplaceable(member: string): void {
    const { description } = this.#membership;
    if (hasRemoteMembers(description)) throw remoteReplacementError(description, member);
  }

  /** Returns the error for a damaged member: one line with its name, the file and the remedy. */
  errorFor(member: MemberSupervisor): StartError {
    if (member.crashLoopCause !== undefined) {
      return new StartError('KVORUM_MEMBER_DAMAGED', `${describeCause(member)}; ${member.crashLoopCause.remedy}`);
    }
    if (member.failure?.kind === 'inaccessible') {
      return new StartError('KVORUM_MEMBER_DAMAGED', `${describeCause(member)}; it stays down; ${ACCESS_REMEDY}`);
    }
    if (hasRemoteMembers(this.#membership.description)) {
      const message = `${describeCause(member)}; ${remoteDamageRemedy(member.id, this.#dataDir)}`;
      return new StartError('KVORUM_MEMBER_DAMAGED', message);
    }
    if (this.isQuorumLost) return this.noQuorumError();
    const command = this.#replaceCommand(member);
    return new StartError(
      'KVORUM_MEMBER_DAMAGED',
      `member ${member.name} is damaged and stays down: ${member.damage}; to rebuild it from the others, run: ${command}`,
    );
  }

  /** Returns the remedy for a member that keeps dying. The others may be about to die of the same entry. */
  crashLoopRemedy(member: MemberSupervisor): string {
    const save = saveRemedy([this.#dataDir]);
    if (this.isQuorumLost || hasRemoteMembers(this.#membership.description)) return save;
    return `if the other members stay up, run: ${this.#replaceCommand(member)}; otherwise, ${save}`;
  }

  /** Describes the members that have died during a start that has timed out; undefined if none has. */
  describeDeaths(): string | undefined {
    const deaths = this.#membership.members.flatMap(({ name, lastDeath }) =>
      lastDeath === undefined ? [] : `member ${name} has died: ${lastDeath}`,
    );
    return deaths.length === 0 ? undefined : [...deaths, saveRemedy([this.#dataDir])].join('; ');
  }

  /** Returns the error for a cluster that has no quorum because of its damaged members. */
  noQuorumError(): StartError {
    const { members } = this.#membership;
    const damaged = members.filter(({ damage }) => damage !== undefined);
    const reported = members.flatMap(({ name, failure }) => (failure === undefined ? [] : { name, damage: failure }));
    const accessError = findAccessError('the cluster has no quorum', reported);
    if (accessError !== undefined) return accessError;
    const causes = damaged.map(describeCause).join('; ');
    if (damaged.some(({ crashLoopCause }) => crashLoopCause !== undefined)) {
      const message = `the cluster has no quorum: ${causes}; ${saveRemedy([this.#dataDir])}`;
      return new StartError('KVORUM_DATA_DIR_CORRUPT', message);
    }
    const stuck = this.isQuorumLost ? '' : '; the others elect no leader, because one may have lost its last entries';
    // A member that was never started may have the most recent data, so the command must find that out itself.
    const isKnown = members.every(({ handle }) => handle.starts > 0);
    const retained = members.flatMap(member => (isKnown && !damaged.includes(member) ? member.storedName : []));
    const command = recoverCommand(retained, [this.#dataDir]);
    const recover = `to keep only the data of the other members, stop kvorum and run: ${command}`;
    const remedy =
      damaged.length === members.length
        ? rescueRemedy(
            [this.#dataDir],
            members.map(({ storedName }) => storedName),
          )
        : `put the files back; ${saveRemedy([this.#dataDir])}; ${recover}`;
    return new StartError('KVORUM_DATA_DIR_CORRUPT', `the cluster has no quorum: ${causes}${stuck}; ${remedy}`);
  }

  #replaceCommand({ storedName }: MemberSupervisor): string {
    return `kvorum member replace ${shellQuote(storedName)} --data-dir ${shellQuote(this.#dataDir)}`;
  }
}

function describeCause({ name, failure, crashLoopCause }: MemberSupervisor): string {
  assert(failure !== undefined, 'only a member that stays down has a cause');
  return crashLoopCause === undefined
    ? describeDamage({ name, damage: failure })
    : `member ${name} keeps dying and stays down: ${failure.message}`;
}
