/**
 * The files in which a data directory keeps the free ports of its listeners for the next start.
 *
 * Invariants: a file is written only if its content changes, so that a restart alerts no file watcher. A copy of the
 * directory ignores the files, because it would take the clients of the original while that is stopped.
 */
import { readFileSync, realpathSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import type { Logger } from 'pino';
import { attempt } from '../../runtime/file-errors.js';
import type { DataDirectory } from './directory.js';
import { describeFileError } from './files.js';
import { type LAB_ADDRESS_FILE, type MEMBER_PORTS_FILE, writePrivateFile } from './running-record.js';

type PortsFile = typeof LAB_ADDRESS_FILE | typeof MEMBER_PORTS_FILE;
type Content = Readonly<Record<string, unknown>>;

export class SavedPorts {
  readonly #directory: DataDirectory;
  readonly #logger: Logger;

  constructor(directory: DataDirectory, logger: Logger) {
    this.#directory = directory;
    this.#logger = logger;
  }

  /** Returns the unchecked content of a file. It is empty if the file is missing or damaged, or is a copy. */
  read(file: PortsFile): Content {
    const { path } = this.#directory;
    const content = attempt(() => {
      const { dataDir, ...rest } = JSON.parse(readFileSync(join(path, file), 'utf8'));
      return dataDir === realpathSync(path) ? rest : undefined;
    });
    return content ?? {};
  }

  /** Replaces the content of a file. A failure only causes a warning. A temporary directory has no next start. */
  save(file: PortsFile, content: Content): void {
    if (this.#directory.isEphemeral || isDeepStrictEqual(this.read(file), content)) return;
    const path = join(this.#directory.path, file);
    try {
      this.#directory.checkOwned();
      writePrivateFile(path, { dataDir: realpathSync(this.#directory.path), ...content });
    } catch (error) {
      this.#logger.warn(`cannot write ${path}: ${describeFileError(error)}; a restart changes the free ports`);
    }
  }
}

/** Whether a value from such a file is a port. */
export function isPort(value: unknown): value is number {
  return typeof value === 'number' && Number.isInteger(value) && value > 0 && value <= 65_535;
}
