/**
 * One Raft member: its Raft core, log, store and rings, and the turn that runs them.
 *
 *     turn:  take records from the rings -> tick -> propose, request ReadIndexes
 *            -> while Raft has work: send, persist, send the rest, apply, advance
 *            -> serve reads -> flush answers -> deliver watch events -> a slice of background work -> flush the rings
 *
 * A turn is synchronous, so nothing else runs in this thread meanwhile. What arrives during its disk write is the batch
 * of the next turn. A turn is limited (turn-limits.ts), and the next one continues at once with what it has left. Only
 * loop.ts sleeps.
 *
 * Most turns only read and write keys. They leave out the chores: leases, membership, compactions, transfers and the
 * like. Chores are done at every tick, after anything else has arrived or was applied, and as long as they have more to do.
 *
 * Invariants: nothing that depends on an entry leaves this thread before the entry is durable here (acknowledgements)
 * or on a quorum (replies). applied <= committed, and the state on disk is never ahead of the log on disk. Any error of
 * the log or the store ends the member.
 */
import { assert } from '../base/assert.js';
import { Prng } from '../base/prng.js';
import {
  Cell,
  grpcOverheadBytes,
  type KeyRevision,
  type LogEntry,
  type MemberBoot,
  type MemberReport,
  type PeerConnection,
  requestTimeoutMs,
  StatusCells,
  type WatcherView,
} from '../transport/control.js';
import { Doorbell } from '../transport/doorbell.js';
import { LogOutline } from '../transport/log-outline.js';
import { Scalar } from '../transport/metric-cells.js';
import { EtcdErrorCode } from '../wire/errors.js';
import { ResponseHeaderTemplate } from '../wire/header.js';
import { decodeInternalRequest, InternalField, type InternalRequest, newInternalRequest } from '../wire/internal.js';
import { Method } from '../wire/methods.js';
import { decode, encode, type MessageInput, type Message as WireMessage } from '../wire/schema.js';
import { AlarmType } from './apply/alarms.js';
import { isAuthField } from './apply/auth-requests.js';
import type { Reply } from './apply/reply.js';
import { Doze } from './batching/doze.js';
import { Gathering } from './batching/gathering.js';
import { Spare } from './batching/spare.js';
import { Streak } from './batching/streak.js';
import { HostInbox } from './calls/inbox.js';
import { LabCalls } from './calls/lab.js';
import { LeaseCalls } from './calls/lease.js';
import { Maintenance } from './calls/maintenance.js';
import { MembershipCalls } from './calls/membership.js';
import { Principals } from './calls/principals.js';
import { Streams } from './calls/streams.js';
import { UnaryCalls } from './calls/unary-calls.js';
import { HostLink } from './host-link.js';
import { lastEntries, lastRevisions } from './inspection.js';
import { KnownLeader } from './known-leader.js';
import type { Turning } from './loop.js';
import { confChangeFields, memberMessage } from './membership/members.js';
import { MemberMetrics, type MetricSources } from './metrics.js';
import {
  applyConfChange,
  createImporter,
  exportState,
  holdCompactions,
  type MemberLimits,
  type OpenMember,
  openMember,
  replaceState,
  rollBackState,
} from './open.js';
import { PeerLinks } from './peer-links.js';
import { OpenCalls } from './pending/open-calls.js';
import { PeerCalls, PeerRequest } from './pending/peer-calls.js';
import { type Proposal, Proposals } from './pending/proposals.js';
import { Reads } from './pending/reads.js';
import {
  type Entry,
  EntryType,
  type Message,
  MessageType,
  NO_MEMBER,
  type Ready,
  Role,
  totalEntryBytes,
} from './raft/types.js';
import { publishApplied, publishLog, publishRaft } from './status-cells.js';
import type { Disk } from './store/disk.js';
import { type ReceivedSnapshot, SnapshotReceiver, SnapshotSender } from './transfer/snapshots.js';
import { weightPerTurn } from './turn-limits.js';
import { storeUncertainTerm, warnIfUncertain } from './uncertainty.js';
import { IndexImages } from './upkeep/index-images.js';
import { LeaseExpiry } from './upkeep/lease-expiry.js';
import { Publisher } from './upkeep/publisher.js';
import { Upkeep } from './upkeep/upkeep.js';
import { WatchHub, type WatchOptions } from './watch/watch-hub.js';

/** How many records compactions and hashes may process in a turn. */
const backgroundRecordsPerTurn = 1_000;

/** Some chores come before Raft's work in a turn, so what that work brings is seen by those of the next turn. */
const choreTurns = 2;

/** The requests that a member may propose because of what it found in the state. */
const FINDING_FIELDS: readonly number[] = [InternalField.LeaseRevoke, InternalField.Alarm, InternalField.Compaction];

/** The names in etcd's log, by Role. */
const roleNames = ['follower', 'pre-candidate', 'candidate', 'leader'] as const;

export type { MemberLimits } from './open.js';

