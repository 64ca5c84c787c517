/**
 * Opens a member: its log, state, indexes and Raft core, in the order that crash recovery needs.
 *
 *     format migrated -> log (stamp checked) -> bootstrap if new -> state of the log's generation -> reconcile
 *         -> members, store -> Raft
 *
 * The state may be behind the log. Raft then returns the committed entries after the applied index again, and applying
 * them has the same effect. The state is never ahead of the log: reconcile raises the commit index to what was applied.
 */
import { join } from 'node:path';
import { assert } from '../base/assert.js';
import { Prng } from '../base/prng.js';
import { electionTicksOf, type MemberBoot, type MemberIdentity } from '../transport/control.js';
import { Histogram, MetricCells, Scalar } from '../transport/metric-cells.js';
import { QUOTA_BYTES_DEFAULT } from '../wire/quota.js';
import { type Applier, createApplier } from './apply/applier.js';
import { Checkpoints, type RestoredCheckpoint } from './checkpoints.js';
import { forceCommit, readConfChanges } from './log/forced-entries.js';
import type { RaftLogOptions } from './log/log-open.js';
import { RaftLog } from './log/raft-log.js';
import { SyncTimer } from './log/sync-timer.js';
import { bootstrapLog } from './membership/bootstrap.js';
import { forcedChanges } from './membership/forced-cluster.js';
import { type AppliedConfChange, Members } from './membership/members.js';
import { migrateDirectory } from './migration.js';
import type { IndexSnapshot } from './mvcc/index-snapshot.js';
import { replaceKeySpace } from './mvcc/key-space-copy.js';
import { Mvcc } from './mvcc/mvcc.js';
import { Raft } from './raft/raft.js';
import type { Entry, SnapshotMetadata } from './raft/types.js';
import { type CopiedRecords, Defragmenter } from './store/defragmenter.js';
import { type Disk, dataFileIn } from './store/disk.js';
import { mapSizeFor } from './store/sizes.js';
import { FORMAT_VERSION, inspectStamp, STAMP_FILE, type Stamp } from './store/stamp.js';
import { stateDirectory } from './store/state-directory.js';
import { type CommitLimits, StateStore } from './store/state-store.js';
import { isOutOfSpace, StorageError, StorageErrorKind } from './store/storage-error.js';
import { checkTableKeys } from './table-keys.js';
import { StateExporter } from './transfer/exporter.js';
import { type ForkOptions, forkState } from './transfer/fork.js';
import { type ImportedState, StateImporter } from './transfer/importer.js';
import { brokenStream } from './transfer/tuples.js';
import { WEIGHT_PER_TURN } from './turn-limits.js';

/**
 * Maximum number of in-flight messages to a peer (etcd's setting), and their maximum weight, which is well below the
 * size of the ring.
 */
const INFLIGHT_MESSAGES_MAX = 512;
const INFLIGHT_BYTES_MAX = 4 * 1024 * 1024;

/** Maximum size of a leader's uncommitted entries, which bounds memory use. Beyond it, clients wait. */
const UNCOMMITTED_BYTES_MAX = 64 * 1024 * 1024;

/** Limits that a simulation varies to make rare events frequent. */
export interface MemberLimits
  extends CommitLimits,
    Pick<RaftLogOptions, 'cacheBytesMax' | 'walFileBytes' | 'moveEntriesMax'> {
  readonly indexSnapshotIntervalMs?: number;
  readonly indexSnapshotIdleDelayMs?: number;
  readonly indexSnapshotBytesPerRecord?: number;
  readonly indexSnapshotRecordsMin?: number;
  readonly indexSnapshotBytesPerTurn?: number;
  readonly lateCommitBytesMax?: number;
  readonly lateCommitIntervalMs?: number;
  readonly inflightMessagesMax?: number;
  readonly messageBytesMax?: number;
  readonly burstWrites?: number;
  readonly burstGapMs?: number;
  readonly standbyStallMs?: number;
  readonly standbyLagMs?: number;
  readonly groupCommitDelayMs?: number;
  readonly deferMs?: number;
  readonly backgroundRecordsPerTurn?: number;
  readonly outputBytesPerTurn?: number;
  readonly defragmentationSliceBytes?: number;
  readonly snapshotFrameBytes?: number;
}

