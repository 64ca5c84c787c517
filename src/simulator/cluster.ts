/**
 * A deterministic cluster in one thread: real members, rings and host ports, on simulated disks.
 *
 * Each step runs the earliest event: a member's turn (its doorbell was rung or a deadline is due, and it is not busy),
 * the host's drain of the rings, or a timer. A turn takes virtual time: a base cost, plus a cost for each disk call.
 * The fsyncs of a member with a drive also delay the output of their own turn (blocking-syncs.ts).
 *
 * Each purpose has a separate random stream derived from the seed, so a change to one does not shift the others. Faults
 * are separate timers, never part of a turn or a drain.
 */
import { assert, fail } from '../base/assert.js';
import { KvorumError } from '../base/errors.js';
import { Prng } from '../base/prng.js';
import { MEMBER_DEFAULTS } from '../host/config/defaults.js';
import { serveRenewalQueries } from '../host/member/renewal-queries.js';
import type { MemberLimits } from '../member/open.js';
import { Member } from '../member/server/member.js';
import { Ticker } from '../member/server/ticker.js';
import { isOutOfSpace, StorageError } from '../member/store/storage-error.js';
import { isNoSpaceError } from '../runtime/file-errors.js';
import { ClockOffset } from '../transport/clock-offset.js';
import {
  Cell,
  type MemberBoot,
  type MemberIdentity,
  type MemberSettings,
  type PeerConnection,
  Role,
} from '../transport/control.js';
import { DiskFaultCells } from '../transport/disk-faults.js';
import { createDoorbell, Doorbell, RUNG } from '../transport/doorbell.js';
import { type Faults, LinkFaultCells } from '../transport/faults.js';
import { CELL_HEAD, CELL_TAIL, createLink, type LinkBuffers } from '../transport/layout.js';
import { MetricCells } from '../transport/metric-cells.js';
import { BlockingTurn, type Drive } from './blocking-syncs.js';
import { PowerCut, ProcessKill } from './disk/disk.js';
import { SimulatedMember } from './member.js';
import { VirtualTime } from './time.js';
import { Trace } from './trace.js';

/** A slow disk is healed after seconds, so a turn with many calls must not stay blocked for minutes. */
const TURN_DISK_MS_MAX = 30_000;

/** Limits whose small values make rare code paths common. */
export interface SimulatedLimits extends MemberLimits {
  /** The capacity of every ring; default 64 KiB. */
  readonly ringBytes?: number;
}

export interface ClusterOptions {
  readonly seed: number;
  /** Default 3. */
  readonly members?: number;
  /** The difference between the IDs of the initial members; default 1. */
  readonly memberIdStep?: number;
  /** Whether members treat each other as peers in other processes, whose messages they check. */
  readonly hasRemotePeers?: boolean;
  readonly settings?: Partial<MemberSettings>;
  readonly limits?: SimulatedLimits;
  /** Receives a human-readable line for each event. */
  readonly log?: ((nowMs: number, text: string) => void) | undefined;
}

/** A member violated an invariant, or could not continue with the contents of its disk. */
class MemberFailure extends KvorumError {
  override readonly name = 'MemberFailure';

  constructor(message: string, options: ErrorOptions) {
    super('KVORUM_ASSERTION_FAILED', message, options);
  }
}

export class SimulatedCluster {
  readonly members: SimulatedMember[] = [];
  readonly time: VirtualTime;
  readonly trace = new Trace();
  /** How far the host has advanced the clock of leases and tokens. */
  readonly clockOffset = new ClockOffset();
  readonly settings: MemberSettings;
  readonly #options: ClusterOptions;
  readonly #links = new Map<string, LinkBuffers>();
  readonly #tails: Int32Array[] = [];
  readonly #hostBell = createDoorbell();
  readonly #hostCell = new Int32Array(this.#hostBell.memory);
  readonly #seeds: Prng;
  readonly #durations: Prng;
  readonly #requestIds: Prng;
  #hostBusyMs = 0;
  turns = 0;
  /** Number of ticks after which a member was idle. */
  idleTicks = 0;
  /** Called when a member has opened its files, before its first turn. */
  onStart: (member: SimulatedMember) => void = () => {};
  /** Called when a member has crashed, because of a power cut or a kill during a disk call, or a disk error. */
  onEnd: (member: SimulatedMember, cause: Error) => void = () => {};
  /** Called after each turn that has not thrown. */
  onTurn: (member: SimulatedMember) => void = () => {};
  /** Called when a member has stopped gracefully. */
  onStop: (member: SimulatedMember) => void = () => {};
  /** Called after the host has drained the members' rings. */
  onDrained: () => void = () => {};

