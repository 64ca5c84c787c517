/**
 * Known mistakes of this field, to be planted into the product while it is loaded (plant-loader.ts): what a simulation
 * is worth is what it finds. Nothing of them is in the sources, so they cost nothing and cannot be switched on
 * elsewhere.
 *
 * A plant replaces one piece of a compiled file. A test holds that each piece is there exactly once.
 */
import type { Fault, FaultKind, Plan } from './plan.js';

export interface Plant {
  /** Below dist/src/member, without its ending. */
  readonly file: string;
  readonly from: string;
  readonly to: string;
  /** Who is expected to find it. */
  readonly by: readonly Finder[];
  /** What such a life has instead of what its seed says: without it nobody would ever meet the mistake. */
  readonly plan?: Partial<Plan>;
  /** For a mistake that the product once had: a life that shows it. The hunt begins there, for some take thousands. */
  readonly life?: { readonly seed: number; readonly calls: number };
}

/** Judges by name, `law` for an assertion, `disk` for a member that cannot open its data, `TypeError` for a crash. */
type Finder =
  | 'law'
  | 'disk'
  | 'TypeError'
  | 'progress'
  | 'hashes'
  | 'events'
  | 'watches'
  | 'answers'
  | 'real time'
  | 'search'
  | 'leases'
  | 'locks'
  | 'logins'
  | 'snapshots'
  | 'checkpoints'
  | 'logs'
  | 'leaks';

const anyRead = ['real time', 'search', 'answers'] as const;
const anyLoss = ['law', 'disk', 'events', 'answers', 'hashes', 'logs', 'progress', 'checkpoints'] as const;
const lostWrite = [...anyLoss, ...anyRead];

/**
 * Leaders are cut off while they stand still: when they go on, they have not heard that somebody else leads. These
 * seeds choose the leader, 7.7 s and 4.3 s.
 */
const lateLeaders = [30, 70, 110, 150, 180].flatMap((after): Fault[] => [
  { kind: 'isolated', after, seed: 32 },
  { kind: 'pause', after, seed: 67 },
]);

/** A plan that repeats one kind of fault, for mutants that only this fault exposes. */
function repeated(kind: FaultKind): Partial<Plan> {
  return { members: 3, restMs: 200, faults: [10, 50, 90, 130, 170].map(after => ({ kind, after, seed: after })) };
}

