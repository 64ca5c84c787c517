/**
 * The extension of a cluster whose host runs one member, while the others run in other processes. `kvorum-etcd` passes
 * one (src/host/peers/). The library does not, and so never opens a peer port.
 */
import type { Logger } from 'pino';
import type { DoorbellBuffer } from '../../transport/doorbell.js';
import type { PeerTlsOptions } from '../config/peer-tls-options.js';
import type { DataDirectory } from '../data/directory.js';
import type { NewCluster } from '../data/restore.js';
import type { Endpoint } from '../endpoint/endpoint.js';
import type { ResolvedOptions } from '../resolve-options.js';
import type { BootstrapResult } from './bootstrap.js';
import type { DamageReport } from './damage-report.js';
import type { MembershipManager, MemberTable } from './membership.js';
import type { Mesh } from './mesh.js';
import type { MemberSupervisor } from './supervisor.js';

/** The parts of the cluster that connect its member to the remote ones. */
export interface LocalMember {
  readonly member: MemberSupervisor;
  readonly membership: MembershipManager;
  readonly damage: DamageReport;
  readonly mesh: Mesh;
  readonly hostDoorbell: DoorbellBuffer;
}

export interface RemoteMembers {
  /** The cluster that the options would create. */
  readonly initial: NewCluster;
  readonly tls: PeerTlsOptions;
  /** Resolves when the local member is ready. Like etcd, it waits for a majority without a limit. */
  readonly ready: Promise<void>;
  /** Finds the local member's identity, and writes the description of a new directory. Rejects with StartError. */
  bootstrap(
    directory: DataDirectory,
    resolved: ResolvedOptions,
    endpoint: Endpoint,
    logger: Logger,
  ): Promise<BootstrapResult>;
  /** Starts the local member and begins to connect to the others. Rejects with StartError. */
  start(local: LocalMember): Promise<void>;
  /** Called with each newer member table. */
  follow(table: MemberTable): void;
  /** Called when the local member's thread has exited. */
  memberGone(): void;
  /** Sends what the local member has written to its rings. Returns whether more is waiting. */
  drain(nowMs: number): boolean;
  /** Closes the peer port and all connections. */
  close(): Promise<void>;
}
