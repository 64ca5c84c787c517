/** A member as the simulator keeps it: its disk and its place stay, the member on them comes and goes. */
import { Prng } from '../base/prng.js';
import { type Clock, MemberPort, type PortEvents } from '../internal.js';
import type { Member } from '../member/server/member.js';
import { type MemberIdentity, StatusCells } from '../transport/control.js';
import { createDoorbell, type DoorbellBuffer } from '../transport/doorbell.js';
import { MetricCells } from '../transport/metric-cells.js';
import { SimulatedDisk } from './disk/disk.js';

export class SimulatedMember {
  readonly position: number;
  readonly identity: MemberIdentity;
  readonly directory: string;
  readonly disk: SimulatedDisk;
  readonly bell: DoorbellBuffer = createDoorbell();
  readonly bellCell = new Int32Array(this.bell.memory);
  readonly port: MemberPort;
  readonly cells = new StatusCells();
  metrics = new MetricCells();
  /** Undefined: it is down. */
  running: Member | undefined;
  /** It has a leader and has told the cluster of itself. */
  isReady = false;
  /** Whether it has ever been opened whole: an empty disk is a lost one from then on. */
  wasFounded = false;
  /** It was taken out of the cluster, and never starts again. */
  isRemoved = false;
  /** Its disk has lost what was safe: when it goes down, it stays down. */
  isRetired = false;
  /** One that was added to a running cluster starts with nothing. */
  readonly joins: boolean;
  incarnation = 0;
  /** How often it started with a log that may lack acknowledged entries. */
  uncertainStarts = 0;
  tickedMs = 0;
  wakeMs = 0;
  /** Until then it works, or stands still. */
  busyMs = 0;
  /** The end of the latest pause. */
  pausedUntilMs = 0;
  /** What a call of its disk takes, at most. */
  diskCallMs = 1;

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
    this.directory = `/${identity.name}`;
    this.disk = new SimulatedDisk(new Prng(seed));
    this.port = new MemberPort(events, this.directory, 1_572_864, clock);
  }

  get isUp(): boolean {
    return this.running !== undefined;
  }
}
