/**
 * Serves Maintenance.Defragment: copies the store a slice each turn, and replaces its file at the end.
 *
 *     request ─> commit, begin ─> one slice per turn ─> last turn: commit, finish, switch the log's generation,
 *                                                       adopt the copy, remove the old directory ─> respond
 *
 * Operators usually compact before they defragment, and a compaction responds before its records are removed. A run
 * does not copy those records: finding the retained revisions in the index is faster than first removing the rest.
 * Compactions are therefore paused during a run and are complete after it.
 *
 * The state in memory does not change; only its file is replaced. Requests that arrive during a run are served by the
 * next one. If the copy cannot be written, the run fails and the member keeps its file.
 *
 * If all calls are canceled before the copy begins, the search is dropped, so that compactions resume. A copy that has
 * begun is completed, as in etcd: a large store may take longer than the client's timeout.
 */

import { EMPTY_BYTES } from '../../base/bytes.js';
import { formatGoDuration } from '../../base/go-format.js';
import { Histogram, Scalar } from '../../transport/metric-cells.js';
import { EtcdErrorCode } from '../../wire/errors.js';
import type { HostLink } from '../host-link.js';
import { RetainedRevisions } from '../mvcc/retained-revisions.js';
import { createDefragmenter, type OpenMember } from '../open.js';
import type { Waiter } from '../pending/open-calls.js';
import type { Defragmenter } from '../store/defragmenter.js';
import { isCorruption, StorageError, StorageErrorKind } from '../store/storage-error.js';
import { describeStoreFile } from './store-fields.js';

/** Keys examined per turn in the search for retained revisions. This takes a few milliseconds. */
const KEYS_PER_TURN = 20_000;

interface Run {
  readonly defragmenter: Defragmenter;
  readonly callers: readonly Waiter[];
  readonly startedMs: number;
  readonly bytesBefore: number;
  readonly bytesInUseBefore: number;
  readonly retained: RetainedRevisions | undefined;
}

export class Defragmentation {
  readonly #host: HostLink;
  readonly #open: OpenMember;
  /** Calls that wait for the next run. */
  #waiting: Waiter[] = [];
  #run: Run | undefined;
  /** The records that pending compactions will retain, as far as they have been found. */
  #retained: RetainedRevisions | undefined;

  constructor(host: HostLink, open: OpenMember) {
    this.#host = host;
    this.#open = open;
  }

  /** Requests a run. It begins after the current one. */
  request(caller: Waiter): void {
    this.#host.log('info', 'starting defragment');
    this.#waiting.push(caller);
  }

  /** Compactions are paused while this is true. */
  get isRunning(): boolean {
    return this.#run !== undefined || this.#retained !== undefined;
  }

