/**
 * Checks that a running member of a permanent cluster still has every file that its next start needs.
 *
 * The check runs once a second, between two turns. A defragmentation or a Raft snapshot changes the list of files
 * within a turn, so it never looks like a loss.
 */
import { join } from 'node:path';
import { LOG_DIRECTORY } from '../log/log-open.js';
import type { OpenMember } from '../open.js';
import { dataFileIn } from '../store/disk.js';
import { lostFileError, type OwnedDisk } from '../store/owned-disk.js';
import { stateDirectory } from '../store/state-directory.js';

/** Its methods must be called between two turns. */
export class FileCheck {
  readonly #open: OpenMember;
  readonly #disk: OwnedDisk;
  readonly #logFile: string;

  constructor(open: OpenMember, disk: OwnedDisk) {
    this.#open = open;
    this.#disk = disk;
    this.#logFile = dataFileIn(join(open.boot.directory, LOG_DIRECTORY));
    disk.trackLog(this.#logFile);
    // The first check identifies the files.
    this.#listLost();
  }

  /** Returns an error that names a lost file, if there is one. */
  findLoss(): Error | undefined {
    const [path] = this.#listLost();
    return path === undefined ? undefined : lostFileError(path);
  }

  /**
   * Commits the state if another file is lost. The writes that the member has acknowledged since its last commit may
   * otherwise be only in a deleted WAL, where `snapshot save` cannot find them.
   */
  commitAfterLoss(): void {
    const lost = this.#listLost();
    if (lost.length === 0 || lost.includes(this.#stateFile)) return;
    const { store } = this.#open.state;
    store.tryCommit();
    store.commitSync.sync();
  }

  get #stateFile(): string {
    return dataFileIn(stateDirectory(this.#open.boot.directory, this.#open.log.stateGeneration));
  }

  #listLost(): string[] {
    const environments = [this.#logFile, this.#stateFile].map(path => ({ path, isOpen: true }));
    return this.#disk.listLost([...environments, ...this.#open.log.requiredFiles]);
  }
}
