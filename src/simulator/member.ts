/** The simulator's state of one member. Its disk and position outlive restarts of the member itself. */

import { sep } from 'node:path';
import { Prng } from '../base/prng.js';
import { MemberPort, type PortEvents } from '../host/member/port.js';
import type { Member } from '../member/server/member.js';
import type { Ticker } from '../member/server/ticker.js';
import type { Clock } from '../runtime/clock.js';
import { type MemberIdentity, StatusCells } from '../transport/control.js';
import { createDoorbell, type DoorbellBuffer } from '../transport/doorbell.js';
import { type LinkBuffers, unreadBytes } from '../transport/layout.js';
import { MetricCells } from '../transport/metric-cells.js';
import { RejectedWrites } from '../transport/rejected-writes.js';
import type { BlockingTurn, Drive } from './blocking-syncs.js';
import { SimulatedDisk } from './disk/disk.js';

export class SimulatedMember {
  readonly position: number;
  readonly identity: MemberIdentity;
  readonly directory: string;
  readonly disk: SimulatedDisk;
  readonly rejections = new RejectedWrites();
  readonly bell: DoorbellBuffer = createDoorbell();
  readonly bellCell = new Int32Array(this.bell.memory);
  readonly port: MemberPort;
  readonly cells = new StatusCells();
  metrics = new MetricCells();
  /** The running member, or undefined while it is down. */
  running: Member | undefined;
  /** Decides which turns of the running member are ticks. */
  ticker: Ticker | undefined;
  /** Whether the member has a leader and has published its attributes. */
  isReady = false;
  /** Whether the member was asked to stop gracefully since its start. */
  isStopping = false;
  /** Whether the member has ever started successfully. From then on, an empty disk means data loss. */
  wasBootstrapped = false;
  /** Whether the member was removed from the cluster. It never starts again. */
  isRemoved = false;
  /** Whether its disk lost synced data. Once such a member is down, it stays down. */
  isRetired = false;
  /** Whether the member was added to a running cluster, and therefore starts without data. */
  readonly joins: boolean;
  incarnation = 0;
  /** How often it started with a log that may lack acknowledged entries. */
  uncertainStarts = 0;
  /** The last term that the member has led since its start; 0 for none. */
  ledTerm = 0;
  wakeMs = 0;
  /** The time until which the member is busy or paused. */
  busyMs = 0;
  /** The end of the latest pause. */
  pausedUntilMs = 0;
  /** Maximum duration of one disk call. */
  diskCallMs = 1;
  /** The drive whose fsyncs block the member's turns. Without one, a turn's disk calls only delay the next turn. */
  drive: Drive | undefined;
  /** The last turn that ran with a drive. */
  blockingTurn: BlockingTurn | undefined;
  /** The ring to the host, since the first start. */
  toHost: LinkBuffers | undefined;

  constructor(
    position: number,
    identity: MemberIdentity,
    joins: boolean,
    seed: number,
    events: PortEvents,
    clock: Clock,
  ) {
    this.position = position;
    this.identity = identity;
    this.joins = joins;
    this.directory = sep + identity.name;
    this.disk = new SimulatedDisk(new Prng(seed));
    this.port = new MemberPort(events, this.directory, 1_572_864, clock);
  }

  get isUp(): boolean {
    return this.running !== undefined;
  }

  get paused(): boolean {
    return this.isUp && this.pausedUntilMs > this.port.clock.nowMs();
  }

  /** Whether the ring to the host has messages that the host has not read yet. */
  get hasResponses(): boolean {
    return this.isUp && unreadBytes(this.toHost!) > 0;
  }

  /** The time until which the member is blocked by its drive; 0 without one. */
  get syncingUntilMs(): number {
    return this.blockingTurn?.untilMs ?? 0;
  }
}
