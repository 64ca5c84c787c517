/**
 * Rebuilds a member of a running cluster from the others. The member keeps its id, so the membership does not change.
 *
 *     stop the member ──> commit a no-op entry ──> another member copies its state ──> replace the directory ──> start
 *
 * Raft forbids a member to forget what it has acknowledged and how it has voted. The copy forgets neither:
 *   - The no-op entry is created after the member has stopped, and the copy has applied it. So the copy has every entry
 *     for which a leader can still count the member's acknowledgement.
 *   - The copy starts in the highest term of any member in this process, and has voted for itself in that term. So it
 *     does not vote twice, and follows no leader older than a candidate that can still count its earlier vote.
 */

import type { Logger } from 'pino';
import { StartError } from '../../base/start-error.js';
import { ClosedError } from '../../client/client.js';
import type { Timer } from '../../runtime/clock.js';
import { realClock } from '../../runtime/real-clock.js';
import type { DataDirectory } from '../data/directory.js';
import { clearStaging, installStaging } from '../data/member-directory.js';
import { ReplaceRequest, type ReplaceResult } from '../data/replace-request.js';
import type { DamageReport } from './damage-report.js';
import type { HostRequests } from './host-requests.js';
import type { MembershipManager } from './membership.js';
import type { Resources } from './resources.js';
import type { MemberSupervisor } from './supervisor.js';

/**
 * How often the data directory is checked for requests. File events are not reliable on mounted volumes. A check costs
 * as much as an idle member's tick.
 */
const POLL_MS = 2_000;

export class Replacer {
  readonly #directory: DataDirectory;
  readonly #logger: Logger;
  readonly #membership: MembershipManager;
  readonly #requests: HostRequests<MemberSupervisor>;
  readonly #damage: DamageReport;
  #poll: Timer | undefined;
  #isClosed = false;

  constructor(
    { directory, logger }: Resources,
    membership: MembershipManager,
    requests: HostRequests<MemberSupervisor>,
    damage: DamageReport,
  ) {
    this.#directory = directory;
    this.#logger = logger;
    this.#membership = membership;
    this.#requests = requests;
    this.#damage = damage;
  }

  /** Rebuilds and starts `member`. Returns the path of its previous files. Rejects with StartError or ClosedError. */
  replace(member: MemberSupervisor): Promise<string | undefined> {
    return this.#requests.enqueue(async () => {
      this.#check(member);
      return await member.restartAfter(() => this.#rebuild(member));
    });
  }

  /** Serves requests in the data directory until `close`. */
  watchRequests(): void {
    const poll = (): void => {
      for (const member of this.#membership.members) {
        const request = new ReplaceRequest(this.#directory.memberDirectory(member.storedName));
        if (request.isPending && this.#directory.findLoss() === undefined) void this.#serve(member, request);
      }
      this.#poll?.refresh();
    };
    this.#poll = realClock.setTimeout(poll, POLL_MS).unref();
  }

  close(): void {
    this.#isClosed = true;
    this.#poll?.close();
  }

  async #serve(member: MemberSupervisor, request: ReplaceRequest): Promise<void> {
    const logFailure = ({ message }: Error): void => {
      if (!this.#isClosed) this.#logger.error({ member: member.name }, message);
    };
    try {
      request.remove();
      const result = await this.replace(member).then(
        (previousFiles): ReplaceResult => ({ previousFiles }),
        (error: Error): ReplaceResult => {
          logFailure(error);
          return { code: error instanceof StartError ? error.code : 'KVORUM_CLUSTER_CLOSED', message: error.message };
        },
      );
      this.#directory.checkOwned();
      request.respond(result);
    } catch (error) {
      logFailure(error as Error);
    }
  }

  #check(member: MemberSupervisor): void {
    const { name } = member;
    if (this.#isClosed) throw new ClosedError();
    if (member.removed) throw new StartError('KVORUM_MEMBER_REMOVED', `member ${name} was removed from the cluster`);
    this.#damage.checkReplaceable(name);
    if (this.#damage.isQuorumLost) throw this.#damage.noQuorumError();
    if (this.#requests.topology.hasQuorumWithout(member)) return;
    const roles = this.#membership.members.map(other => `${other.name} ${other.role}`).join(', ');
    throw new StartError(
      'KVORUM_NO_LEADER',
      `cannot replace member ${name}: the other members have no quorum without it (${roles}); ` +
        'first heal their network and disk faults, and start, resume or replace any that do not run',
    );
  }

  async #rebuild(member: MemberSupervisor): Promise<string | undefined> {
    const path = this.#directory.memberDirectory(member.storedName);
    try {
      const source = await this.#requests.withLeader(leader => this.#copy(leader, member, path));
      this.#directory.checkOwned();
      const previousFiles = installStaging(path, this.#directory.isDurable);
      this.#logger.warn(
        { member: member.name, from: source.name, 'previous-files': previousFiles },
        'rebuilt the member',
      );
      return previousFiles;
    } catch (cause) {
      if (cause instanceof StartError || cause instanceof ClosedError) throw cause;
      const message = `cannot replace member ${member.name}: ${(cause as Error).message}`;
      throw new StartError('KVORUM_FILE_ACCESS', message, { cause });
    }
  }

  /** Creates the member's new files. Returns the member that has copied them. */
  async #copy(leader: MemberSupervisor, member: MemberSupervisor, path: string): Promise<MemberSupervisor> {
    // No checkpoint has the number 0, so this entry changes nothing.
    await this.#requests.send(leader, { release: 0 });
    const term = Math.max(...this.#membership.members.map(other => other.term));
    this.#directory.checkOwned();
    const members = [{ id: BigInt(`0x${member.id}`), directory: clearStaging(path) }];
    const source = this.#requests.topology.copySource(leader);
    const { rejection } = await this.#requests.send(source, { fork: { members, rebuilt_term: BigInt(term) } }, {});
    if (rejection === '') return source;
    this.#directory.checkOwned();
    clearStaging(path);
    throw new Error(rejection);
  }
}
