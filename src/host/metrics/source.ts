/**
 * The inputs of a scrape. All are on the main thread or in shared memory, so no member can delay a scrape.
 */
import type { StatusCells } from '../../transport/control.js';
import type { LinkBuffers } from '../../transport/layout.js';
import type { MetricCells } from '../../transport/metric-cells.js';
import type { GrpcCounts } from '../grpc/counts.js';
import type { HealthCounts } from './health-counts.js';

/** A ring between the member and `link`, which is the host or a peer's id. */
export interface RingView {
  readonly link: string;
  /** Whether the ring leads to the member or away from it. */
  readonly direction: 'in' | 'out';
  readonly buffers: LinkBuffers;
  /** Bytes queued because the ring is full, as far as the host knows. */
  readonly backlogBytes: number;
}

/** The parts of a member that metrics use. */
export interface MetricMember {
  readonly id: bigint;
  readonly name: string;
  readonly clusterId: bigint;
  readonly quotaBytes: number;
  /** Whether the member syncs its writes to disk. */
  readonly durable: boolean;
  readonly hasDataInMemory: boolean;
  /** etcd's feature gates that are enabled here. */
  readonly enabledGates: readonly string[];
  readonly metrics: MetricCells;
  readonly cells: StatusCells;
  readonly running: boolean;
  readonly paused: boolean;
  /** Whether the member's loop runs: it is not paused, blocked or still opening its files. */
  readonly responsive: boolean;
  /** Whether the member's disk is full, really or by an injected fault. */
  readonly diskFull: boolean;
  readonly starts: number;
  /** The bytes that the host has sent and received through its rings. */
  readonly ringBytes: { readonly toMember: number; readonly fromMember: number };
  /** The leader that the member knows; 0 for none. */
  leaderId(): bigint;
  rings(): RingView[];
  /** How long the thread's event loop was busy, in seconds; undefined without a thread. */
  busySeconds(): number | undefined;
}

/** The endpoint that is scraped. */
export interface MetricsSource {
  readonly member: () => MetricMember | undefined;
  readonly grpc: GrpcCounts;
  readonly health: HealthCounts;
  /** The number of open HTTP/2 connections, and of calls being served. */
  readonly load: () => { readonly connections: number; readonly calls: number };
}