export interface OpenMember {
  /** The boot config, with `directory` pointing to the files in the current format. */
  readonly boot: MemberBoot;
  readonly disk: Disk;
  readonly limits: MemberLimits;
  readonly cells: MetricCells;
  readonly syncTimer: SyncTimer;
  readonly identity: MemberIdentity;
  readonly stamp: Stamp;
  readonly log: RaftLog;
  /** Whether this start bootstrapped the member's log. */
  readonly didBootstrap: boolean;
  readonly raft: Raft;
  /** The newest state generation that was started, whether or not it is current. Each gets a separate directory. */
  newestGeneration: number;
  /** The replicated state and everything that depends on it. An installed snapshot replaces it as a whole. */
  state: OpenState;
}

/** One generation of the state: the store on disk, and everything in memory that was read from it. */
export interface OpenState {
  readonly store: StateStore;
  readonly members: Members;
  readonly checkpoints: Checkpoints;
  readonly applier: Applier;
}

/** Opens or bootstraps the member's stores. Throws StorageError with a message for the operator. */
export function openMember(requested: MemberBoot, disk: Disk, limits: MemberLimits = {}): OpenMember {
  const { identity, initialMembers } = requested;
  const stamp = { clusterId: requested.clusterId, memberId: identity.id, formatVersion: FORMAT_VERSION };
  const boot = { ...requested, directory: migrateDirectory(disk, requested.directory, stamp) };
  if (!boot.mayBootstrap && inspectStamp(disk.files, boot.directory) === undefined) throw lostDataError(boot, disk);
  const cells = new MetricCells(boot.metrics);
  const syncTimer = new SyncTimer();
  const wrote = (bytes: number, writeMs: number, syncMs: number): void => {
    syncTimer.record(bytes, syncMs);
    cells.add(Scalar.walWriteBytes, bytes);
    cells.observe(Histogram.walWrite, writeMs / 1_000);
    cells.observe(Histogram.walFsync, syncMs / 1_000);
    cells.observe(Histogram.walFsyncFine, syncMs / 1_000);
  };
  // A member that joins a cluster starts empty. The leader sends it the log or the state, including its own addition.
  const initial = initialMembers.length > 0 ? bootstrapLog(initialMembers) : undefined;
  const log = RaftLog.open({ ...limits, disk, directory: boot.directory, stamp, initial, wrote });
  let state: OpenState | undefined;
  try {
    const didBootstrap = initial !== undefined && (log.isNew || !log.bootstrapped);
    if (didBootstrap && !log.isNew) log.bootstrap(initial.entries, initial.hardState, initial.confState);
    state = openState(boot, disk, stamp, log, cells);
    if (boot.forcesNewCluster === true) forceNewCluster(boot, log, state);
    const raft = openRaft(boot, log, state, limits);
    return {
      boot,
      disk,
      limits,
      cells,
      syncTimer,
      identity,
      stamp,
      log,
      didBootstrap,
      raft,
      newestGeneration: log.stateGeneration,
      state,
    };
  } catch (error) {
    // The thread may continue to run other members.
    void state?.store.abandon();
    void log.abandon();
    throw error;
  }
}

/** Appends and commits, in a new term, the removal of all other members. */
function forceNewCluster(boot: MemberBoot, log: RaftLog, { store, members }: OpenState): void {
  checkStateIsReplayable(boot, log, store);
  log.reconcile(store.appliedIndex, store.appliedTerm);
  const changes = forcedChanges(boot.identity.id, members.list(), readConfChanges(log, store.appliedIndex));
  if (changes === undefined) {
    const cause = `member ${boot.identity.name} was removed, or has never received the cluster's data`;
    throw new Error(`--force-new-cluster: ${cause}; use the data directory of another member`);
  }
  forceCommit(log, changes, log.initialState().hardState.term + 1);
}

