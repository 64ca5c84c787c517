/**
 * Serves Maintenance.Defragment: copies the store a slice each turn, and replaces its file at the end.
 *
 *     request ─> commit, begin ─> a slice a turn ─> last turn: commit, finish, log names it, store adopts it ─> answer
 *                                                                                   former directory removed
 *
 * Operators usually compact before they defragment, and a compaction is answered before its records are removed. A run
 * does not copy those records: finding the survivors in the index is faster than first removing the rest. Compactions
 * therefore stand still during a run and are complete after it.
 *
 * The state in memory does not change; only its file is replaced. Requests that arrive during a run are answered by the
 * next one. If the disk refuses the copy, the run fails and the member keeps its file.
 */
import { EMPTY_BYTES } from '../../base/bytes.js';
import { Histogram, Scalar } from '../../transport/metric-cells.js';
import { EtcdErrorCode } from '../../wire/errors.js';
import type { HostLink } from '../host-link.js';
import { RetainedRevisions } from '../mvcc/retained-revisions.js';
import { defragmenterOf, type OpenMember } from '../open.js';
import type { Waiter } from '../pending/open-calls.js';
import type { Defragmenter } from '../store/defragmenter.js';
import { isCorruption, StorageError, StorageErrorKind } from '../store/storage-error.js';

/** The keys that a turn examines for survivors of a compaction, which takes some milliseconds. */
const keysPerTurn = 20_000;

interface Run {
  readonly defragmenter: Defragmenter;
  readonly callers: readonly Waiter[];
  readonly startedMs: number;
  readonly bytesBefore: number;
  readonly survivors: RetainedRevisions | undefined;
}

export class Defragmentation {
  readonly #host: HostLink;
  readonly #open: OpenMember;
  /** The calls that the next run answers. */
  #waiting: Waiter[] = [];
  #run: Run | undefined;
  /** The records that the compactions under way will keep, as far as they are known. */
  #survivors: RetainedRevisions | undefined;

  constructor(host: HostLink, open: OpenMember) {
    this.#host = host;
    this.#open = open;
  }

  /** Requests a run. It begins after the present one. */
  request(caller: Waiter): void {
    this.#waiting.push(caller);
  }

  /** Compactions stand still while this is true. */
  get isRunning(): boolean {
    return this.#run !== undefined || this.#survivors !== undefined;
  }

  /** Does a slice of the work. Returns whether there is more to do at once. */
  turn(nowMs: number): boolean {
    if (this.#run === undefined) {
      this.#waiting = this.#waiting.filter(({ closed }) => !closed);
      if (this.#waiting.length === 0) return false;
      if (!this.#knowsSurvivors()) return true;
      if (!this.#commit()) return false;
    }
    try {
      this.#run ??= this.#begin(nowMs);
      this.#inflight(1);
      if (this.#run.defragmenter.step()) return true;
    } catch (error) {
      this.#fail(error);
      this.#inflight(0);
      return this.#waiting.length > 0;
    }
    if (this.#commit()) this.#switch(this.#run, nowMs);
    this.#inflight(0);
    return this.#waiting.length > 0;
  }

  /**
   * A snapshot has replaced the state, or the member stops. The run is abandoned; it starts again if calls still wait
   * for it.
   */
  stateReplaced(): void {
    const run = this.#run;
    this.#run = undefined;
    this.#survivors = undefined;
    run?.defragmenter.abandon();
    this.#inflight(0);
    this.#waiting = [...(run?.callers ?? []), ...this.#waiting];
  }

  /**
   * Counts the run. With the gate StopGRPCServiceOnDefrag, gRPC health reports "not serving" meanwhile; as in etcd,
   * calls are still served.
   */
  #inflight(runs: 0 | 1): void {
    const { boot, cells } = this.#open;
    if (cells.get(Scalar.defragmentationsInflight) === runs) return;
    cells.set(Scalar.defragmentationsInflight, runs);
    if (boot.settings.stopGrpcServiceOnDefrag) this.#host.serving(runs === 0);
  }

  #begin(nowMs: number): Run {
    const callers = this.#waiting;
    this.#waiting = [];
    try {
      const bytesBefore = this.#open.state.store.sizeBytes();
      this.#host.log('info', 'starting defragmentation', { 'current-db-size-bytes': bytesBefore });
      const survivors = this.#survivors;
      const defragmenter = defragmenterOf(this.#open, survivors);
      return { defragmenter, callers, startedMs: nowMs, bytesBefore, survivors };
    } catch (error) {
      this.#waiting = callers;
      throw error;
    }
  }

  #switch(run: Run, nowMs: number): void {
    const { defragmenter, callers, startedMs, bytesBefore, survivors } = run;
    const { log, state } = this.#open;
    let environment: ReturnType<Defragmenter['finish']>;
    try {
      environment = defragmenter.finish();
      log.requireRoom();
    } catch (error) {
      this.#fail(error);
      return;
    }
    this.#run = undefined;
    this.#open.cells.observe(Histogram.backendDefragmentation, (nowMs - startedMs) / 1_000);
    // From here an error ends the member, because the log may or may not have named the new state.
    log.switchState(defragmenter.generation);
    state.store.adopt(environment).discard();
    if (survivors !== undefined) state.applier.removedCompacted(survivors.revision);
    this.#survivors = undefined;
    const bytes = state.store.sizeBytes();
    this.#host.log('info', 'finished defragmentation', {
      'current-db-size-bytes': bytes,
      'current-db-size-bytes-diff': bytes - bytesBefore,
      took: `${Math.round(nowMs - startedMs)}ms`,
    });
    for (const caller of callers) caller.reply(EMPTY_BYTES);
  }

  /**
   * Searches for the records to copy, a slice at a time. Returns true when they are known, or when all records are to
   * be copied.
   */
  #knowsSurvivors(): boolean {
    const { applier } = this.#open.state;
    const { compactRevision, finishedCompactRevision } = applier.mvcc;
    if (this.#survivors === undefined) {
      if (compactRevision <= finishedCompactRevision || applier.isCompactionHeld) return true;
      // A hash that began before the compaction still needs the records that the compaction removes.
      if (applier.isHashing) return false;
      this.#survivors = new RetainedRevisions(applier.mvcc);
    }
    return !this.#survivors.search(keysPerTurn);
  }

  /**
   * Commits the state. Returns false if the disk has no room: there is then none for a copy either. Other errors end
   * the member.
   */
  #commit(): boolean {
    const { store } = this.#open.state;
    if (store.commitIfRoom()) return true;
    this.#fail(new StorageError(StorageErrorKind.NoSpace, store.shortage ?? ''));
    return false;
  }

  /** The new file could not be written. The member goes on with the old one, unless that is damaged. */
  #fail(error: unknown): void {
    const run = this.#run;
    this.#run = undefined;
    this.#survivors = undefined;
    run?.defragmenter.abandon();
    if (!(error instanceof StorageError) || isCorruption(error)) throw error;
    this.#host.log('error', 'defragmentation failed', { error: error.message });
    const callers = run?.callers ?? this.#waiting.splice(0);
    for (const caller of callers) caller.end(EtcdErrorCode.DefragmentFailed, error.message);
  }
}
