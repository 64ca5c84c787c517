/**
 * Mutants: well-known bugs that mutant-loader.ts injects while kvorum is loaded, to measure what the simulator can
 * find. They are not in the sources, so they cost nothing and cannot be enabled in production.
 *
 * A mutant replaces one fragment of a compiled file. A test checks that each fragment occurs exactly once.
 */
import type { Fault, FaultKind, FinalCheck, Plan } from './plan.js';

export interface Mutant {
  /** Path relative to dist/src/member, without the extension. */
  readonly file: string;
  readonly from: string;
  readonly to: string;
  /** The checkers that are expected to find the mutant. */
  readonly by: readonly CheckerName[];
  /** Overrides of the generated plan, for a bug that random plans would not reach. */
  readonly plan?: Partial<Plan>;
  /** The seed of a run that exposes the bug. A search starts there. */
  readonly seed: number;
}

/**
 * A checker's name, `invariant` for an assertion, `disk` for data that cannot be opened, or `TypeError` for a crash.
 */
type CheckerName =
  | 'invariant'
  | 'disk'
  | 'TypeError'
  | 'progress'
  | 'hashes'
  | 'events'
  | 'watches'
  | 'responses'
  | 'real time'
  | 'search'
  | 'leases'
  | 'locks'
  | 'logins'
  | 'snapshots'
  | 'checkpoints'
  | 'logs'
  | 'index'
  | 'leaks';

/** Client calls in a run of `npm run simulate`. */
export const DEFAULT_CALLS = 200;

const ANY_READ = ['real time', 'search', 'responses'] as const;
const ANY_LOSS = [
  'invariant',
  'disk',
  'events',
  'responses',
  'hashes',
  'logs',
  'index',
  'progress',
  'checkpoints',
] as const;
const LOST_WRITE = [...ANY_LOSS, ...ANY_READ];

/**
 * Isolates leaders while they are paused, so that they resume without knowing of their successor. These seeds select
 * the leader, an isolation of 7.7 s and a pause of 4.3 s.
 */
const STALE_LEADERS = [30, 70, 110, 150, 180].flatMap((after): Fault[] => [
  { kind: 'isolated', after, seed: 32 },
  { kind: 'pause', after, seed: 67 },
]);

/** Damages a record while a member that has led an earlier term lacks it. */
const FORMER_LEADERS = [10, 50, 90, 130, 170].flatMap((after): Fault[] => [
  { kind: 'leader transfer', after, seed: after },
  { kind: 'damaged last holder', after: after + 10, seed: after },
]);

/** A run that is long enough for several changes of the guest's permission. */
const LOGINS: Partial<Plan> = { logins: true, clients: 1, thinkTimeMs: 200, faults: [] };

/** A plan that repeats one kind of fault, for mutants that only this fault exposes. */
function repeated(kind: FaultKind): Partial<Plan> {
  return { members: 3, thinkTimeMs: 200, faults: [10, 50, 90, 130, 170].map(after => ({ kind, after, seed: after })) };
}

/** A short plan without faults that ends with one check. */
function onlyCheck(check: FinalCheck): Partial<Plan> {
  return { members: 3, calls: 50, faults: [], finalChecks: [check] };
}

const SHORT_LOG = { snapshotCount: 5, snapshotCatchUpEntries: 1 };

