/** A real or a simulated cluster, as its controls (controls.ts) and their parts see it. */
import type { EtcdClient } from '../../client/client.js';
import type { Clock } from '../../runtime/clock.js';
import type { ClockOffset } from '../../transport/clock-offset.js';
import type { StatusCells } from '../../transport/control.js';
import type { DiskFaultCells } from '../../transport/disk-faults.js';
import type { Faults } from '../../transport/faults.js';
import type { HostAuth } from '../auth/host-auth.js';
import type { Interceptor } from '../intercept/interceptor.js';
import type { MemberPort } from '../member/port.js';
import type { TestMember, TestProxy } from './test-cluster.js';

/** The host's side of a real or a simulated member. */
export interface HostedMember extends TestMember {
  /** The member was removed from the cluster, or is being removed. */
  readonly removed: boolean;
  /** The member's Raft term, as it last published it. */
  readonly term: number;
  /** The member's Raft role, or why it has none. */
  readonly role: string | undefined;
  readonly handle: {
    readonly position: number;
    readonly port: MemberPort;
    readonly cells: StatusCells;
    readonly diskFaults: DiskFaultCells;
  };
  /** Resolves when the member's gRPC clients have received its responses, and their requests are in its ring. */
  roundTrip(): Promise<void>;
}

/** The links between the members, which are named by their positions. */
export interface Network {
  /** Cuts exactly the links between members of different groups. Members in no group form one together. */
  partition(groups: readonly (readonly number[])[]): void;
  /** Replaces the faults of the link from one member to another. */
  setFaults(from: number, to: number, faults: Partial<Faults>): void;
  /** Returns the faults of the two links between two members. */
  faultsBetween(position: number, other: number): Faults[];
  /** Clears partitions and all other faults. */
  heal(): void;
}

export interface HostedCluster<Member> {
  readonly clock: Clock;
  readonly clockOffset: ClockOffset;
  readonly network: Network;
  readonly membership: { readonly members: readonly Member[]; readonly voterIds: readonly string[] };
  readonly electionTimeoutMs: number;
  readonly tokens: HostAuth['tokens'];
  readonly interceptor: Interceptor;
  /** Records what the user did to the cluster, for the report of a failed test. */
  readonly record: (event: string) => void;
  readonly listProxies: () => readonly TestProxy[];
  readonly isClosed: () => boolean;
  /** Ends the faults that only this kind of cluster has. */
  readonly onHeal?: () => void;
  /** Returns a client that is pinned to one member, bypasses rules and retries reads. */
  readonly memberClient: (port: MemberPort) => EtcdClient;
  /** Receives the promises that a user waits for, and returns one that settles like them. */
  readonly awaited: <Value>(work: Promise<Value>) => Promise<Value>;
}
