/**
 * Makes the commits of an environment durable, normally while the member continues. LMDB itself syncs nothing, so a
 * commit is visible at once, and a power cut may keep any subset of its pages. A start therefore opens the commit that
 * the durable meta names (durable-meta.ts), and the member replays its log. These steps advance the durable meta:
 *
 *     step                            after a crash during the step, the start opens
 *     1. pin the last commit          the previous durable commit
 *     2. sync the file                the previous one
 *     3. write the first copy, sync   either: both are complete and pinned. If the copy is torn, the second one counts.
 *     4. write the second copy        the new one
 *     5. unpin the previous commit    the new one
 *
 * A pin is a read transaction, whose pages LMDB does not reuse. The second copy is synced by the next step 2, before the
 * first one is overwritten again. It also shows a start that the first copy is on disk, and not only in the page cache.
 *
 * lmdb's `overlappingSync` has the same aim, but cannot be used. A synchronous transaction still syncs before it returns.
 * It reuses pages while its meta page may be in a Mac's drive cache, and its recovery trusts an unsynced commit if it
 * finds no synced meta page.
 *
 * Invariants (S13):
 *   - A copy names only a commit whose pages are on disk.
 *   - A commit stays pinned for as long as a start could open it.
 *   - No commit begins before the file has a durable meta on disk.
 *   - After a failed sync nothing more becomes durable, because a later sync can succeed although pages are lost.
 */
import { compareBytes } from '../../base/bytes.js';
import type { BackgroundSync } from '../../runtime/background-sync.js';
import { MetaPages } from './durable-meta.js';
import type { Files } from './files.js';
import type { SpacePolicy } from './space-policy.js';
import { asStorageError } from './storage-error.js';

/** Keeps the pages of the last commit from being reused, until the first call of the returned function. */
type Pin = () => () => void;

/** The parts of a disk that an environment uses. */
export interface EnvironmentDisk {
  /** If false, nothing is synced. For data that may be lost with the machine. */
  readonly durable: boolean;
  readonly files: Files;
  readonly space: SpacePolicy;
}

interface PinnedCommit {
  /** The number of commits since the file was opened. */
  readonly number: number;
  readonly meta: Uint8Array;
  readonly unpin: () => void;
}

export class CommitSync {
  readonly #disk: EnvironmentDisk;
  readonly #path: string;
  readonly #pin: Pin;
  readonly #handle: number;
  /** The system reports a failed write once to each handle, so concurrent syncs must not share one. */
  readonly #backgroundHandle: number;
  readonly #pages: MetaPages;
  #commits = 0;
  #durable: PinnedCommit;
  #hasDurableMeta = false;
  /** The commit whose sync is in the background, and whether it has reached step 3. */
  #syncing: { readonly commit: PinnedCommit; hasEnded: BackgroundSync; hasCopy: boolean } | undefined;
  readonly #waiting: { readonly number: number; readonly callback: () => void }[] = [];
  #failure: Error | undefined;

  /** The file at `path` must be open in LMDB, after {@link MetaPages.restore}. Throws the system's errors. */
  constructor(disk: EnvironmentDisk, path: string, pin: Pin) {
    this.#disk = disk;
    this.#path = path;
    this.#pin = pin;
    this.#handle = disk.files.open(path, false);
    this.#backgroundHandle = disk.files.open(path, false);
    this.#pages = new MetaPages(disk.files, this.#handle);
    this.#durable = this.#pinLast();
    try {
      this.#recover();
    } catch (error) {
      this.close();
      throw error;
    }
  }

  /** Whether the last commit is durable. */
  get isDurable(): boolean {
    return this.#durable.number === this.#commits;
  }

  /** Whether a sync in the background has begun, and advance() has not seen its end. */
  get isSyncing(): boolean {
    return this.#syncing !== undefined;
  }

  get failed(): boolean {
    return this.#failure !== undefined;
  }

