/** Reports that the leader lacks entries which this member has committed (raft/committed-conflict.ts). */
import { FailureError } from '../../transport/failure.js';
import type { CommittedConflict } from '../raft/types.js';
import type { Services } from './services.js';

export class ConflictReporter {
  readonly #services: Services;
  #reported: CommittedConflict | undefined;

  constructor(services: Services) {
    this.#services = services;
  }

  /** Throws FailureError for a conflict. One with a remote leader is only logged: no peer may end the process. */
  check(): void {
    const { open, peers, host } = this.#services;
    const conflict = open.raft.committedConflict;
    if (conflict === undefined || conflict === this.#reported) return;
    this.#reported = conflict;
    const cause =
      `the log in ${open.boot.directory} has committed entries that the leader lacks, ` +
      'because the other members have started from older copies of their files';
    if (!peers.isRemote(conflict.leader)) throw new FailureError({ kind: 'damaged', message: cause });
    const remedy = 'stop all processes and run kvorum member recover with the members to keep and every --data-dir';
    host.log('error', `${cause}; this member follows no leader; ${remedy}`, { term: conflict.term });
  }
}
