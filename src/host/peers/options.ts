/** The options of a process that runs one member, beyond those of its cluster. */
import type { PeerTlsOptions } from '../config/peer-tls-options.js';

/** A member in `--initial-cluster`. */
export interface NamedMember {
  readonly name: string;
  readonly peerUrls: readonly string[];
}

export interface PeerOptions {
  /** The name under which the member in this process is stored. */
  readonly name: string;
  /** The members of `--initial-cluster`, or those with which the data directory was created. */
  readonly initialCluster: readonly NamedMember[];
  readonly token: string;
  readonly listenUrls: readonly string[];
  /** Whether `listenUrls` are a default. A member without peers then leaves them to other programs until it has one. */
  readonly listensOnDemand: boolean;
  /** `--initial-cluster-state existing`. It only matters without data. */
  readonly joins: boolean;
  /** `--force-new-cluster`. It only matters with data. */
  readonly forcesNewCluster: boolean;
  readonly tls: PeerTlsOptions;
}