  /** Must precede each commit. A file that is only read stays unchanged, for the release that wrote it. */
  beforeCommit(): void {
    if (this.#failure !== undefined) throw this.#failure;
    if (!this.#hasDurableMeta) this.#writeOpenedMeta();
  }

  /** Must follow each successful commit. */
  afterCommit(): void {
    this.#commits += 1;
    if (!this.#disk.durable) this.sync();
  }

  /** Calls `callback` once the commits so far are durable: at once, or from a later call of sync() or advance(). */
  whenDurable(callback: () => void): void {
    if (this.isDurable) callback();
    else this.#waiting.push({ number: this.#commits, callback });
  }

  /** Blocks until the last commit is durable. Throws StorageError, after which the environment is unusable. */
  sync(): void {
    if (this.isDurable) return;
    this.#failOnError(() => {
      const commit = this.#pinLast();
      try {
        this.#syncFile();
        this.#writeDurableMeta(commit.meta);
      } catch (error) {
        commit.unpin();
        throw error;
      }
      this.#setDurable(commit);
      this.#syncing?.commit.unpin();
    });
  }

  /** Begins a sync in the background, or makes its next step if the previous one has ended. Throws like sync(). */
  advance(): void {
    const syncing = this.#syncing;
    if (syncing === undefined && this.isDurable) return;
    this.#failOnError(() => {
      const { files } = this.#disk;
      if (syncing === undefined) {
        const hasEnded = files.beginDatasync(this.#backgroundHandle);
        this.#syncing = { commit: this.#pinLast(), hasEnded, hasCopy: false };
        return;
      }
      if (!syncing.hasEnded()) return;
      if (syncing.commit.number <= this.#durable.number) {
        // A blocking sync has overtaken this one.
        this.#syncing = undefined;
      } else if (syncing.hasCopy) {
        this.#writeCopy(1, syncing.commit.meta);
        this.#syncing = undefined;
        this.#setDurable(syncing.commit);
      } else {
        this.#writeCopy(0, syncing.commit.meta);
        syncing.hasCopy = true;
        syncing.hasEnded = files.beginDatasync(this.#backgroundHandle);
      }
    });
  }

  /** Calls `reopen` while no commit is pinned. Only the last one can be pinned again, so it is synced. */
  withoutPins(reopen: () => void): void {
    this.#unpinAll();
    reopen();
    this.#durable = { ...this.#durable, unpin: this.#pin() };
    this.sync();
  }

  /** Closes the file without a sync. The commits that are not durable are lost, as in a crash. */
  close(): void {
    this.#unpinAll();
    // A later sync() must not use the closed handles.
    this.#commits = this.#durable.number;
    this.#syncing = undefined;
    this.#disk.files.close(this.#handle);
    this.#disk.files.close(this.#backgroundHandle);
  }

  /** Completes a step 3 that a crash has interrupted, before anything relies on the opened commit. */
  #recover(): void {
    const [first, second] = this.#pages.readCopies();
    if (first === undefined) return;
    if (second !== undefined && compareBytes(first, second) === 0) this.#hasDurableMeta = true;
    else this.#writeOpenedMeta();
  }

  #pinLast(): PinnedCommit {
    return { number: this.#commits, meta: this.#pages.readLast(), unpin: this.#pin() };
  }

  #unpinAll(): void {
    this.#durable.unpin();
    this.#syncing?.commit.unpin();
  }

  #writeOpenedMeta(): void {
    this.#failOnError(() => this.#writeDurableMeta(this.#durable.meta));
    this.#hasDurableMeta = true;
  }

  #writeDurableMeta(meta: Uint8Array): void {
    this.#writeCopy(0, meta);
    this.#syncFile();
    this.#writeCopy(1, meta);
  }

  #syncFile(): void {
    // Without syncs, the steps run in each commit, which must not wait for an injected delay.
    if (this.#disk.durable) this.#disk.files.datasync(this.#handle);
  }

  #writeCopy(page: 0 | 1, meta: Uint8Array): void {
    this.#disk.space.writeUrgently(() => this.#pages.writeCopy(page, meta));
  }

  #setDurable(commit: PinnedCommit): void {
    this.#durable.unpin();
    this.#durable = commit;
    while (this.#waiting.length > 0 && this.#waiting[0]!.number <= commit.number) this.#waiting.shift()!.callback();
  }

  #failOnError(steps: () => void): void {
    if (this.#failure !== undefined) throw this.#failure;
    try {
      steps();
    } catch (error) {
      this.#failure = asStorageError(error, `sync of ${this.#path} failed`);
      throw this.#failure;
    }
  }
}