function openRaft(boot: MemberBoot, log: RaftLog, state: OpenState, limits: MemberLimits): Raft {
  checkStateIsReplayable(boot, log, state.store);
  const confState = log.reconcile(state.store.appliedIndex, state.store.appliedTerm);
  return new Raft({
    id: boot.identity.id,
    storage: log,
    electionTicks: electionTicksOf(boot.settings),
    heartbeatTicks: 1,
    preVote: true,
    checkQuorum: true,
    messageBytesMax: limits.messageBytesMax ?? WEIGHT_PER_TURN,
    committedBytesMax: WEIGHT_PER_TURN,
    inflightMessagesMax: limits.inflightMessagesMax ?? INFLIGHT_MESSAGES_MAX,
    inflightBytesMax: INFLIGHT_BYTES_MAX,
    uncommittedBytesMax: UNCOMMITTED_BYTES_MAX,
    appliedIndex: state.store.appliedIndex,
    confState,
    uncertainTerm: log.uncertainTerm,
    prng: new Prng(boot.seed),
  });
}

/** Throws StorageError `inconsistent` if the state is an older copy that the log cannot bring up to date. */
function checkStateIsReplayable(boot: MemberBoot, log: RaftLog, { appliedIndex }: StateStore): void {
  if (appliedIndex >= log.firstIndex() - 1) return;
  const file = dataFileIn(stateDirectory(boot.directory, log.stateGeneration));
  const text = `${file} is out of date: it ends at index ${appliedIndex}, and the log begins at ${log.firstIndex()}`;
  throw new StorageError(StorageErrorKind.Inconsistent, text);
}

/** Applies a configuration change to the member table and to Raft. */
export function applyConfChange({ log, raft, state }: OpenMember, entry: Entry): AppliedConfChange {
  const applied = state.members.applyConfChange(entry.data);
  const confState = raft.applyConfChange(applied.forRaft);
  log.setConfState(confState, entry.index);
  state.applier.applyEmpty(entry);
  // The host stops the thread of a removed member when it learns of the removal. If this member restarted with the
  // previous configuration, it would need the removed member's vote again. Bootstrap entries need no commit. On a
  // full disk the commit waits, and a restart relies on the commit index that the log has stored with the configuration.
  if (applied.requestId !== 0n && state.store.tryCommit()) state.store.commitSync.sync();
  return applied;
}

/**
 * Opens a received state before it is installed: afterwards, a state that does not load would keep the member from ever
 * starting. Throws StorageError, which is `corrupt` if the content is invalid.
 */
export function openReceivedState({ boot, disk, stamp, log, cells }: OpenMember, imported: ImportedState): OpenState {
  try {
    return openState(boot, disk, stamp, log, cells, imported);
  } catch (error) {
    if (error instanceof StorageError && (error.kind === StorageErrorKind.Io || isOutOfSpace(error))) throw error;
    throw brokenStream((error as Error).message);
  }
}

/** Switches to a received state that the log has installed, and discards the previous one. */
export function replaceState(open: OpenMember, received: OpenState): void {
  const previous = open.state.store;
  open.state = received;
  previous.discard();
}

/**
 * Rolls the key space and all in-memory state back to a checkpoint whose small tables were just restored. No copy of
 * the store or its index may be in progress.
 */
export function rollBackState(open: OpenMember, { revision, compactRevision, copy }: RestoredCheckpoint): void {
  const { boot, cells, state } = open;
  const { store, checkpoints, applier: previous } = state;
  if (copy === undefined) previous.mvcc.rollBack(revision, compactRevision);
  else replaceKeySpace(store, copy, compactRevision);
  const members = new Members(store, boot.settings.maxLearners);
  const keySpace = copy === undefined ? { mvcc: previous.mvcc, attachments: previous.lessor.attachments } : undefined;
  const applier = createApplier(boot, store, members, cells, keySpace);
  assert(applier.currentRevision === revision, 'a restore returns to the revision of its checkpoint', { revision });
  open.state = { store, members, checkpoints, applier };
  holdCompactions(open.state);
}

/** Prevents compactions from removing records that checkpoints need. Call it after adding or removing a checkpoint. */
export function holdCompactions({ applier, checkpoints }: OpenState): void {
  applier.holdCompactions(checkpoints.holdsAbove);
}

