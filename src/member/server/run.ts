/**
 * One run of a member in a thread, from its boot message to its end. It serves the host's control calls, which arrive
 * between two turns.
 *
 *     new ──start──> running <──pause, resume──> paused
 *                       `──stop, crash, an error in a turn──> ended
 */
import { statSync } from 'node:fs';
import { assert } from '../../base/assert.js';
import type { KeySpan } from '../../base/key-ranges.js';
import { IDENTITY_CHECK_INTERVAL_MS } from '../../runtime/file-identity.js';
import { readFreeBytes } from '../../runtime/file-systems.js';
import { sleepSync } from '../../runtime/sleep-sync.js';
import type {
  KeyRevision,
  LogEntry,
  MemberBoot,
  MemberControl,
  MemberReport,
  PeerConnection,
  UserPermissions,
  WatcherList,
  WatcherQuery,
  WatcherView,
} from '../../transport/control.js';
import { DiskFaultCells } from '../../transport/disk-faults.js';
import { Doorbell } from '../../transport/doorbell.js';
import type { Failure } from '../../transport/failure.js';
import { RejectedWrites } from '../../transport/rejected-writes.js';
import { StoreGate } from '../../transport/store-gate.js';
import type { EtcdErrorCode } from '../../wire/errors.js';
import { classifyMemberError, classifyOpenError } from '../store/damage.js';
import { faultyDisk } from '../store/faulty-disk.js';
import { chooseDisk } from '../store/lmdb-disk.js';
import { ownedDisk } from '../store/owned-disk.js';
import { SpacePolicy } from '../store/space-policy.js';
import { SpareFile } from '../store/spare-file.js';
import type { FileCheck } from './file-check.js';
import { Loop } from './loop.js';
import { Member } from './member.js';

const storeGate = StoreGate.ofThisThread();

interface RunResult {
  /** Whether the member stopped gracefully and closed its store. */
  readonly isClosed: boolean;
  readonly failure?: Failure;
}

export class MemberRun implements MemberControl {
  /** Never rejects. */
  readonly ended: Promise<RunResult>;
  readonly #sharesThread: boolean;
  #end: (result: RunResult) => void = () => {};
  #member: Member | undefined;
  #loop: Loop | undefined;
  #crashes = false;
  #loss: Error | undefined;

  constructor(sharesThread: boolean) {
    this.#sharesThread = sharesThread;
    this.ended = new Promise(resolve => {
      this.#end = resolve;
    });
  }

  start(boot: MemberBoot): MemberReport {
    assert(this.#member === undefined, 'a run is started only once');
    storeGate.enter();
    try {
      const doorbell = new Doorbell(boot.doorbell);
      // An injected delay must cause the elections that it would cause with etcd, so the member does not count as busy.
      const faults = new DiskFaultCells(boot.diskFaults, () => doorbell.endTurn());
      const space = new SpacePolicy({ readFreeBytes, hasFullFault: () => faults.isFull });
      const disk = chooseDisk(boot, space, this.#sharesThread);
      const owned = boot.lockFile && ownedDisk(disk, boot.lockFile);
      const member = new Member(boot, faultyDisk(owned ?? disk, faults));
      this.#member = member;
      void this.ended.then(() => space.stop());
      space.start({
        clock: { wallMs: Date.now, sleep: sleepSync },
        electionTimeoutMs: boot.settings.electionTimeoutMs,
        rejections: new RejectedWrites(boot.rejectedWrites, statSync(boot.directory, { bigint: true }).dev),
        spare: new SpareFile((owned ?? disk).files, boot.directory),
        keepsSpare: owned !== undefined,
      });
      const files = owned && member.createFileCheck(owned);
      if (files !== undefined) this.#watchFiles(files);
      this.#loop = new Loop(member, doorbell, boot, this.#sharesThread);
      void this.#runLoop(member, this.#loop, files).then(this.#end);
      return member.report();
    } catch (error) {
      this.#end({ isClosed: false, failure: classifyOpenError(error) });
      throw error;
    } finally {
      storeGate.leave();
    }
  }

  connect(peer: PeerConnection): void {
    this.#member?.connect(peer);
    this.#loop?.wake();
  }

  disconnect(position: number): void {
    this.#member?.disconnect(position);
  }

  campaign(): void {
    this.#member?.campaign();
    this.#loop?.wake();
  }

  allowElections(): void {
    this.#member?.allowElections();
  }

  stop(handOver: boolean): void {
    this.#member?.end(handOver ? 'hand-over' : 'stop');
    this.resume();
  }

  crash(): void {
    if (this.#member === undefined) this.#end({ isClosed: false });
    this.#crashes = true;
    this.#member?.end('crash');
    this.resume();
  }

  pause(): void {
    this.#loop?.pause();
  }

  resume(): void {
    this.#loop?.resume();
  }

  entries(from: number, to: number): LogEntry[] {
    return this.#member?.entries(from, to) ?? [];
  }

  revisions(key: Uint8Array, before: number, limit: number): KeyRevision[] {
    return this.#member?.revisions(key, before, limit) ?? [];
  }

  watchers(query: WatcherQuery): WatcherList {
    return this.#member?.watchers(query) ?? { lags: new Float64Array(), views: [] };
  }

  countMissedRevisions(watchers: readonly WatcherView[]): (number | undefined)[] {
    return this.#member?.countMissedRevisions(watchers) ?? [];
  }

  leases(readable: readonly KeySpan[]): bigint[] {
    return this.#member?.leases(readable) ?? [];
  }

  permissions(principal: Uint8Array | undefined): UserPermissions | EtcdErrorCode | undefined {
    return this.#member?.permissions(principal);
  }

  /** Closes the member's files without committing, after a crash or a failure. */
  abandon(): Promise<void> {
    return storeGate.inside(async () => await this.#member?.abandon());
  }

  #watchFiles(files: FileCheck): void {
    const timer = setInterval(() => {
      this.#loss ??= files.findLoss();
      if (this.#loss !== undefined) this.crash();
    }, IDENTITY_CHECK_INTERVAL_MS);
    void this.ended.then(() => clearInterval(timer));
  }

  async #runLoop(member: Member, loop: Loop, files: FileCheck | undefined): Promise<RunResult> {
    try {
      await loop.run();
      // The host may have noticed a loss first, and killed the member.
      if (this.#crashes) await storeGate.inside(async () => files?.commitAfterLoss());
      if (this.#loss !== undefined) throw this.#loss;
      await storeGate.inside(() => member.close());
      return { isClosed: !this.#crashes };
    } catch (error) {
      member.flushAfterFailure();
      return { isClosed: false, failure: classifyMemberError(error) };
    }
  }
}