  constructor(options: ClusterOptions) {
    const { seed, settings } = options;
    this.#options = options;
    // A member times its requests on the real clock, which must not affect a run.
    this.settings = { ...MEMBER_DEFAULTS, warningApplyDurationMs: Number.POSITIVE_INFINITY, ...settings };
    this.#seeds = new Prng(seed);
    this.#durations = new Prng(seed + 1_000_003);
    this.#requestIds = new Prng(seed + 9_000_003);
    this.time = new VirtualTime(seed + 2_000_003);
    for (let at = 0; at < (options.members ?? 3); at += 1) {
      const name = `m${at + 1}`;
      const id = BigInt(0x1001 + at * (options.memberIdStep ?? 1));
      this.#createMember({ id, name, peerUrls: [`http://${name}:2380`], clientUrls: [] }, false);
    }
  }

  /** The members that have not been removed, whether running or not. */
  get present(): SimulatedMember[] {
    return this.members.filter(({ isRemoved }) => !isRemoved);
  }

  get up(): SimulatedMember[] {
    return this.members.filter(({ isUp }) => isUp);
  }

  /** The running leader with the highest term. */
  get leader(): SimulatedMember | undefined {
    const leaders = this.up.filter(({ cells }) => cells.get(Cell.role) === Role.leader);
    return leaders.sort((a, b) => b.cells.get(Cell.term) - a.cells.get(Cell.term))[0];
  }

  log(text: string): void {
    this.#options.log?.(this.time.nowMs, text);
  }