export const plants: Readonly<Record<string, Plant>> = {
  'a vote is not written to disk': {
    file: 'server/ready',
    from: 'this.#open.log.append(entries, hardState, mustSync);',
    to: 'this.#open.log.append(entries, hardState, mustSync && entries.length > 0);',
    by: anyLoss,
    plan: repeated('duel'),
  },
  'entries of older terms are committed by counting': {
    file: 'raft/replication',
    from: 'index < core.termStartIndex || ',
    to: '',
    by: anyLoss,
  },
  'two votes in a term': {
    file: 'raft/election',
    from: 'const mayVote = core.vote === message.from ||',
    to: 'const mayVote = true ||',
    by: ['law'],
    plan: repeated('duel'),
  },
  'a vote for a shorter log': {
    file: 'raft/election',
    from: 'mayVote && core.log.isUpToDate(message.index, message.logTerm)',
    to: 'mayVote',
    by: anyLoss,
  },
  'a leader by less than a majority': {
    file: 'raft/quorum',
    from: 'if (granted >= needed ||',
    to: 'if (granted >= needed - 1 ||',
    by: ['law', ...anyRead],
  },
  'a commit by one acknowledgement': {
    file: 'raft/quorum',
    from: 'return scratch[majority(count) - 1];',
    to: 'return scratch[0];',
    by: [...anyLoss, ...anyRead],
  },
  'reads without asking the others': {
    file: 'raft/reads',
    from: 'core.reads.add(from, context, core.log.committed);',
    to: 'return respond(core, from, context, core.log.committed);',
    // Renewals of leases are confirmed as reads are.
    by: [...anyRead, 'leases'],
  },
  'reads before a commit of the own term': {
    file: 'raft/reads',
    from: 'if (core.log.committed < core.termStartIndex)',
    to: 'if (false)',
    by: ['law'],
  },
  'late echoes confirm later reads': {
    file: 'raft/reads',
    from: 'Math.min(core.tracker.echoedPosition(), core.reads.newestPosition())',
    to: 'core.reads.newestPosition()',
    by: anyRead,
    plan: repeated('echoes'),
  },
  'acknowledged before it is written': {
    file: 'server/ready',
    from: 'this.#send(ready.sendNow);',
    to: 'this.#send(ready.sendNow); this.#send(ready.sendAfterPersist.splice(0)); peers.flush();',
    by: anyLoss,
  },
  'a spare follower acknowledges what it has deferred': {
    file: 'batching/deferred-append',
    from: 'this.#log.writeDeferred();',
    to: '',
    by: anyLoss,
    plan: { clients: 6, limits: { burstWrites: 1 } },
  },
  'the state is committed before the deferred entries': {
    file: 'open',
    from: 'committing: () => log.writeDeferred(),',
    to: '',
    by: ['disk'],
    plan: { clients: 6, limits: { burstWrites: 1, deferMs: 300 } },
  },
  'a follower commits what it has not compared': {
    file: 'raft/follower',
    from: 'log.commitTo(Math.min(message.commit, matched));',
    to: 'log.commitTo(Math.min(message.commit, log.lastIndex()));',
    by: anyLoss,
  },
  'a follower acknowledges what it has not compared': {
    file: 'raft/follower',
    from: 'response.index = matched;',
    to: 'response.index = log.lastIndex();',
    by: anyLoss,
  },
  'entries of another leader stay': {
    file: 'raft/raft-log',
    from: 'if (entry.index > last || this.term(entry.index) !== entry.term)',
    to: 'if (entry.index > last)',
    by: anyLoss,
  },
  'appended without a look at the entry before': {
    file: 'raft/raft-log',
    from: 'if (!this.matches(prevIndex, prevTerm))',
    to: 'if (prevIndex > this.lastIndex())',
    // Members with different logs give one revision to two writes.
    by: [...anyLoss, 'real time'],
  },
  'heartbeats commit more than the follower has': {
    file: 'raft/replication',
    from: 'Math.min(progress.match, core.log.committed);',
    to: 'core.log.committed;',
    by: ['law'],
  },
  'the log is not synced': {
    file: 'log/wal-file',
    from: 'const writtenMs = performance.now();\n        this.#files.datasync(this.#handle);',
    to: 'const writtenMs = performance.now();',
    by: anyLoss,
  },
  'checksums of the log are not looked at': {
    file: 'log/wal-file',
    from: 'if (view.getUint32(at, true) !== crc32c(bytes.subarray(at + 4, end), header.seed))',
    to: 'if (false)',
    by: [...anyLoss],
  },
  'a log file is used again too early': {
    file: 'log/write-ahead-log',
    from: 'return this.#lastSequences[1 - this.#current] >= this.#flushed;',
    to: 'return false;',
    by: anyLoss,
  },
  'term and vote are not read back': {
    file: 'log/raft-log',
    from: 'this.#hardState = { ...hardState, commit: Math.max(hardState.commit, this.#hardState.commit) };',
    to: 'this.#hardState = { ...this.#hardState, commit: Math.max(hardState.commit, this.#hardState.commit) };',
    by: anyLoss,
  },
  'the log is compacted beyond the state on disk': {
    file: 'server/storage-maintenance',
    from: 'const compactIndex = store.durableAppliedIndex - snapshotCatchUpEntries;',
    to: 'const compactIndex = store.appliedIndex;',
    by: ['disk', 'law'],
  },
  'the applied index is saved before its effects': {
    file: 'store/state-store',
    from: 'encodeApplied({ index: this.#appliedIndex,',
    to: 'encodeApplied({ index: this.#appliedIndex + 1,',
    by: anyLoss,
  },
  'the applied index is saved behind its effects': {
    file: 'store/state-store',
    from: 'encodeApplied({ index: this.#appliedIndex,',
    to: 'encodeApplied({ index: Math.max(0, this.#appliedIndex - 1),',
    by: anyLoss,
  },
  'a defragmentation saves a wrong applied index': {
    file: 'store/defragmenter',
    from: 'encodeApplied({ index, term })',
    to: 'encodeApplied({ index: index + 1, term })',
    by: anyLoss,
  },
  'a received state keeps an older applied index': {
    file: 'transfer/importer',
    from: 'encodeApplied({ index, term })',
    to: 'encodeApplied({ index: index - 1, term })',
    by: anyLoss,
  },
  'equal means equal or less': {
    file: 'mvcc/txn',
    from: 'return order === 0;',
    to: 'return order <= 0;',
    by: ['answers'],
  },
  'puts forget the previous value': {
    file: 'mvcc/txn',
    from: 'prevKv: request.prevKv ? prevKv : undefined',
    to: 'prevKv: undefined',
    by: ['answers', 'search'],
  },
  'members where nobody waits delete nothing': {
    file: 'mvcc/txn',
    from: 'const prevKvs = [];',
    to: 'const prevKvs = []; if (!wanted) return { revision: mvcc.readRevision, deleted: 0, prevKvs };',
    by: [...anyLoss, ...anyRead],
  },
  'a lease ends without one of its keys': {
    file: 'apply/leases',
    from: 'for (const slot of slots)',
    to: 'for (const slot of slots.slice(1))',
    by: ['law'],
  },
  'a compaction forgets the deletion at its revision': {
    file: 'mvcc/compaction',
    from: 'const kept = !tombstone || main === this.revision;',
    to: 'const kept = !tombstone;',
    by: ['watches', 'events', 'progress'],
  },
  'a compaction takes the newest value': {
    file: 'mvcc/compaction',
    from: 'if (position === -1)',
    to: 'if (position === -1 || main === this.revision)',
    by: [...anyLoss, ...anyRead, 'watches'],
  },
  'a watcher that catches up skips a revision': {
    file: 'watch/catch-up',
    from: 'advance(watcher, end);',
    to: 'advance(watcher, end + 1);',
    by: ['watches', 'law', 'progress', 'events'],
  },
  'a watcher hears an event twice': {
    file: 'watch/live',
    from: 'if (watcher.next > lastMain)',
    to: 'if (false)',
    by: ['watches', 'law', 'events'],
  },
  'watches go back behind a snapshot': {
    file: 'watch/watch-hub',
    from: 'Math.max(watcher.next, next)',
    to: '1',
    by: ['watches', 'events', 'law'],
  },
  'watches are forgotten behind a snapshot': {
    file: 'watch/watch-hub',
    from: 'this.#catchUp.restart();\n        this.#listen();',
    to: 'this.#catchUp.restart();',
    by: ['progress', 'watches'],
  },
  'progress overtakes events': {
    file: 'watch/watch-hub',
    from: 'watcher.state === WatcherState.Synced && watcher.start <= currentRevision',
    to: 'true',
    by: ['watches'],
  },
  'a lease ends at half its time': {
    file: 'lease/lessor',
    from: 'if (this.#primary)\n            this.#extend(lease, this.#nowMs + lease.ttlSeconds * 1_000);',
    to: 'if (this.#primary)\n            this.#extend(lease, this.#nowMs + lease.ttlSeconds * 500);',
    by: ['leases'],
  },
  'a new leader gives leases no new time': {
    file: 'lease/lessor',
    from: '(remainingSeconds > 0 ? remainingSeconds : ttlSeconds) * 1_000 + extendMs',
    to: '500',
    by: ['leases'],
  },
  'renewals are answered and not made': {
    file: 'lease/lessor',
    from: 'this.#extend(lease, this.#nowMs + lease.ttlSeconds * 1_000);\n        const clearsCheckpoint',
    to: 'const clearsCheckpoint',
    by: ['leases'],
  },
  'a leader renews without asking whether it leads': {
    file: 'calls/lease',
    from: 'const isRecent = this.#nowMs - reads.leaderConfirmedMs < open.boot.settings.electionTimeoutMs / 2;',
    to: 'const isRecent = true;',
    by: ['leases'],
    plan: { members: 3, clients: 6, restMs: 3_000, faults: lateLeaders, settings: {}, limits: {} },
  },
  'a proposal is made twice': {
    file: 'pending/proposals',
    from: "raft.propose(entries) === 'dropped'",
    to: "(raft.propose(entries), raft.propose(entries)) === 'dropped'",
    by: ['answers', 'law', 'search'],
  },
  'a duplicated message is a second write': {
    file: 'peer-links',
    from: 'if (proposed.has(id))',
    to: 'if (false)',
    by: ['answers'],
    plan: repeated('lossy'),
  },
  'a recovered record is trusted to be on disk': {
    file: 'log/raft-log',
    from: 'wal.rewriteLastRecord(recovered);',
    to: '',
    by: anyLoss,
    life: { seed: 10_388, calls: 50 },
  },
  'a received state that is not installed stays on disk': {
    file: 'transfer/importer',
    from: "if (this.#state === 'abandoned')",
    to: "if (this.#state !== 'open')",
    by: ['leaks'],
    plan: { ...repeated('lossy'), settings: { snapshotCount: 5, snapshotCatchUpEntries: 1 } },
  },
  'a snapshot keeps its view of the store': {
    file: 'calls/snapshot',
    from: 'this.exporter.close();',
    to: '',
    by: ['leaks'],
  },
  'reads are answered before the member has applied as much': {
    file: 'pending/reads',
    from: 'batch.index = index;',
    to: 'batch.index = 0;',
    by: anyRead,
  },
  'an uncertain vote counts as a normal one': {
    file: 'raft/election',
    from: "message.uncertain ? 'uncertain' : !message.reject",
    to: '!message.reject',
    by: lostWrite,
    plan: repeated('damaged last holder'),
  },
  'an uncertain candidate counts its own vote as a normal one': {
    file: 'raft/election',
    from: "mayHaveLostMoreThan(core, core.log.lastTerm()) ? 'uncertain' : true",
    to: 'true',
    by: lostWrite,
    plan: repeated('damaged last holder'),
  },
  'the uncertain term is not stored': {
    file: 'log/uncertain-term',
    from: 'writeFileDurably(this.#files, this.#path, bytes);',
    to: '',
    by: lostWrite,
    plan: repeated('damaged last holder'),
  },
  'an unreadable last record counts as unwritten': {
    file: 'log/wal-file',
    from: 'if (!isLinked && !isNumbered)',
    to: 'if (true)',
    by: lostWrite,
    plan: repeated('damaged last holder'),
  },
  'an uncertain member stays in its term': {
    file: 'raft/uncertain-log',
    from: 'if (core.term <= term)',
    to: 'if (false)',
    by: lostWrite,
    plan: repeated('damaged last record'),
  },
  'uncertain votes never count': {
    file: 'raft/quorum',
    from: 'missing + rejected === 0',
    to: 'voters.length === 0',
    by: ['progress'],
    plan: repeated('torn blackout'),
  },
  'a vote is written once': {
    file: 'log/raft-log',
    from: 'if (hardState !== undefined && this.#changesTermOrVote(hardState))',
    to: 'if (false)',
    by: lostWrite,
    plan: repeated('damaged vote'),
  },
  'a rollback keeps the old index image': {
    file: 'store/state-store',
    from: 'if (this.#indexSnapshot !== undefined && this.#indexSnapshot.revision > main)',
    to: 'if (false)',
    by: [...lostWrite, 'TypeError'],
    plan: { ...repeated('checkpoints'), limits: { indexSnapshotRecordsMin: 1 } },
  },
  'an index image loses the sign of a lease id': {
    file: 'mvcc/index-snapshot',
    from: 'BigInt(attached[at + 1]) << 32n',
    to: 'BigInt(attached[at + 1] >>> 0) << 32n',
    by: anyLoss,
  },
  'only the newest checkpoint holds back compaction': {
    file: 'lab/checkpoints',
    from: '...[...this.#checkpoints.values()].map(',
    to: '...[...this.#checkpoints.values()].slice(-1).map(',
    by: ['law'],
  },
  'a restore keeps a checkpoint of the same revision with a later compaction': {
    file: 'lab/checkpoints',
    from: ' || other.compactRevision > checkpoint.compactRevision',
    to: '',
    by: ['hashes'],
    plan: repeated('twin checkpoints'),
  },
};