export class Member implements Turning {
  readonly #boot: MemberBoot;
  readonly #cells: StatusCells;
  readonly #outline: LogOutline;
  readonly metrics: MemberMetrics;
  readonly #metricSources: MetricSources;
  readonly #host: HostLink;
  readonly #peers: PeerLinks;
  readonly #open: OpenMember;
  readonly #openCalls: OpenCalls;
  readonly #proposals: Proposals;
  readonly #reads: Reads;
  readonly #unaryCalls: UnaryCalls;
  readonly #calls: PeerCalls;
  readonly #leases: LeaseCalls;
  readonly #leaseExpiry: LeaseExpiry;
  readonly #membership: MembershipCalls;
  readonly #maintenance: Maintenance;
  readonly #upkeep: Upkeep;
  readonly #lab: LabCalls;
  readonly #watches: WatchHub;
  readonly #streams: Streams;
  readonly #principals = new Principals(() => this.#open.state.applier);
  readonly #inbox: HostInbox;
  readonly #publisher: Publisher;
  readonly #snapshotSender: SnapshotSender;
  readonly #snapshotReceiver: SnapshotReceiver;
  readonly #indexImages: IndexImages;
  readonly #requestTimeoutMs: number;
  readonly #idMember: number;
  readonly #request = newInternalRequest();
  /** Snapshots that were completed in this turn. Raft installs at most one of them. */
  #received: ReceivedSnapshot[] = [];
  readonly #doze: Doze;
  readonly #streak: Streak;
  readonly #gathering: Gathering;
  readonly #spare: Spare;
  /** What the leader's last append has said. */
  #isSpare = false;
  #nowMs = 0;
  /** How many turns, beginning with this one, do the chores. */
  #choreTurns = choreTurns;
  /** A message of this turn is one that a read waits for. */
  #confirmsReads = false;
  /** The weight of the entries that this turn has applied. */
  #appliedBytes = 0;
  #leaderElectedMs = Number.NEGATIVE_INFINITY;
  readonly #knownLeader: KnownLeader;
  #role: Role = Role.Follower;
  #announcedReady = false;
  /** Whether the log has a line saying that writes are refused. */
  #lacksRoom = false;
  #leadsCommitted = false;
  #isLearner = false;
  #gonePeers: number[] = [];
  #handOverUntilMs = Number.POSITIVE_INFINITY;
  #ending: 'no' | 'hand-over' | 'stop' | 'crash' = 'no';