function openState(
  boot: MemberBoot,
  disk: Disk,
  stamp: Stamp,
  log: RaftLog,
  cells: MetricCells,
  imported?: ImportedState,
): OpenState {
  const store = StateStore.open({
    disk,
    directory: stateDirectory(boot.directory, imported?.generation ?? log.stateGeneration),
    environment: imported?.environment,
    stamp,
    // An empty state can replace a missing one only while the log still has every entry.
    mustExist: log.firstIndex() > 1,
    mapSizeBytes: mapSizeBytes(boot),
    committing: () => log.writeDeferred(),
    committed: (deleteMs, putMs, commitMs) => {
      cells.observe(Histogram.backendCommitRebalance, deleteMs / 1_000);
      cells.observe(Histogram.backendCommitSpill, putMs / 1_000);
      cells.observe(Histogram.backendCommitWrite, commitMs / 1_000);
      cells.observe(Histogram.backendCommit, (deleteMs + putMs + commitMs) / 1_000);
    },
  });
  try {
    const content = imported?.content;
    if (content === undefined) checkTableKeys(store);
    const members = new Members(store, boot.settings.maxLearners);
    const checkpoints = new Checkpoints(store);
    const keySpace = content && {
      mvcc: new Mvcc(store, content.attachments, cells, content.keys),
      attachments: content.attachments,
      leases: content.leases,
    };
    const state = { store, members, checkpoints, applier: createApplier(boot, store, members, cells, keySpace) };
    holdCompactions(state);
    return state;
  } catch (error) {
    void store.abandon();
    throw error;
  }
}

/**
 * Creates a receiver for the state of another member. That state becomes current when the log installs its generation.
 */
export function createImporter(open: OpenMember): StateImporter {
  return new StateImporter({
    disk: open.disk,
    directory: open.boot.directory,
    generation: ++open.newestGeneration,
    stamp: open.stamp,
    mapSizeBytes: mapSizeBytes(open.boot),
    pageBytes: open.state.store.pageBytes(),
  });
}

/**
 * Creates a defragmenter for the state, which must have nothing uncommitted. `retained` selects the records to copy.
 */
export function createDefragmenter(open: OpenMember, retained?: CopiedRecords): Defragmenter {
  return new Defragmenter(open.state.store, {
    disk: open.disk,
    directory: open.boot.directory,
    generation: ++open.newestGeneration,
    stamp: open.stamp,
    mapSizeBytes: mapSizeBytes(open.boot),
    retained,
    sliceBytes: open.limits.defragmentationSliceBytes,
  });
}

/** Commits the state and exports it for another member, with its index, term and configuration. */
export function exportState(open: OpenMember): { exporter: StateExporter; metadata: SnapshotMetadata } {
  const exporter = StateExporter.start(open.state.store, open.limits.snapshotFrameBytes);
  return { exporter, metadata: open.log.metadataAt(exporter.appliedIndex) };
}

/**
 * Creates the stores of a forked cluster from the state, which must have nothing uncommitted. Throws like forkState.
 */
export function forkMember(
  open: OpenMember,
  members: ForkOptions['members'],
  indexSnapshot: IndexSnapshot | undefined,
  rebuiltTerm = 0,
): void {
  const { boot, disk, log, state } = open;
  state.store.commitSync.sync();
  forkState({
    from: stateDirectory(boot.directory, log.stateGeneration),
    metadata: log.metadataAt(state.store.appliedIndex),
    indexSnapshot,
    rebuilt: rebuiltTerm === 0 ? undefined : { term: rebuiltTerm, log },
    clusterId: boot.clusterId,
    members,
    mapSizeBytes: mapSizeBytes(boot),
    disk,
  });
}

/**
 * Returns the error for a member that has lost its log. It may have voted and acknowledged entries, so rejoining with
 * its old id would violate Raft's safety.
 */
function lostDataError({ directory, identity }: MemberBoot, disk: Disk): StorageError {
  const text =
    disk.files.list(directory).length > 0
      ? `${join(directory, STAMP_FILE)} is missing`
      : `the data of member ${identity.name} is gone from ${directory}`;
  return new StorageError(StorageErrorKind.Inconsistent, text);
}

function mapSizeBytes(boot: MemberBoot): number {
  const quota = boot.settings.quotaBackendBytes;
  return mapSizeFor(quota === 0 ? QUOTA_BYTES_DEFAULT : quota);
}