  /** Starts all members for the first time and makes one of them campaign. */
  bootstrap(): void {
    for (const member of this.members) this.start(member);
    const first = this.members[this.#seeds.nextBelow(this.members.length)]!;
    // Waits for its first turn, because a member with unapplied configuration changes does not campaign.
    this.time.after(60, () => {
      first.running?.campaign();
      this.ring(first);
    });
  }

  /** Starts a member from the contents of its disk. Returns whether it is running. */
  start(member: SimulatedMember): boolean {
    if (member.isUp || member.isRemoved || member.isRetired) return member.isUp;
    this.log(`${member.identity.name} starts`);
    const { nowMs } = this.time;
    member.incarnation += 1;
    member.metrics = new MetricCells();
    member.isReady = false;
    member.isStopping = false;
    const [fromHost, toHost] = [this.#createLink(), this.#createLink()];
    const initialMembers = this.members.filter(({ joins }) => !joins).map(({ identity }) => identity);
    const boot: MemberBoot = {
      position: member.position,
      clusterId: 0xc1n,
      identity: member.identity,
      directory: member.directory,
      initialMembers: member.joins ? [] : initialMembers,
      mayBootstrap: !member.wasBootstrapped,
      settings: this.settings,
      session: 1n,
      incarnation: member.incarnation,
      clockOffset: this.clockOffset.buffer,
      requestIdSeed: (BigInt(this.#requestIds.nextUint32()) << 32n) | BigInt(this.#requestIds.nextUint32()),
      seed: this.#seeds.nextUint32(),
      doorbell: member.bell,
      hostDoorbell: this.#hostBell,
      cells: member.cells.buffer,
      metrics: member.metrics.buffer,
      diskFaults: new DiskFaultCells().buffer,
      fromHost,
      toHost,
      peers: this.present.filter(other => other !== member).map(other => this.#connection(member, other)),
    };
    member.port.attach(fromHost, toHost, member.incarnation, new Doorbell(member.bell), member.metrics);
    member.toHost = toHost;
    member.busyMs = nowMs + 5 + this.#durations.nextBelow(50);
    member.pausedUntilMs = 0;
    member.ledTerm = 0;
    member.wakeMs = nowMs;
    try {
      member.running = new Member(boot, member.disk, this.#options.limits);
    } catch (error) {
      this.#handleCrash(member, error as Error);
      return false;
    }
    const sleep = (durationMs: number): void => {
      member.busyMs = Math.max(member.busyMs, this.time.nowMs) + durationMs;
    };
    member.disk.space.start({
      clock: { wallMs: this.time.clock.wallMs, sleep },
      electionTimeoutMs: this.settings.electionTimeoutMs,
      rejections: member.rejections,
      spare: member.disk.spare,
      keepsSpare: true,
    });
    member.ticker = new Ticker(member.running, new Doorbell(member.bell), boot, nowMs);
    member.wasBootstrapped = true;
    if (member.running.uncertain) member.uncertainStarts += 1;
    this.onStart(member);
    return true;
  }

  /** Cuts the power of a member's machine between two turns. */
  cutPower(member: SimulatedMember): void {
    if (!member.isUp) return;
    this.log(`${member.identity.name} loses power`);
    this.#takeDown(member, 'power');
  }

  /** Discards the messages of a member that the host has not read yet. The member must go down before its next turn. */
  dropResponses(member: SimulatedMember): void {
    if (!member.hasResponses) return;
    const cells = new Int32Array(member.toHost!.memory);
    cells[CELL_TAIL] = cells[CELL_HEAD]!;
  }

  /** Kills a member's process. All its writes survive, whether synced or not. */
  kill(member: SimulatedMember): void {
    if (!member.isUp) return;
    this.log(`${member.identity.name} is killed`);
    this.#takeDown(member, 'process');
  }

  /** Stops a member gracefully. A leader first transfers its leadership. */
  stop(member: SimulatedMember): void {
    this.log(`${member.identity.name} is asked to stop`);
    member.isStopping = true;
    member.running?.end('hand-over');
    this.ring(member);
  }

  /** Pauses a member for `forMs`. As in a real cluster, this ends the idle time of all members. */
  pause(member: SimulatedMember, forMs: number): void {
    this.requestTicks();
    this.hang(member, forMs);
  }

  /** Runs no turn of a member for `forMs`. No member is notified. */
  hang(member: SimulatedMember, forMs: number): void {
    this.log(`${member.identity.name} is paused for ${forMs} ms`);
    member.busyMs = Math.max(member.busyMs, this.time.nowMs + forMs);
    member.pausedUntilMs = member.busyMs;
  }

  /** Resumes a paused member. */
  resume(member: SimulatedMember): void {
    member.busyMs = Math.max(this.time.nowMs, member.syncingUntilMs);
    member.pausedUntilMs = 0;
  }

  /** Rings the doorbell of a member whose state was changed between two turns. */
  ring(member: SimulatedMember): void {
    member.bellCell[0] = RUNG;
  }

  /** Creates the rings of a member that was added to the cluster. `start()` starts it. */
  join(identity: MemberIdentity): SimulatedMember {
    const member = this.#createMember(identity, true);
    for (const other of this.up) other.running?.connect(this.#connection(other, member));
    return member;
  }

  /** Stops and disconnects a member that was removed from the cluster. */
  leave(member: SimulatedMember): void {
    member.isRemoved = true;
    if (member.isUp) this.#takeDown(member, 'process');
    for (const other of this.up) other.running?.disconnect(member.position);
  }

  /** Replaces the faults of every link with the result of `faultsOf`. An empty object heals the link. */
  setLinkFaults(faultsOf: (from: number, to: number) => Partial<Faults>): void {
    for (const [name, link] of this.#links) {
      const [from, to] = name.split('>').map(Number) as [number, number];
      new LinkFaultCells(link).set(faultsOf(from, to));
    }
    this.requestTicks();
  }

  /** Returns the faults of the link from one member to another. After a change, call `requestTicks`. */
  link(from: number, to: number): LinkFaultCells {
    return new LinkFaultCells(this.#links.get(`${from}>${to}`)!);
  }

  /** Runs until `done` returns true. Returns false if `untilMs` is reached first. */
  run(untilMs: number, done: () => boolean): boolean {
    while (!done()) if (!this.#step(untilMs)) return false;
    return true;
  }

  /** Wakes all members. Idle ones would notice a fault late. */
  requestTicks(): void {
    for (const { bell } of this.up) new Doorbell(bell).requestTicks();
  }

  #createMember(identity: MemberIdentity, joins: boolean): SimulatedMember {
    const position = this.members.length;
    const member: SimulatedMember = new SimulatedMember(
      position,
      identity,
      joins,
      this.#options.seed + 3_000_003 + position,
      {
        ready: () => {
          member.isReady = true;
        },
        log: payload => {
          this.trace.add(payload.length);
          if (this.#options.log !== undefined) this.log(`${identity.name}: ${Buffer.from(payload).toString()}`);
        },
        members: () => {},
      },
      this.time.clock,
    );
    serveRenewalQueries(member.port, () => this.members);
    member.port.onPeerRejected = (peer, reason) => fail('a member accepts the messages of its peers', { peer, reason });
    for (const other of this.members) {
      for (const [from, to] of [
        [position, other.position],
        [other.position, position],
      ]) {
        const link = this.#createLink();
        this.#links.set(`${from}>${to}`, link);
        this.#tails.push(new Int32Array(link.memory));
      }
    }
    this.members.push(member);
    return member;
  }

  #createLink(): LinkBuffers {
    return createLink(this.#options.limits?.ringBytes ?? 64 << 10);
  }

  #connection({ position: own }: SimulatedMember, { position, identity, bell }: SimulatedMember): PeerConnection {
    const fromPeer = this.#links.get(`${position}>${own}`)!;
    const toPeer = this.#links.get(`${own}>${position}`)!;
    return {
      position,
      id: identity.id,
      doorbell: bell,
      fromPeer,
      toPeer,
      isRemote: this.#options.hasRemotePeers === true,
    };
  }

  #step(untilMs: number): boolean {
    const { time } = this;
    let next: SimulatedMember | undefined;
    let atMs = untilMs;
    let kind: 'end' | 'turn' | 'host' | 'timer' = 'end';
    for (const member of this.members) {
      if (!member.isUp) continue;
      const wakeMs = member.bellCell[0] === RUNG ? time.nowMs : member.wakeMs;
      const turnMs = Math.max(wakeMs, member.busyMs, time.nowMs);
      if (turnMs < atMs) [atMs, next, kind] = [turnMs, member, 'turn'];
    }
    const hostMs = this.#hostCell[0] === RUNG ? Math.max(time.nowMs, this.#hostBusyMs) : Number.POSITIVE_INFINITY;
    if (hostMs < atMs) [atMs, kind] = [hostMs, 'host'];
    const { dueMs } = time;
    if (dueMs <= atMs) [atMs, kind] = [dueMs, 'timer'];
    time.nowMs = Math.max(time.nowMs, atMs);
    if (kind === 'turn') this.#turn(next!);
    else if (kind === 'host') this.#drainHost();
    else if (kind === 'timer') time.next();
    return kind !== 'end';
  }

  #turn(member: SimulatedMember): void {
    const { nowMs } = this.time;
    const ticker = member.ticker!;
    member.bellCell[0] = 0;
    const callsBefore = member.disk.calls;
    let sleepMs: number;
    try {
      const running = member.running!;
      const { uncertainTerm } = running;
      ticker.beginTurn(nowMs);
      const turn = (): number => running.turn(nowMs, ticker.isTick, ticker.isRaftTick);
      sleepMs = member.drive === undefined ? turn() : this.#runOnDrive(member, member.drive, turn);
      ticker.endTurn(nowMs);
      // A member recovers from lost entries, which would hide the bug that lost them.
      const hasLostEntries = running.uncertainTerm !== uncertainTerm;
      assert(!hasLostEntries || member.disk.isCorrupted, 'I10: an intact disk keeps acknowledged entries');
      if (running.ending) running.finish();
    } catch (error) {
      this.#handleCrash(member, error as Error);
      return;
    }
    const calls = member.disk.calls - callsBefore;
    const diskMs = Math.min(calls * this.#durations.nextFloat() * member.diskCallMs, TURN_DISK_MS_MAX);
    const syncedMs = Math.max(nowMs, member.syncingUntilMs);
    member.busyMs = Math.max(member.busyMs, syncedMs + 0.01 + this.#durations.nextFloat() / 10 + diskMs);
    member.wakeMs = sleepMs > 0 ? Math.min(syncedMs + sleepMs, ticker.dueMs) : member.busyMs;
    if (member.cells.get(Cell.role) === Role.leader) member.ledTerm = member.cells.get(Cell.term);
    if (ticker.isTick && ticker.dueMs > nowMs + this.settings.heartbeatIntervalMs) this.idleTicks += 1;
    this.turns += 1;
    this.trace.add(member.position);
    this.trace.add(Math.floor(nowMs * 1_000));
    this.trace.add(member.cells.get(Cell.term) * 4 + member.cells.get(Cell.role));
    for (const tail of this.#tails) this.trace.add(tail[CELL_TAIL]!);
    this.onTurn(member);
    if (member.running?.ending !== true) return;
    this.#takeDown(member, 'process');
    this.onStop(member);
  }

  /** Runs a turn whose fsyncs block, and returns its result. */
  #runOnDrive(member: SimulatedMember, drive: Drive, turn: () => number): number {
    const toPeers = this.members
      .filter(other => other !== member)
      .map(other => ({ link: this.#connection(member, other).toPeer, bell: other.bell }));
    const blocking = new BlockingTurn(this.time, [{ link: member.toHost!, bell: this.#hostBell }, ...toPeers]);
    member.blockingTurn = blocking;
    member.disk.onSync = name => {
      this.log(`${member.identity.name} syncs ${name}`);
      blocking.sync(drive);
    };
    member.disk.scheduleSync = name => {
      this.log(`${member.identity.name} syncs ${name} in the background`);
      const endMs = drive.sync(this.time.nowMs);
      return () => this.time.nowMs >= endMs;
    };
    let isLast = true;
    try {
      const sleepMs = turn();
      isLast = member.running!.ending;
      return sleepMs;
    } finally {
      member.disk.onSync = () => {};
      blocking.end(isLast);
    }
  }

  #drainHost(): void {
    this.#hostCell[0] = 0;
    this.#hostBusyMs = this.time.nowMs + 0.02;
    for (const { port } of this.members) {
      while (port.drain());
      port.flush();
    }
    this.onDrained();
  }

  /** Handles an error thrown by a member. Only a disk fault may stop a member; any other error is a bug. */
  #handleCrash(member: SimulatedMember, error: Error): void {
    const cause = findRootCause(error);
    const isCut = cause instanceof PowerCut;
    this.log(`${member.identity.name} crashes: ${error.message}`);
    // A full disk may prevent a start, but a running member must survive it.
    const isFull = isOutOfSpace(error) || isNoSpaceError(cause);
    // Not `code`: failed assertions and Node's own TypeErrors have one, too.
    const isDiskError = isFull ? !member.isUp : 'syscall' in cause;
    const isDetectedCorruption = member.disk.isCorrupted && !isFull && error instanceof StorageError;
    if (!isCut && !(cause instanceof ProcessKill) && !isDiskError && !isDetectedCorruption) {
      throw new MemberFailure(`${member.identity.name}: ${error.message}`, { cause: error });
    }
    member.running?.flushAfterFailure();
    this.#takeDown(member, isCut ? 'power' : 'process');
    this.onEnd(member, cause);
  }

  #takeDown(member: SimulatedMember, kind: 'power' | 'process'): void {
    member.running = undefined;
    if (this.time.nowMs < member.syncingUntilMs) this.log(`${member.identity.name} loses its ${kind} during an fsync`);
    member.blockingTurn?.abort();
    member.blockingTurn = undefined;
    if (kind === 'power') member.disk.cutPower();
    else member.disk.abandon();
    member.port.detach();
    this.time.after(1, () => {
      for (const other of this.up) other.port.peerGone(member.position);
    });
  }
}

function findRootCause(error: unknown): Error {
  return error instanceof Error && error.cause !== undefined ? findRootCause(error.cause) : (error as Error);
}