export const MUTANTS: Readonly<Record<string, Mutant>> = {
  'a vote is not written to disk': {
    file: 'server/ready',
    from: 'this.#open.log.append(entries, hardState, mustSync);',
    to: 'this.#open.log.append(entries, hardState, mustSync && entries.length > 0);',
    by: ANY_LOSS,
    plan: repeated('competing candidates'),
    seed: 1,
  },
  'entries of older terms are committed by counting': {
    file: 'raft/replication',
    from: 'index < core.termStartIndex || ',
    to: '',
    by: ANY_LOSS,
    seed: 7,
  },
  'a member votes twice in a term': {
    file: 'raft/election',
    from: 'const mayVote = core.vote === message.from ||',
    to: 'const mayVote = true ||',
    by: ['invariant'],
    plan: repeated('competing candidates'),
    seed: 3,
  },
  'a vote is granted to a candidate with a shorter log': {
    file: 'raft/election',
    from: 'mayVote && core.log.isUpToDate(message.index, message.logTerm)',
    to: 'mayVote',
    by: ANY_LOSS,
    seed: 23,
  },
  'a leader is elected without a majority': {
    file: 'raft/quorum',
    from: 'if (granted >= needed ||',
    to: 'if (granted >= needed - 1 ||',
    by: ['invariant', ...ANY_READ],
    seed: 8,
  },
  'one acknowledgment commits an entry': {
    file: 'raft/quorum',
    from: 'return scratch[majority(count) - 1];',
    to: 'return scratch[0];',
    by: [...ANY_LOSS, ...ANY_READ],
    seed: 33,
  },
  'reads skip the quorum check': {
    file: 'raft/reads',
    from: 'core.reads.add(from, context, core.log.committed);',
    to: 'return respond(core, from, context, core.log.committed);',
    // Lease renewals are confirmed in the same way as reads.
    by: [...ANY_READ, 'leases'],
    seed: 49,
  },
  'reads are served before the leader commits in its term': {
    file: 'raft/reads',
    from: 'if (core.log.committed < core.termStartIndex)',
    to: 'if (false)',
    by: ['invariant'],
    seed: 1,
  },
  'delayed heartbeat responses confirm later reads': {
    file: 'raft/reads',
    from: 'Math.min(core.tracker.echoedPosition(), core.reads.newestPosition())',
    to: 'core.reads.newestPosition()',
    by: ANY_READ,
    plan: repeated('delayed heartbeats'),
    seed: 9,
  },
  'entries are acknowledged before they are persisted': {
    file: 'server/ready',
    from: 'this.#send(ready.sendNow, ready);',
    to: 'this.#send(ready.sendNow, ready); this.#send(ready.sendAfterPersist.splice(0)); peers.flush();',
    by: ANY_LOSS,
    seed: 79,
  },
  'a non-quorum follower acknowledges deferred entries': {
    file: 'batching/deferred-append',
    from: 'this.#log.writeDeferred();',
    to: '',
    by: ANY_LOSS,
    plan: { clients: 6, limits: { burstWrites: 1 } },
    seed: 35,
  },
  'the acknowledgement of deferred entries is held for only one turn': {
    file: 'server/ready',
    from: 'const isDeferred = this.batcher.tryDefer(ready, nowMs);',
    to: 'const isDeferred = this.batcher.tryDefer(ready, nowMs); if (isDeferred) this.batcher.tryHoldAcks(ready);',
    by: ANY_LOSS,
    plan: { ...repeated('power'), syncMs: [20], limits: {} },
    seed: 7,
  },
  'a delayed proposal is also appended at once': {
    file: 'batching/group-commit-delay',
    from: 'this.#forwarded.push(message);',
    to: 'this.#forwarded.push(message); if (this.#raft.committedIndex < this.#index) this.#raft.step(message);',
    by: [...ANY_READ, 'events'],
    plan: { members: 3, clients: 6, calls: 50, faults: [], syncMs: [20] },
    seed: 1,
  },
  'the state is committed before the deferred entries': {
    file: 'open',
    from: 'committing: () => log.writeDeferred(),',
    to: '',
    by: ['disk'],
    plan: { clients: 6, limits: { burstWrites: 1, deferMs: 300 } },
    seed: 6,
  },
  'a follower commits entries that it has not matched': {
    file: 'raft/follower',
    from: 'log.commitTo(Math.min(message.commit, matched));',
    to: 'log.commitTo(Math.min(message.commit, log.lastIndex()));',
    by: ANY_LOSS,
    plan: { ...repeated('divergent logs'), settings: {}, limits: { messageBytesMax: 1 } },
    seed: 1,
  },
  'a follower acknowledges entries that it has not matched': {
    file: 'raft/follower',
    from: 'response.index = matched;',
    to: 'response.index = log.lastIndex();',
    by: ANY_LOSS,
    seed: 11,
  },
  'conflicting entries are not truncated': {
    file: 'raft/raft-log',
    from: 'if (entry.index > last || this.term(entry.index) !== entry.term)',
    to: 'if (entry.index > last)',
    by: ANY_LOSS,
    seed: 14,
  },
  'appends skip the check of the previous entry': {
    file: 'raft/raft-log',
    from: 'if (!this.matches(prevIndex, prevTerm))',
    to: 'if (prevIndex > this.lastIndex())',
    // Members with different logs give one revision to two writes.
    by: [...ANY_LOSS, 'real time'],
    seed: 27,
  },
  'heartbeats commit more than the follower has': {
    file: 'raft/replication',
    from: 'Math.min(progress.match, core.log.committed);',
    to: 'core.log.committed;',
    by: ['invariant'],
    seed: 3,
  },
  'the log is not synced': {
    file: 'log/wal-file',
    from: 'const writtenMs = performance.now();\n        this.#files.datasync(this.#handle);',
    to: 'const writtenMs = performance.now();',
    by: ANY_LOSS,
    seed: 1,
  },
  'WAL checksums are not verified': {
    file: 'log/wal-file',
    from: 'if (view.getUint32(at, true) !== crc32c(bytes.subarray(at + 4, end), header.seed))',
    to: 'if (false)',
    by: [...ANY_LOSS],
    seed: 8,
  },
  'a WAL file is reused too early': {
    file: 'log/write-ahead-log',
    from: 'return this.otherLastSequence >= this.#flushed;',
    to: 'return false;',
    by: ANY_LOSS,
    seed: 1,
  },
  'term and vote are not read back': {
    file: 'log/raft-log',
    from: 'this.#hardState = { ...hardState, commit: Math.max(hardState.commit, this.#hardState.commit) };',
    to: 'this.#hardState = { ...this.#hardState, commit: Math.max(hardState.commit, this.#hardState.commit) };',
    by: ANY_LOSS,
    seed: 37,
  },
  'the log is compacted beyond the state on disk': {
    file: 'server/storage-maintenance',
    from: 'const compactIndex = store.durableAppliedIndex - snapshotCatchUpEntries;',
    to: 'const compactIndex = store.appliedIndex;',
    by: ['disk', 'invariant'],
    seed: 8,
  },
  'the log is compacted up to a commit that is not durable': {
    file: 'store/state-store',
    from: 'this.commitSync.whenDurable(',
    to: '(callback => callback())(',
    by: ['disk', 'invariant'],
    plan: { ...repeated('power'), settings: SHORT_LOG },
    seed: 1,
  },
  'a WAL file is reused before the move of its records is durable': {
    file: 'log/raft-log',
    from: 'this.#wal.otherLastSequence >= this.#durableSequence',
    to: 'false',
    by: ['disk'],
    seed: 1,
  },
  'a start trusts the newest commit': {
    file: 'store/durable-meta',
    from: 'const meta = this.readDurable();',
    to: 'const meta = undefined;',
    by: ['disk'],
    seed: 3,
  },
  'the pages of the durable commit are reused': {
    file: 'store/commit-sync',
    from: 'meta: this.#pages.readLast(), unpin: this.#pin()',
    to: 'meta: this.#pages.readLast(), unpin: () => {}',
    by: ['disk'],
    seed: 2,
  },
  'a commit counts as durable before its copy is on disk': {
    file: 'store/commit-sync',
    from: '!syncing.hasEnded()',
    to: '!syncing.hasCopy && !syncing.hasEnded()',
    by: ['disk', 'invariant'],
    seed: 2,
  },
  'the applied index is saved before its effects': {
    file: 'store/state-store',
    from: 'encodeApplied({ index: this.#appliedIndex,',
    to: 'encodeApplied({ index: this.#appliedIndex + 1,',
    by: ANY_LOSS,
    seed: 2,
  },
  'the applied index is saved after its effects': {
    file: 'store/state-store',
    from: 'encodeApplied({ index: this.#appliedIndex,',
    to: 'encodeApplied({ index: Math.max(0, this.#appliedIndex - 1),',
    by: ANY_LOSS,
    seed: 1,
  },
  'a defragmentation saves a wrong applied index': {
    file: 'store/defragmenter',
    from: 'encodeApplied({ index, term })',
    to: 'encodeApplied({ index: index + 1, term })',
    by: ANY_LOSS,
    seed: 35,
  },
  'a received state keeps an older applied index': {
    file: 'transfer/importer',
    from: 'encodeApplied({ index, term })',
    to: 'encodeApplied({ index: index - 1, term })',
    by: ANY_LOSS,
    seed: 2,
  },
  'the comparison EQUAL also accepts less': {
    file: 'mvcc/txn',
    from: 'return order === 0;',
    to: 'return order <= 0;',
    by: ['responses'],
    seed: 1,
  },
  'puts forget the previous value': {
    file: 'mvcc/txn',
    from: 'return { revision, prevKv };',
    to: 'return { revision, prevKv: undefined };',
    by: ['responses', 'search'],
    seed: 1,
  },
  'members without a waiting client skip deletions': {
    file: 'mvcc/txn',
    from: 'const prevKvs = [];',
    to: 'const prevKvs = []; if (!budget.collects) return { revision: mvcc.readRevision, deleted: 0, prevKvs };',
    by: [...ANY_LOSS, ...ANY_READ],
    seed: 1,
  },
  'a revoked lease leaves one of its keys': {
    file: 'apply/leases',
    from: 'for (const slot of slots)',
    to: 'for (const slot of slots.slice(1))',
    by: ['invariant'],
    seed: 1,
  },
  'a compaction forgets the deletion at its revision': {
    file: 'mvcc/compaction',
    from: 'const kept = !tombstone || main === this.revision;',
    to: 'const kept = !tombstone;',
    by: ['watches', 'events', 'progress'],
    seed: 55,
  },
  'a compaction removes the newest value': {
    file: 'mvcc/compaction',
    from: 'if (position === -1)',
    to: 'if (position === -1 || main === this.revision)',
    by: [...ANY_LOSS, ...ANY_READ, 'watches'],
    seed: 19,
  },
  'a watcher that catches up skips a revision': {
    file: 'watch/catch-up',
    from: 'advance(watcher, end);',
    to: 'advance(watcher, end + 1);',
    by: ['watches', 'invariant', 'progress', 'events'],
    seed: 20,
  },
  'a watcher receives an event twice': {
    file: 'watch/live',
    from: 'if (watcher.next > lastMain)',
    to: 'if (false)',
    by: ['watches', 'invariant', 'events'],
    seed: 2,
  },
  'watches rewind after a snapshot': {
    file: 'watch/watch-hub',
    from: 'Math.max(watcher.next, next)',
    to: '1',
    by: ['watches', 'events', 'invariant'],
    seed: 6,
  },
  'watches are forgotten after a snapshot': {
    file: 'watch/watch-hub',
    from: 'this.#catchUp.restart();\n        this.#listen();',
    to: 'this.#catchUp.restart();',
    by: ['progress', 'watches'],
    seed: 3,
  },
  'progress overtakes events': {
    file: 'watch/watch-hub',
    from: 'watcher.state === WatcherState.Synced && watcher.start <= currentRevision',
    to: 'true',
    by: ['watches'],
    seed: 1,
  },
  'a lease expires at half its TTL': {
    file: 'lease/lessor',
    from: 'if (this.#primary)\n            this.#extend(lease, this.#nowMs + lease.ttlSeconds * 1_000);',
    to: 'if (this.#primary)\n            this.#extend(lease, this.#nowMs + lease.ttlSeconds * 500);',
    by: ['leases'],
    seed: 3,
  },
  'a new leader does not extend leases': {
    file: 'lease/lessor',
    from: '(remainingSeconds > 0 ? remainingSeconds : ttlSeconds) * 1_000 + extendMs',
    to: '500',
    by: ['leases'],
    seed: 2,
  },
  'renewals are acknowledged but not applied': {
    file: 'lease/lessor',
    from: 'this.#extend(lease, this.#nowMs + lease.ttlSeconds * 1_000);\n        const clearsCheckpoint',
    to: 'const clearsCheckpoint',
    by: ['leases'],
    seed: 10,
  },
  'a leader renews leases without confirming its leadership': {
    file: 'calls/lease',
    from: 'const isRecent = this.#nowMs - reads.leaderConfirmedMs < open.boot.settings.electionTimeoutMs / 2;',
    to: 'const isRecent = true;',
    by: ['leases'],
    plan: { members: 3, clients: 6, thinkTimeMs: 3_000, faults: STALE_LEADERS, settings: {}, limits: {} },
    seed: 4,
  },
  'an entry is proposed twice': {
    file: 'pending/proposals',
    from: "raft.propose(entries) === 'dropped'",
    to: "(raft.propose(entries), raft.propose(entries)) === 'dropped'",
    by: ['responses', 'invariant', 'search'],
    seed: 1,
  },
  'a duplicated message is a second write': {
    file: 'peer-links',
    from: 'if (proposed.has(id))',
    to: 'if (false)',
    by: ['responses'],
    plan: repeated('lossy'),
    seed: 1,
  },
  'a recovered record is trusted to be on disk': {
    file: 'log/raft-log',
    from: 'wal.rewriteLastRecord(recovered);',
    to: '',
    by: ANY_LOSS,
    plan: repeated('power after a failed sync'),
    seed: 1,
  },
  'a received state that is not installed stays on disk': {
    file: 'server/snapshots',
    from: 'this.#received?.state.store.discard();',
    to: '',
    by: ['leaks'],
    plan: { ...repeated('lossy'), settings: SHORT_LOG },
    seed: 38,
  },
  'a snapshot keeps its view of the store': {
    file: 'calls/snapshot',
    from: 'this.exporter.close();',
    to: '',
    by: ['leaks'],
    seed: 4,
  },
  'reads are served before the read index is applied': {
    file: 'pending/reads',
    from: 'batch.index = index;',
    to: 'batch.index = 0;',
    by: ANY_READ,
    seed: 8,
  },
  'an uncertain vote counts as a normal one': {
    file: 'raft/election',
    from: "message.uncertain ? 'uncertain' : !message.reject",
    to: '!message.reject',
    by: LOST_WRITE,
    plan: repeated('damaged last holder'),
    seed: 1,
  },
  'an uncertain candidate counts its own vote as a normal one': {
    file: 'raft/election',
    from: "mayHaveLostMoreThan(core, core.log.lastTerm()) ? 'uncertain' : true",
    to: 'true',
    by: LOST_WRITE,
    plan: repeated('damaged last holder'),
    seed: 3,
  },
  'the uncertain term is not stored': {
    file: 'log/uncertain-term',
    from: 'writeFileDurably(this.#files, this.#path, bytes);',
    to: '',
    by: LOST_WRITE,
    plan: repeated('damaged last holder'),
    seed: 1,
  },
  'an unreadable last record counts as unwritten': {
    file: 'log/wal-file',
    from: 'if (!isLinked && !isNumbered)',
    to: 'if (true)',
    by: LOST_WRITE,
    plan: repeated('damaged last holder'),
    seed: 3,
  },
  'a sole voter does not mark its records as complete': {
    file: 'log/raft-log',
    from: 'this.#wal.markComplete()',
    to: 'undefined',
    by: LOST_WRITE,
    plan: { ...repeated('damaged last record'), members: 1 },
    seed: 1,
  },
  'an uncertain member stays in its term': {
    file: 'raft/uncertain-log',
    from: 'if (core.term <= term)',
    to: 'if (false)',
    by: LOST_WRITE,
    plan: repeated('damaged last record'),
    seed: 4,
  },
  'uncertain votes never count': {
    file: 'raft/quorum',
    from: 'missing + rejected === 0',
    to: 'voters.length === 0',
    by: ['progress'],
    plan: repeated('torn blackout'),
    seed: 1,
  },
  'uncertain votes do not count for the leader of the uncertain term': {
    file: 'raft/election',
    from: 'message.context = core.ledTerm;',
    to: '',
    by: ['progress'],
    plan: repeated('torn write in a bare majority'),
    seed: 1,
  },
  'uncertain votes count for the leader of any term': {
    file: 'raft/uncertain-log',
    from: 'ledTerm < core.uncertainTerm',
    to: 'ledTerm === 0',
    by: LOST_WRITE,
    plan: { members: 3, thinkTimeMs: 200, faults: FORMER_LEADERS },
    seed: 1,
  },
  'the header of a WAL record is written first': {
    file: 'log/wal-file',
    from: 'isInOnePage && ',
    to: '',
    by: ['logs'],
    plan: repeated('killed write in a bare majority'),
    seed: 1,
  },
  'a vote is written once': {
    file: 'log/raft-log',
    from: 'if (hardState !== undefined && this.#changesTermOrVote(hardState))',
    to: 'if (false)',
    by: LOST_WRITE,
    plan: repeated('damaged vote'),
    seed: 1,
  },
  'a rollback keeps the old index snapshot': {
    file: 'store/state-store',
    from: 'if (this.#indexSnapshotEndMain > main)',
    to: 'if (false)',
    by: [...LOST_WRITE, 'TypeError'],
    plan: { ...repeated('checkpoints'), limits: { indexSnapshotRecordsMin: 1 } },
    seed: 1,
  },
  'a rollback keeps an index snapshot that was written during the undone changes': {
    file: 'store/state-store',
    from: 'if (this.#indexSnapshotEndMain > main)',
    to: 'if (this.#indexSnapshot?.revision > main)',
    by: ['index'],
    plan: {
      ...repeated('checkpoint in an index snapshot'),
      limits: { indexSnapshotRecordsMin: 1, indexSnapshotBytesPerTurn: 1 },
    },
    seed: 1,
  },
  'an index snapshot loses the sign of a lease id': {
    file: 'mvcc/index-snapshot',
    from: 'BigInt(attached[at + 1]) << 32n',
    to: 'BigInt(attached[at + 1] >>> 0) << 32n',
    by: ANY_LOSS,
    seed: 2,
  },
  'a put is applied without its permission check': {
    file: 'apply/auth-layer',
    from: 'this.#permissions.checkPut(context.identity, request)',
    to: 'undefined',
    by: ['logins'],
    plan: LOGINS,
    seed: 1,
  },
  'a changed role keeps its cached permissions': {
    file: 'auth/auth-store',
    from: 'this.#permissionCache.clear();',
    to: '',
    by: ['logins'],
    plan: LOGINS,
    seed: 1,
  },
  'only the newest checkpoint holds back compaction': {
    file: 'checkpoints',
    from: '...holding.map(',
    to: '...holding.slice(-1).map(',
    by: ['invariant'],
    seed: 85,
  },
  'a restore keeps a checkpoint of the same revision with a later compaction': {
    file: 'checkpoints',
    from: ' || other.compactRevision > checkpoint.compactRevision',
    to: '',
    by: ['hashes'],
    plan: repeated('twin checkpoints'),
    seed: 1,
  },
  'a snapshot stores the commit index of the entries after it': {
    file: 'log/raft-log',
    from: 'vote, commit: index }',
    to: 'vote, commit: Math.max(state.commit, index) }',
    by: ['invariant', 'disk'],
    plan: { ...repeated('leader change after a snapshot'), settings: SHORT_LOG },
    seed: 18,
  },
  'request IDs derive from 16 bits of the member ID and the time': {
    file: 'server/services',
    from: 'boot.requestIdSeed',
    to: '((open.identity.id & 0xffffn) << 48n) | BigInt((Date.now() % 2 ** 40) * 256)',
    by: [...ANY_READ, 'events'],
    plan: { members: 3, clients: 6, thinkTimeMs: 1, memberIdStep: 2 ** 32, faults: [] },
    seed: 6,
  },
  'a restarted member ignores the auth changes in its log': {
    file: 'calls/startup-barrier',
    from: 'required = index;',
    to: ';',
    by: ['logins'],
    plan: { ...onlyCheck('a lone restart'), logins: true },
    seed: 1,
  },
  'an auth change is acknowledged before it is in the log': {
    file: 'server/committed',
    from: 'this.#open.log.writeDeferred();',
    to: ';',
    by: ['logins'],
    plan: { ...onlyCheck('a lone restart'), logins: true, limits: { burstWrites: 1, burstGapMs: 200, deferMs: 300 } },
    seed: 39,
  },
  'a lost chunk of a snapshot is not sent again': {
    file: 'transfer/send-window',
    from: 'chunk.sentWith = undefined;',
    to: '',
    by: ['progress'],
    plan: { ...onlyCheck('a snapshot over lossy links'), settings: SHORT_LOG, limits: { snapshotFrameBytes: 100 } },
    seed: 2,
  },
  'a membership change does not expect a full disk': {
    file: 'open',
    from: 'state.store.tryCommit()',
    to: '!state.store.commit()',
    by: ['disk'],
    plan: repeated('full disk in a membership change'),
    seed: 1,
  },
  'a rejected write keeps the spare file': {
    file: 'store/space-policy',
    from: 'this.#recordRejection(bytes);',
    to: '',
    by: ['disk'],
    plan: repeated('full disk'),
    seed: 1,
  },
  'hashes starve a compaction': {
    file: 'mvcc/background',
    from: 'this.#isHashNext || !mayCompact',
    to: 'true',
    by: ['progress'],
    plan: { ...onlyCheck('competing background jobs'), limits: { backgroundRecordsPerTurn: 10 } },
    seed: 1,
  },
  'defragmentations starve a compaction': {
    file: 'background/defragmentation',
    from: 'applier.mustCompactFirst &&',
    to: 'false &&',
    by: ['progress'],
    plan: { ...onlyCheck('competing background jobs'), limits: { backgroundRecordsPerTurn: 2 } },
    seed: 1,
  },
};