  /** Opens the store. Throws StorageError with a text for the operator. */
  constructor(boot: MemberBoot, disk: Disk, limits?: MemberLimits) {
    this.#boot = boot;
    this.#cells = new StatusCells(boot.cells);
    this.#outline = new LogOutline(this.#cells, Cell.logOutline);
    this.#open = openMember(boot, disk, limits);
    publishLog(this.#outline, this.#open.log);
    this.#host = new HostLink(boot);
    this.#doze = new Doze(new Doorbell(boot.doorbell), limits?.streakWrites);
    this.#streak = new Streak(limits?.streakWrites);
    this.#gathering = new Gathering(limits?.gatherMs);
    this.#spare = new Spare(this.#open.log, message => this.#send([message]), limits?.deferMs);
    this.#indexImages = new IndexImages(this.#host, this.#open, limits);
    this.#openCalls = new OpenCalls(this.#host);
    const { cells } = this.#open;
    this.metrics = new MemberMetrics(cells, boot.settings.heartbeatIntervalMs);
    this.#peers = new PeerLinks(boot, this, cells);
    this.#proposals = new Proposals(boot.startTimeMs, this.metrics.probe);
    this.#reads = new Reads(boot.incarnation);
    const identity = this.#open.identity;
    this.#idMember = Number(identity.id & 0xffffn);
    this.#publisher = new Publisher(boot, this.#proposals);
    this.#requestTimeoutMs = requestTimeoutMs(boot.settings);
    this.#knownLeader = new KnownLeader(boot.settings.electionTimeoutMs);
    this.#snapshotSender = new SnapshotSender(this.#peers, cells, boot.seed, (to, ok) => {
      this.#open.raft.reportSnapshot(to, ok);
      this.#host.log(ok ? 'info' : 'warn', 'snapshot transfer ended', { to: to.toString(16), ok });
    });
    this.#snapshotReceiver = new SnapshotReceiver(() => createImporter(this.#open), cells);
    const header = new ResponseHeaderTemplate(boot.clusterId, identity.id);
    this.#calls = new PeerCalls(this.#peers, boot.incarnation, boot.settings.electionTimeoutMs);
    this.#leaseExpiry = new LeaseExpiry(this.#open, this.#proposals, this.#idMember);
    // What all parts that serve calls need.
    const parts = {
      host: this.#host,
      openCalls: this.#openCalls,
      peers: this.#peers,
      calls: this.#calls,
      reads: this.#reads,
      proposals: this.#proposals,
      open: this.#open,
      idMember: this.#idMember,
      principals: this.#principals,
      requestTimeoutMs: this.#requestTimeoutMs,
    };
    this.#leases = new LeaseCalls({
      ...parts,
      header,
      clearCheckpoint: id => this.#leaseExpiry.clearCheckpoint(id),
    });
    const watchOptions = {
      header,
      raftTerm: () => this.#open.raft.term,
      sink: this.#host,
      times: this.metrics,
      progressNotifyIntervalMs: boot.settings.watchProgressNotifyIntervalMs,
      responseBytesMax: boot.settings.maxRequestBytes + grpcOverheadBytes,
      prng: new Prng(boot.seed),
      permissions: {
        checkWatch: (streamId, key, rangeEnd) => this.#streams.checkWatch(streamId, key, rangeEnd),
        recheckWatch: (streamId, key, rangeEnd) => this.#streams.recheckWatch(streamId, key, rangeEnd),
      },
    } satisfies WatchOptions;
    const { applier, checkpoints } = this.#open.state;
    this.#watches = new WatchHub(applier.mvcc, watchOptions, checkpoints.restores);
    this.#streams = new Streams({ ...parts, watches: this.#watches, leases: this.#leases });
    this.#membership = new MembershipCalls({ ...parts, unixSeconds: () => Math.floor(Date.now() / 1_000) });
    this.#upkeep = new Upkeep(parts);
    this.#maintenance = new Maintenance({ ...parts, upkeep: this.#upkeep });
    this.#lab = new LabCalls({
      ...parts,
      leases: this.#leases,
      upkeep: this.#upkeep,
      indexImages: this.#indexImages,
    });
    this.#unaryCalls = new UnaryCalls({
      ...parts,
      lab: this.#lab,
      settings: boot.settings,
      leases: this.#leases,
      membership: this.#membership,
      maintenance: this.#maintenance,
    });
    this.#metricSources = {
      ...parts,
      watches: this.#watches,
      keyReads: this.#unaryCalls.keyReads,
      isLearner: () => this.#isLearner,
    };
    this.#inbox = new HostInbox({
      ...parts,
      unaryCalls: this.#unaryCalls,
      streams: this.#streams,
      isLearner: () => this.#isLearner,
      hasLeader: () => this.#hasLeader(),
      peerGone: position => this.#gonePeers.push(position),
      onNonKeyRecord: () => this.#wantChores(),
    });
    publishRaft(this.#cells, this.#open, this.#peers);
    publishApplied(this.#cells, this.#open, this.#host);
    this.#announceMembers();
    warnIfUncertain(this.#open, this.#host);
    // Only a single voter campaigns at once, because it has no other member to wait for.
    if (this.#open.raft.confState.voters.length === 1) this.#open.raft.campaign();
  }

  get ending(): boolean {
    return this.#ending === 'stop' || this.#ending === 'crash';
  }

  report(): MemberReport {
    const { log, founded, raft } = this.#open;
    const lastIndex = log.lastIndex();
    const isVoter = raft.confState.voters.includes(raft.id);
    return { lastTerm: log.term(lastIndex) ?? 0, lastIndex, founded, isVoter };
  }

  /** The host has created the rings to a new peer. */
  connect(peer: PeerConnection): void {
    this.#peers.connect(peer);
  }

  /** The host removes the rings to a removed peer. */
  disconnect(position: number): void {
    this.#peers.disconnect(position);
  }

  // For the lab (inspection.ts).

  entries(from: number, to: number): LogEntry[] {
    return lastEntries(this.#open.log, from, to);
  }

  revisions(key: Uint8Array, before: number, limit: number): KeyRevision[] {
    return lastRevisions(this.#open.state.applier.mvcc.index, key, before, limit);
  }

  watchers(limit: number): WatcherView[] {
    return this.#watches.slowest(limit);
  }

  /** Campaigns at once. */
  campaign(): void {
    this.#open.raft.campaign();
  }

  /**
   * Ends the loop after the current turn. After `stop`, `close` commits and closes the store; `crash` leaves everything
   * as it is; `hand-over` is a stop that first transfers the leadership.
   */
  end(how: 'hand-over' | 'stop' | 'crash'): void {
    if (this.#ending === 'crash') return;
    this.#ending = how;
    this.#wantChores();
    const { raft } = this.#open;
    if (how !== 'hand-over' || !raft.isLeader) return;
    const others = raft.status.progress.filter(({ id, isLearner }) => id !== raft.id && !isLearner);
    const best = others.sort((a, b) => b.match - a.match)[0];
    if (best !== undefined) raft.transferLeadership(best.id);
  }

  /** The loop has thrown an error. What was logged and answered before is valid, so it is still sent. */
  lastWords(): void {
    this.#host.flush();
  }

  /**
   * Called after the loop has ended. Ends the open calls, commits and closes the store. After a crash nothing is
   * written.
   */
  async close(): Promise<void> {
    // Also after a crash: a view that outlives its thread would keep its pages as long as the process lives.
    this.#streams.abortSnapshots();
    if (this.#ending === 'crash') return;
    this.#openCalls.endAll(EtcdErrorCode.Stopped);
    this.#abandonCopies();
    this.#host.flush();
    this.#open.state.store.commitIfRoom();
    this.#indexImages.close();
    await this.#open.state.store.close();
    await this.#open.log.close();
  }

  /** After a crash or an error, in a thread that goes on: closes all files, and commits nothing. */
  async abandon(): Promise<void> {
    this.#streams.abortSnapshots();
    this.#abandonCopies();
    await this.#open.state.store.close();
    await this.#open.log.abandon();
  }

  /** Ends all work that copies the state, to or from this member. */
  #abandonCopies(): void {
    this.#upkeep.stateReplaced();
    this.#indexImages.abandon();
    this.#snapshotSender.abandon();
    this.#snapshotReceiver.abandon();
  }

  turn(nowMs: number, ticked: boolean): number {
    this.#nowMs = nowMs;
    this.#confirmsReads = false;
    const { raft } = this.#open;
    const { keyReads } = this.#unaryCalls;
    this.#lab.advanceClocks(this.#nowMs);
    const isCalled = !this.#host.isIdle;
    const hasClients = isCalled || this.#openCalls.size > 0;
    if (hasClients) keyReads.begin();
    // After a doze the calls wait for one turn, in which the member catches up.
    let more = isCalled && (this.#doze.isDozing || this.#inbox.drain(nowMs));
    more = this.#peers.drain(nowMs) || more;
    if (ticked || this.#open.state.applier.wantsNoSpaceAlarm) this.#wantChores();
    if (this.#choreTurns > 0) this.#choresBeforeRaft(ticked);
    if (this.#proposals.hasUnsent && !this.#peers.isBackedUp(raft.leader)) {
      more = this.#proposals.offer(raft, this.#open.state.store.roomFor(this.#proposals.bytes)) || more;
    }
    this.#reads.requestReadIndex(raft, nowMs);
    this.#appliedBytes = 0;
    const gatherMs = this.#onlyWrites ? this.#gathering.waitMs(raft, nowMs) : 0;
    while (gatherMs === 0 && this.#appliedBytes < weightPerTurn && raft.hasReady()) {
      const ready = raft.ready();
      this.#process(ready);
      raft.advance(ready);
      if (this.#reads.applied(this.#open.state.store.appliedIndex)) this.#wantChores();
    }
    if (hasClients) {
      this.#inbox.applied(this.#requestTimeoutMs);
      keyReads.turn();
    }
    if (this.#choreTurns > 0) publishRaft(this.#cells, this.#open, this.#peers);
    this.metrics.publish(this.#metricSources);
    // Answers are sent before watch events and background work, which may take milliseconds.
    this.#host.flush();
    this.metrics.published();
    if (nowMs >= this.#spare.dueMs) this.#spare.settle(raft.term);
    this.#peers.flush(ticked);
    if (hasClients) more = this.#watches.step(nowMs, backgroundRecordsPerTurn) || more;
    if (this.#choreTurns > 0) more = this.#choresAfterRaft() || more;
    else if (this.#appliedBytes > 0) this.#keepHouse();
    this.#host.flush();
    const dozeMs = this.#doze.restMs(nowMs, hasClients || this.#proposals.size > 0);
    more = more || this.#appliedBytes >= weightPerTurn || (hasClients && keyReads.more());
    if (more) return 0;
    const dueInMs = Math.max(0, Math.min(this.#peers.dueMs, this.#spare.dueMs) - nowMs);
    return Math.min(gatherMs > 0 ? gatherMs : dozeMs, dueInMs);
  }

  /** Whether this turn has to do with writes alone, which may wait for each other. */
  get #onlyWrites(): boolean {
    return this.#choreTurns === 0 && !this.#confirmsReads;
  }

  #wantChores(): void {
    this.#choreTurns = choreTurns;
  }

  /** The chores that have something to tell Raft. */
  #choresBeforeRaft(ticked: boolean): void {
    const nowMs = this.#nowMs;
    const { raft, state } = this.#open;
    for (const position of this.#gonePeers.splice(0)) {
      const gone = this.#peers.gone(position);
      if (gone !== NO_MEMBER) raft.forgetLeader(gone);
    }
    if (ticked) this.#tick();
    this.#publisher.offer(nowMs, state, this.#leadsCommitted ? state.members : undefined);
    this.#leaseExpiry.turn(nowMs);
    this.#leases.offer(nowMs);
    this.#membership.offer(nowMs);
  }

  /** A slice of all background work. Returns whether there is more to do at once. */
  #choresAfterRaft(): boolean {
    const nowMs = this.#nowMs;
    this.#choreTurns -= 1;
    for (const { importer } of this.#received.splice(0)) importer.abandon();
    this.#snapshotSender.pump(nowMs);
    // Compactions stand still during a defragmentation, which leaves out what they would remove.
    let busy = this.#unaryCalls.background(backgroundRecordsPerTurn, !this.#upkeep.defragmentation.isRunning);
    this.#maintenance.turn(nowMs);
    busy = this.#upkeep.turn(nowMs, this.#lab.nowMs) || busy;
    busy = this.#lab.turn() || busy;
    busy = this.#streams.pump() || busy;
    this.#keepHouse();
    busy = this.#indexImages.turn(nowMs) || busy;
    if (this.#ending === 'hand-over') this.#handOver();
    this.#peers.flush();
    if (busy || this.#snapshotSender.active) this.#wantChores();
    return busy;
  }

  // What peers send (PeerHandler).

  raft(message: Message, isSpare: boolean): void {
    const { raft } = this.#open;
    if (message.type === MessageType.App) this.#isSpare = isSpare;
    if (isOfReads(message)) this.#confirmsReads = true;
    else if (!isOfWrites(message)) this.#wantChores();
    if (this.#isRefused(message)) return;
    raft.step(message);
    if (message.from === raft.leader) this.#knownLeader.heard(this.#nowMs);
  }

  snapshotChunk(from: bigint, transferId: number, sequence: number, payload: Uint8Array): void {
    this.#wantChores();
    // A snapshot that was completed in this turn still has to be installed. A new transfer would clear its directory.
    if (this.#received.length > 0) return;
    const { acknowledge, received } = this.#snapshotReceiver.take(from, transferId, sequence, payload);
    if (acknowledge) this.#peers.sendAck(from, transferId, sequence);
    if (received === undefined) return;
    this.#received.push(received);
    this.#open.raft.step(received.message);
  }

  snapshotAck(from: bigint, transferId: number, sequence: number): void {
    this.#snapshotSender.acknowledge(from, transferId, sequence, this.#nowMs);
  }

  peerCall(from: bigint, method: number, callId: number, payload: Uint8Array): void {
    this.#wantChores();
    const question = new PeerRequest(this.#peers, from, callId);
    if (method === Method.MemberPromote) this.#membership.peerCall(question, payload);
    else if (method === Method.HashKv || method === Method.KvCompact) this.#upkeep.peerCall(question, method, payload);
    else this.#leases.peerCall(question, method, payload);
  }

  peerReply(from: bigint, callId: number, errorCode: number, payload: Uint8Array): void {
    this.#wantChores();
    this.#calls.reply(from, callId, errorCode, payload);
  }

  /** Whether there is a leader, for clients that require one. */
  #hasLeader(): boolean {
    return this.#knownLeader.counts(this.#open.raft.leader !== NO_MEMBER, this.#nowMs);
  }

  /**
   * Whether a removed member sent the message and asks for something. It gets no vote, and its requests are not served
   * (M3). It may still transfer its leadership.
   */
  #isRefused({ from, type }: Message): boolean {
    const { Vote, PreVote, Prop, ReadIndex } = MessageType;
    const asks = type === Vote || type === PreVote || type === Prop || type === ReadIndex;
    return asks && this.#open.state.members.isRemoved(from);
  }

  #tick(): void {
    this.#open.raft.tick();
    this.metrics.ticked(this.#nowMs, this.#metricSources);
    const leader = { electedMs: this.#leaderElectedMs, electionTimeoutMs: this.#boot.settings.electionTimeoutMs };
    this.#proposals.tick(this.#nowMs, this.#requestTimeoutMs, leader);
    this.#reads.tick(this.#nowMs, this.#requestTimeoutMs);
    this.#calls.tick(this.#nowMs);
    this.#leases.tick(this.#nowMs, this.#requestTimeoutMs);
    this.#membership.tick(this.#nowMs, this.#requestTimeoutMs);
    this.#peers.tick(this.#nowMs);
    this.#snapshotReceiver.tick(this.#nowMs);
    this.#streams.checkLeader(this.#nowMs, this.#hasLeader());
  }

  /** Does one batch of Raft's work, in the order that Raft requires (raft/types.ts). */
  #process(ready: Ready): void {
    storeUncertainTerm(this.#open, this.#host);
    if (ready.softState !== undefined) this.#onSoftState(ready.softState.leader, ready.softState.role);
    if (ready.sendNow.length > 0) this.#send(ready.sendNow);
    // Flushed first, so that peers write to their disks at the same time as this member. With nothing to write, answers
    // are sent first.
    if (ready.entries.length > 0 && ready.sendNow.length > 0) this.#peers.flush();
    const answersFirst = this.#answersFirst(ready);
    if (answersFirst) {
      this.#applyAll(ready.committedEntries);
      this.metrics.publish(this.#metricSources);
      this.#host.flush();
    }
    if (ready.snapshot !== undefined) this.#install(ready);
    else this.#persist(ready);
    for (const { context, index } of ready.readStates) this.#reads.confirm(context, index);
    if (!answersFirst && ready.committedEntries.length > 0) this.#applyAll(ready.committedEntries);
  }

  /** Whether clients wait for committed entries that are on disk already. They then need not wait for the next sync. */
  #answersFirst({ entries, committedEntries }: Ready): boolean {
    if (entries.length === 0 || committedEntries.length === 0 || this.#proposals.size === 0) return false;
    const firstIndex = (entries[0] as Entry).index;
    // A change of the configuration writes to the log, where the room for `entries` is reserved already.
    return committedEntries.every(({ index, type }) => index < firstIndex && type === EntryType.Normal);
  }

  #applyAll(entries: readonly Entry[]): void {
    this.metrics.applying();
    for (let at = 0; at < entries.length; at += 1) this.#apply(entries[at] as Entry);
    this.#appliedBytes += totalEntryBytes(entries);
  }

  #persist(ready: Ready): void {
    const { entries, hardState, mustSync } = ready;
    if (entries.length > 0) this.metrics.writing(entries);
    const isDeferred = this.#mayDefer && this.#spare.defers(ready, this.#nowMs);
    if (!isDeferred) this.#open.log.append(entries, hardState, mustSync);
    if (entries.length > 0) this.#appended(entries);
    if (!isDeferred) this.#sendPromises(ready);
  }

  #appended(entries: readonly Entry[]): void {
    this.#outline.appended(entries, Date.now);
    this.metrics.written();
    // Without syncs there are none to spare.
    if (this.#open.disk.durable) this.#streak.appended(this.#nowMs);
    if (this.#role === Role.Follower) this.#doze.appended(this.#nowMs);
    else if (this.#streak.isLong) this.#gathering.wrote(this.#open.log.lastIndex(), this.#nowMs);
  }

  /** A follower that dozes has its batches already. */
  get #mayDefer(): boolean {
    return this.#isSpare && this.#role === Role.Follower && this.#streak.isLong && !this.#doze.isDozing;
  }

  /** Sends what has waited for the disk. */
  #sendPromises({ sendAfterPersist }: Ready): void {
    this.#spare.settle(this.#open.raft.term);
    if (sendAfterPersist.length === 0) return;
    this.#send(sendAfterPersist);
    this.#peers.flush();
  }

  #send(messages: readonly Message[]): void {
    for (let at = 0; at < messages.length; at += 1) {
      const message = messages[at] as Message;
      if (message.type === MessageType.Snap) this.#startSnapshot(message);
      else if (!this.#sendOne(message)) this.#open.raft.reportUnreachable(message.to);
    }
  }

  #sendOne(message: Message): boolean {
    if (message.type !== MessageType.App) return this.#peers.send(message);
    const isSpare = this.#open.raft.isSpare(message.to);
    // A follower that dozes may go on if the append only brings the commit index, or a quorum does without it.
    const canWait = this.#onlyWrites && (isSpare || message.entries.length === 0);
    return this.#peers.send(message, canWait, isSpare);
  }

  #startSnapshot(message: Message): void {
    this.#wantChores();
    if (this.#snapshotSender.isSendingTo(message.to)) return;
    if (!this.#open.state.store.commitIfRoom()) {
      this.#open.raft.reportSnapshot(message.to, false);
      return;
    }
    const { exporter, metadata } = exportState(this.#open);
    this.#host.log('info', 'sending database snapshot', {
      'remote-peer-id': message.to.toString(16),
      'snapshot-index': metadata.index,
    });
    this.#snapshotSender.start({ ...message, snapshot: metadata }, exporter, this.#nowMs);
  }

  #install(ready: Ready): void {
    const metadata = ready.snapshot;
    assert(metadata !== undefined, 'there is a snapshot to install');
    const received = this.#received.find(({ message }) => message.snapshot?.index === metadata.index);
    assert(received !== undefined, 'a snapshot is installed after its state has come', { index: metadata.index });
    this.#received = this.#received.filter(other => other !== received);
    const { cells } = this.#open;
    cells.set(Scalar.snapshotApplyInProgress, 1);
    this.#open.log.installSnapshot(metadata, received.importer.generation, ready.hardState);
    if (ready.entries.length > 0) this.#open.log.append(ready.entries, undefined, true);
    publishLog(this.#outline, this.#open.log);
    this.#changeState(() => {
      this.#streams.abortSnapshots();
      replaceState(this.#open);
    });
    cells.set(Scalar.snapshotApplyInProgress, 0);
    this.#host.log('info', 'applied snapshot', { 'snapshot-index': metadata.index });
    this.#sendPromises(ready);
  }

  /** Runs `replace`, which replaces the state by another one. */
  #changeState(replace: () => void): void {
    // Undelivered watch events are read from the former state.
    this.#watches.deliver();
    replace();
    this.#lab.advanceClocks(this.#nowMs);
    const { applier, checkpoints } = this.#open.state;
    this.#watches.replaceStore(applier.mvcc, checkpoints.restores);
    if (this.#principals.changed()) this.#watches.permissionsChanged();
    this.#maintenance.stateReplaced();
    this.#upkeep.stateReplaced();
    publishApplied(this.#cells, this.#open, this.#host);
    this.#announceMembers();
  }

  #onSoftState(leader: bigint, role: Role): void {
    this.#wantChores();
    const previous = this.#cells.get(Cell.leaderPosition);
    const position = this.#peers.positionOf(leader);
    this.#cells.set(Cell.leaderPosition, position);
    this.#cells.set(Cell.role, role);
    if (role !== Role.Leader) {
      this.#snapshotSender.abandon();
      this.#leadsCommitted = false;
    }
    this.#leaseExpiry.leads(role === Role.Leader);
    this.#calls.leaderChanged(leader);
    if (role !== this.#role) this.#host.log('info', `became ${roleNames[role]}`, { term: this.#open.raft.term });
    this.#role = role;
    if (position === previous) return;
    const fields = { leader: leader.toString(16), term: this.#open.raft.term };
    this.#host.log('info', position === -1 ? 'lost leader' : 'elected leader', fields);
    if (position === -1) return;
    this.#leaderElectedMs = this.#nowMs;
    this.metrics.leaderChanged();
    this.#reads.leaderChanged();
  }

  #apply(entry: Entry): void {
    assert(entry.index === this.#open.state.store.appliedIndex + 1, 'entries are applied in order, each once', {
      index: entry.index,
      applied: this.#open.state.store.appliedIndex,
    });
    if (entry.type !== EntryType.Normal || entry.data.length === 0) {
      this.#applyOfRaft(entry);
      return;
    }
    const request = this.#request;
    decodeInternalRequest(entry.data, request);
    const proposal = request.idMember === this.#idMember ? this.#proposals.applied(request.idCounter) : undefined;
    const { field } = request;
    const isOfKeys = field === InternalField.Put || field === InternalField.Txn || field === InternalField.DeleteRange;
    const reply = isOfKeys ? this.#applyRequest(entry, request, proposal) : this.#applyOther(entry, request, proposal);
    if (proposal?.call !== undefined) this.#unaryCalls.applied(proposal.call, proposal.authRevision, reply);
  }

  /** Applies a change of the configuration, or the empty entry of a new leader. */
  #applyOfRaft(entry: Entry): void {
    const { raft, state } = this.#open;
    this.#wantChores();
    if (entry.type !== EntryType.Normal) {
      this.#applyConfChange(entry);
      return;
    }
    state.applier.applyEmpty(entry);
    if (!raft.isLeader || entry.term !== raft.term) return;
    this.#leadsCommitted = true;
    this.#publisher.leads();
  }

  #applyRequest(entry: Entry, request: InternalRequest, proposal: Proposal | undefined): Reply | undefined {
    const { raft, state } = this.#open;
    const reply = state.applier.apply(entry, request, raft.term, proposal?.call !== undefined);
    const counter = request.idMember === this.#idMember ? request.idCounter : -1;
    this.metrics.applied(request.field, reply === undefined || !('error' in reply), counter);
    if (proposal !== undefined) this.metrics.answered(request.field, proposal.startedMs);
    return reply;
  }

  /** Applies a request that is not one of keys, and tells the parts of the member that it concerns. */
  #applyOther(entry: Entry, request: InternalRequest, proposal: Proposal | undefined): Reply | undefined {
    const { field, bodyStart, bodyEnd } = request;
    const { applier } = this.#open.state;
    this.#wantChores();
    if (field === InternalField.Lab) {
      applier.applyEmpty(entry);
      const outcome = this.#applyLab(decode('kvorumpb.LabRequest', entry.data, bodyStart, bodyEnd));
      return { ok: encode('kvorumpb.LabResponse', outcome) };
    }
    if (this.#isOfFormerState(entry, request)) {
      applier.applyEmpty(entry);
      return { error: EtcdErrorCode.LeaseNotFound };
    }
    const reply = this.#applyRequest(entry, request, proposal);
    this.#publisher.applied(field, proposal !== undefined);
    const isPublic = field === InternalField.Alarm || field === InternalField.ClusterVersionSet || isAuthField(field);
    if (isPublic) publishApplied(this.#cells, this.#open, this.#host);
    if (field === InternalField.ClusterMemberAttrSet) this.#announceMembers();
    if (isAuthField(field) && this.#principals.changed()) this.#watches.permissionsChanged();
    return reply;
  }

  /**
   * Whether the entry comes from what a member found in a former state: a lease that was due, a reason for an alarm,
   * or a revision to compact.
   */
  #isOfFormerState({ data }: Entry, { field, bodyStart, bodyEnd }: InternalRequest): boolean {
    const { restores: restoresNow } = this.#open.state.checkpoints;
    if (restoresNow === 0 || !FINDING_FIELDS.includes(field)) return false;
    const { restores = restoresNow } = decode('kvorumpb.RestoreCondition', data, bodyStart, bodyEnd);
    return restores !== restoresNow;
  }

  /** Makes, removes or restores a checkpoint. */
  #applyLab(request: WireMessage<'kvorumpb.LabRequest'>): MessageInput<'kvorumpb.LabResponse'> {
    const { applier, checkpoints, members } = this.#open.state;
    const { auth } = applier;
    // Members commit at different moments, so another one's file may be full while this one's is not.
    const wasFull = applier.alarmTypes().includes(AlarmType.NoSpace);
    const { currentRevision: revision, compactRevision } = applier.mvcc;
    const { kept, restored, refusal, isGone } = checkpoints.apply(request, { revision, compactRevision }, members);
    holdCompactions(this.#open.state);
    if (kept !== undefined) kept.logins ??= auth.logins();
    if (restored !== undefined) {
      this.#indexImages.abandon();
      this.#changeState(() => rollBackState(this.#open, restored));
      this.#open.state.applier.auth.resume([...(restored.logins ?? []), ...auth.logins()]);
      this.#leaseExpiry.leads(this.#open.raft.isLeader, restored.timesLeft);
      this.#publisher.leads();
      this.#host.log('info', 'restored a checkpoint', { revision: restored.revision });
    }
    const isFull = wasFull || this.#open.state.applier.isNearlyFull;
    return { revision: kept?.revision, refusal, is_gone: isGone, is_full: isFull };
  }

  #applyConfChange(entry: Entry): void {
    const applied = applyConfChange(this.#open, entry);
    if (applied.requestId !== 0n) this.#host.log('info', 'applied a configuration change', confChangeFields(applied));
    // The host learns of the change before the client that asked for it.
    this.#announceMembers();
    this.#membership.applied(applied);
  }

  /** Sends the host the member table, from which it learns which threads to start and to stop. */
  #announceMembers(): void {
    const { identity, state } = this.#open;
    this.#isLearner = state.members.get(identity.id)?.isLearner === true;
    const members = state.members.list().map(memberMessage);
    this.#host.members(state.store.appliedIndex, encode('etcdserverpb.MemberListResponse', { members }));
  }

  /** Waits until another member leads, but at most for an election timeout. */
  #handOver(): void {
    if (this.#handOverUntilMs === Number.POSITIVE_INFINITY) {
      this.#handOverUntilMs = this.#nowMs + this.#boot.settings.electionTimeoutMs;
    }
    const { raft } = this.#open;
    const done = !raft.isLeader || raft.status.progress.length === 1;
    if (done || this.#nowMs >= this.#handOverUntilMs) this.#ending = 'stop';
  }

  #keepHouse(): void {
    const { log } = this.#open;
    const { store } = this.#open.state;
    const { snapshotCount, snapshotCatchUpEntries } = this.#boot.settings;
    store.commitIfDue(this.#nowMs);
    this.#forgetHeavyEntries();
    log.flushIfDue(this.#nowMs);
    this.#sayShortage(store.shortage);
    const behind = store.durableAppliedIndex - snapshotCatchUpEntries;
    if (behind - log.firstIndex() >= snapshotCount && !this.#snapshotSender.active) log.compact(behind);
    if (this.#announcedReady || !this.#publisher.published || !this.#upkeep.mayServe) return;
    this.#announcedReady = true;
    this.#cells.set(Cell.publishedAttributes, 1);
    this.#host.ready();
  }

  /**
   * Compacts large entries once they are in this member's state and in every member's log. Only the leader knows the
   * latter.
   */
  #forgetHeavyEntries(): void {
    const { log, raft, state } = this.#open;
    const { heavyIndex } = log;
    if (heavyIndex === undefined || this.#snapshotSender.active) return;
    const matches = raft.isLeader ? raft.status.progress.map(({ match }) => match) : [];
    const index = Math.min(heavyIndex, state.store.durableAppliedIndex, ...matches);
    if (index >= log.firstIndex()) log.compact(index);
  }

  /** Clients only get an error. The log says once why writes are refused. */
  #sayShortage(shortage: string | undefined): void {
    const lacksRoom = shortage !== undefined;
    if (lacksRoom === this.#lacksRoom) return;
    this.#lacksRoom = lacksRoom;
    if (lacksRoom) this.#host.log('error', 'rejecting writes: no space left on disk', { error: shortage });
    else this.#host.log('info', 'accepting writes: disk space is available again', {});
  }
}

/** Whether the message is one of those that every write causes. */
function isOfWrites({ type }: Message): boolean {
  return type === MessageType.App || type === MessageType.AppResp || type === MessageType.Prop;
}

/** Whether the message is one of those that every linearizable read causes. */
function isOfReads({ type }: Message): boolean {
  const { Heartbeat, HeartbeatResp, ReadIndex, ReadIndexResp } = MessageType;
  return type === Heartbeat || type === HeartbeatResp || type === ReadIndex || type === ReadIndexResp;
}