  /** Does a slice of the work. Returns whether there is more to do immediately. */
  turn(nowMs: number): boolean {
    if (this.#run === undefined) {
      this.#waiting = this.#waiting.filter(({ closed }) => !closed);
      if (this.#waiting.length === 0) {
        this.#retained = undefined;
        return false;
      }
      if (!this.#searchRetained()) return true;
      if (!this.#commit()) return false;
    }
    try {
      this.#run ??= this.#begin(nowMs);
      this.#setInflight(1);
      if (this.#run.defragmenter.step()) return true;
    } catch (error) {
      this.#fail(error);
      this.#setInflight(0);
      return this.#waiting.length > 0;
    }
    if (this.#commit()) this.#switch(this.#run, nowMs);
    this.#setInflight(0);
    return this.#waiting.length > 0;
  }

  /**
   * A snapshot has replaced the state, or the member stops. The run is abandoned; it starts again if calls still wait
   * for it.
   */
  stateReplaced(): void {
    const run = this.#run;
    this.#run = undefined;
    this.#retained = undefined;
    run?.defragmenter.abandon();
    this.#setInflight(0);
    this.#waiting = [...(run?.callers ?? []), ...this.#waiting];
  }

  /**
   * Updates the in-flight gauge. With the StopGRPCServiceOnDefrag feature gate, gRPC health reports "not serving"
   * during a run; as in etcd, calls are still served.
   */
  #setInflight(runs: 0 | 1): void {
    const { boot, cells } = this.#open;
    if (cells.get(Scalar.defragmentationsInflight) === runs) return;
    cells.set(Scalar.defragmentationsInflight, runs);
    if (boot.settings.stopGrpcServiceOnDefrag) this.#host.serving(runs === 0);
  }

  #begin(nowMs: number): Run {
    const callers = this.#waiting;
    this.#waiting = [];
    try {
      const { store } = this.#open.state;
      const bytesBefore = store.sizeBytes();
      const bytesInUseBefore = store.sizeInUseBytes();
      this.#host.log('info', 'defragmenting', describeStoreFile(this.#open));
      const retained = this.#retained;
      const defragmenter = createDefragmenter(this.#open, retained);
      return { defragmenter, callers, startedMs: nowMs, bytesBefore, bytesInUseBefore, retained };
    } catch (error) {
      this.#waiting = callers;
      throw error;
    }
  }

  #switch(run: Run, nowMs: number): void {
    const { defragmenter, callers, startedMs, bytesBefore, bytesInUseBefore, retained } = run;
    const { log, state } = this.#open;
    let environment: ReturnType<Defragmenter['finish']>;
    try {
      environment = defragmenter.finish();
      log.reserveSwitch();
    } catch (error) {
      this.#fail(error);
      return;
    }
    this.#run = undefined;
    this.#open.cells.observe(Histogram.backendDefragmentation, (nowMs - startedMs) / 1_000);
    // From here on an error stops the member, because the log may or may not point to the new state.
    log.switchState(defragmenter.generation);
    state.store.adopt(environment).discard();
    if (retained !== undefined) state.applier.removedCompacted(retained.revision);
    this.#retained = undefined;
    this.#host.log('info', 'finished defragmenting directory', {
      ...describeStoreFile(this.#open),
      'current-db-size-bytes-diff': state.store.sizeBytes() - bytesBefore,
      'current-db-size-in-use-bytes-diff': state.store.sizeInUseBytes() - bytesInUseBefore,
      took: formatGoDuration(nowMs - startedMs),
    });
    for (const caller of callers) {
      this.#host.log('info', 'finished defragment');
      caller.reply(EMPTY_BYTES);
    }
  }

  /**
   * Searches for the records to copy, a slice at a time. Returns true when they are known, or when all records are to
   * be copied.
   */
  #searchRetained(): boolean {
    const { applier, store } = this.#open.state;
    const { compactRevision, finishedCompactRevision } = applier.mvcc;
    if (this.#retained === undefined) {
      // Otherwise a series of runs would starve the compaction. On a full disk it is paused, and the run fails.
      if (applier.mustCompactFirst && !store.waitsForSpace) return false;
      if (compactRevision <= finishedCompactRevision || applier.isCompactionHeld) return true;
      this.#retained = new RetainedRevisions(applier.mvcc);
    }
    // A hash that began before the compaction still needs the records that the compaction removes.
    if (applier.hasHashBefore(this.#retained.revision)) return false;
    return !this.#retained.search(KEYS_PER_TURN);
  }

  /**
   * Commits the state. Returns false if the disk is full, in which case a copy would not fit either. Other errors stop
   * the member.
   */
  #commit(): boolean {
    const { store } = this.#open.state;
    if (store.tryCommit()) return true;
    this.#fail(new StorageError(StorageErrorKind.NoSpace, store.noSpaceReason ?? ''));
    return false;
  }

  /** Handles a failure to write the new file. The member continues with the old one, unless that is corrupted. */
  #fail(error: unknown): void {
    const run = this.#run;
    this.#run = undefined;
    this.#retained = undefined;
    run?.defragmenter.abandon();
    if (!(error instanceof StorageError) || isCorruption(error)) throw error;
    this.#host.log('warn', 'failed to defragment', { error: error.message });
    const callers = run?.callers ?? this.#waiting.splice(0);
    for (const caller of callers) caller.end(EtcdErrorCode.DefragmentFailed, error.message);
  }
}
