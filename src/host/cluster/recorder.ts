/**
 * Keeps the files with a cluster's addresses up to date: its record (data/running-record.ts), which is removed when the
 * cluster closes, and the free ports of its members and its lab, which stay for the next start.
 */

import { rmSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { threadId } from 'node:worker_threads';
import type { Logger } from 'pino';
import type { PortReservation } from '../../runtime/port-reservation.js';
import { parseClientUrl, urlOf } from '../config/listen-address.js';
import type { PeerTlsOptions } from '../config/peer-tls-options.js';
import { listRestrictions } from '../config/restrictions.js';
import type { DataDirectory } from '../data/directory.js';
import { describeFileError, type FileContent, toRealPath, writePrivateFile } from '../data/files.js';
import { identifyThisProcess } from '../data/process-identity.js';
import {
  RECORD_FILE,
  type RecordedKubernetes,
  type RecordedMember,
  type RunningRecord,
} from '../data/running-record.js';
import { MEMBER_PORTS_FILE, type SavedFile } from '../data/saved-files.js';
import { reserveAnyPort } from '../endpoint/ports.js';
import { listFreePorts } from './member-addresses.js';
import type { MembershipManager } from './membership.js';
import type { Resources } from './resources.js';
import type { MemberSupervisor } from './supervisor.js';

export class Recorder {
  readonly #directory: DataDirectory;
  readonly #membership: MembershipManager;
  /** The parts of the record that never change. */
  readonly #fixed: Pick<RunningRecord, 'startedBy' | 'tls' | 'restrictions'>;
  readonly #logger: Logger;
  #state: 'new' | 'open' | 'closed' = 'new';
  #reservation: PortReservation | undefined;
  #labUrl: string | undefined;
  #kubernetes: RecordedKubernetes | undefined;
  #isServing = false;

  constructor(resources: Resources, membership: MembershipManager, peerTls: PeerTlsOptions | undefined) {
    const { options, startedBy, directory, tls, logger } = resources;
    this.#directory = directory;
    this.#membership = membership;
    this.#fixed = { startedBy, tls: tls?.clientFiles, restrictions: listRestrictions(options, peerTls) };
    this.#logger = logger;
  }

  /** Writes the record with the addresses, and from now on follows {@link update}. */
  async open(labUrl?: string): Promise<void> {
    this.#labUrl = labUrl;
    this.#isServing = true;
    await this.identifyProcess();
  }

  /** Writes the record, which has no addresses before {@link open}. `kvorum stop` then finds a cluster that starts. */
  async identifyProcess(): Promise<void> {
    if (this.#state === 'new') {
      this.#state = 'open';
      this.#reservation = await reserveAnyPort();
      if (this.#state !== 'open') this.#reservation?.release();
    }
    this.#rewrite();
  }

  /** Rewrites the record after a member was added or removed, or its endpoint has opened or closed. */
  update(): void {
    if (this.#isServing) this.#rewrite();
  }

  /** Adds the Kubernetes that runs on the cluster to the record. */
  addKubernetes(kubernetes: RecordedKubernetes): void {
    this.#kubernetes = kubernetes;
    this.update();
  }

  /** Saves ports for the next start, which a temporary directory does not have. A failure only causes a warning. */
  savePorts(file: SavedFile, content: FileContent): void {
    try {
      if (!this.#directory.isEphemeral) this.#directory.saved.write(file, content);
    } catch (error) {
      const cause = `cannot write ${join(this.#directory.path, file)}: ${describeFileError(error)}`;
      this.#logger.warn(`${cause}; a restart changes the free ports`);
    }
  }

  /** Removes the record. Call this before the endpoints close. */
  close(): void {
    if (this.#state === 'open') {
      if (this.#directory.findLoss() === undefined) this.#remove();
      this.#reservation?.release();
    }
    this.#state = 'closed';
  }

  get #members(): MemberSupervisor[] {
    return this.#membership.members.filter(({ removed }) => !removed);
  }

  #rewrite(): void {
    if (this.#state !== 'open' || this.#directory.findLoss() !== undefined) return;
    if (this.#isServing) this.savePorts(MEMBER_PORTS_FILE, listFreePorts(this.#members, this.#directory.saved));
    try {
      this.#write();
    } catch (error) {
      const cause = `cannot write ${join(this.#directory.path, RECORD_FILE)}: ${describeFileError(error)}`;
      if (this.#isServing) this.#logger.warn(`${cause}; commands need --endpoints to reach this cluster`);
    }
  }

  #write(): void {
    const path = join(this.#directory.path, RECORD_FILE);
    try {
      writePrivateFile(path, this.#describe());
    } catch {
      // An outdated record could name a port that the cluster no longer has. On a full disk, this also frees space.
      this.#remove();
      writePrivateFile(path, this.#describe());
    }
  }

  #describe(): RunningRecord {
    return {
      ...identifyThisProcess(),
      threadId,
      dataDir: toRealPath(this.#directory.path),
      reservedPort: this.#reservation?.port,
      clusterId: this.#membership.description.clusterId,
      members: this.#isServing ? this.#members.map(describeMember) : [],
      labUrl: this.#labUrl,
      kubernetes: this.#kubernetes,
      ...this.#fixed,
    };
  }

  #remove(): void {
    try {
      rmSync(join(this.#directory.path, RECORD_FILE), { force: true });
    } catch {
      // Readers reject the record once its port is no longer reserved.
    }
  }
}

function describeMember(member: MemberSupervisor): RecordedMember {
  const { name, id, listenUrls, endpoint, metricsUrl, isListening, crashLoopCause } = member;
  return {
    name,
    id,
    clientUrls: listenUrls.map(toLocalUrl),
    metricsUrl: toLocalUrl(metricsUrl ?? endpoint),
    isListening,
    failure: crashLoopCause,
  };
}

/** Replaces a wildcard address with the loopback address, and makes the path of a unix socket absolute. */
function toLocalUrl(url: string): string {
  const [, scheme, path] = /^(unixs?):\/\/(.*)$/s.exec(url) ?? [];
  if (path !== undefined) return `${scheme}://${resolve(path)}`;
  const address = parseClientUrl(url);
  return ['0.0.0.0', '::'].includes(address.host) ? urlOf({ ...address, host: '127.0.0.1' }) : url;
}
