/** Describes members that are down because their files are damaged, with the command that recovers them. */
import { resolve } from 'node:path';
import type { DataDirectory } from '../data/directory.js';
import { shellQuote } from '../data/files.js';
import { dataDirOf } from '../data/member-directory.js';
import { RESTORE_REMEDY, recoverCommand } from '../data/stopped-cluster.js';
import { StartError } from '../start-error.js';
import type { MembershipManager } from './membership.js';
import type { MemberSupervisor } from './supervisor.js';

export class DamageReport {
  readonly #membership: MembershipManager;
  readonly #directory: DataDirectory;

  constructor(membership: MembershipManager, directory: DataDirectory) {
    this.#membership = membership;
    this.#directory = directory;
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

  /** Returns the error for a damaged member: one line with its name, the file and the remedy. */
  errorFor(member: MemberSupervisor): StartError {
    if (this.isQuorumLost) return this.noQuorumError();
    const command = `kvorum member replace ${shellQuote(member.name)} --data-dir ${shellQuote(this.#dataDirOf(member))}`;
    return new StartError(
      'KVORUM_MEMBER_DAMAGED',
      `member ${member.name} is damaged and stays down: ${member.damage}; to rebuild it from the others, run: ${command}`,
    );
  }

  /** Returns the error for a cluster that has no quorum because of its damaged members. */
  noQuorumError(): StartError {
    const { members } = this.#membership;
    const damaged = members.filter(({ damage }) => damage !== undefined);
    const causes = damaged.map(({ name, damage }) => `member ${name} is damaged: ${damage}`).join('; ');
    const stuck = this.isQuorumLost ? '' : '; the others elect no leader, because one may have lost its last entries';
    // A member whose process has not joined may have the most recent data, so the command must find that out itself.
    const isKnown = members.every(({ handle }) => handle.starts > 0);
    const retained = isKnown ? members.filter(member => !damaged.includes(member)).map(({ name }) => name) : [];
    const started = members.filter(({ handle }) => handle.starts > 0);
    const command = recoverCommand(retained, [...new Set(started.map(member => this.#dataDirOf(member)))]);
    const remedy =
      damaged.length === members.length
        ? RESTORE_REMEDY
        : `put the files back, or to keep only the data of the other members, stop kvorum and run: ${command}`;
    return new StartError('KVORUM_DATA_DIR_CORRUPT', `the cluster has no quorum: ${causes}${stuck}; ${remedy}`);
  }

  #dataDirOf({ name }: MemberSupervisor): string {
    // An absolute path, because the command may be run in another directory.
    return resolve(dataDirOf(this.#directory.memberDirectory(name)));
  }
}
