/**
 * A disk that counts as full whatever its free space, for an injected fault or after a rejected write.
 *
 * While it is full, new data is rejected, and commits and moves wait. As on a real disk, files can still be written where
 * they have blocks, and so can a commit whose space was reserved (disk-space.ts).
 */
import type { Disk, Environment, Writer } from './disk.js';
import { StorageError, StorageErrorKind } from './storage-error.js';

/** Returns the reason why the disk of `directory` counts as full, in one line; undefined if it does not. */
type ExplainFull = (directory: string) => string | undefined;

/** Returns a disk that behaves like `disk`, except while `explainFull` returns a reason. */
export function fullDisk(disk: Disk, explainFull: ExplainFull): Disk {
  return {
    ...disk,
    open: options => withFullDisk(disk.open(options), explainFull),
    checkSpace: (directory, bytes) => explainFull(directory) ?? disk.checkSpace(directory, bytes),
    hasAmpleSpace: (directory, bytes) => explainFull(directory) === undefined && disk.hasAmpleSpace(directory, bytes),
  };
}

/** Wraps an environment, overriding only the methods that depend on free space. */
function withFullDisk(environment: Environment, explainFull: ExplainFull): Environment {
  const { directory, commit, requireSpace, reserve, admissibleBytes, explainRejection } = environment;
  let isReserved = false;
  const throwIfFull = (): void => {
    const reason = explainFull(directory);
    if (reason !== undefined) throw new StorageError(StorageErrorKind.NoSpace, reason);
  };
  return Object.assign(environment, {
    commit: (bytes: number, changes: (writer: Writer) => void, removals?: number): void => {
      if (!isReserved) throwIfFull();
      isReserved = false;
      commit.call(environment, bytes, changes, removals);
    },
    requireSpace: (bytes: number, removals?: number): void => {
      throwIfFull();
      requireSpace.call(environment, bytes, removals);
    },
    reserve: (bytes: number, removals: number): void => {
      throwIfFull();
      reserve.call(environment, bytes, removals);
      isReserved = true;
    },
    admissibleBytes: (): number => (explainFull(directory) === undefined ? admissibleBytes.call(environment) : 0),
    explainRejection: (bytes: number): string => explainFull(directory) ?? explainRejection.call(environment, bytes),
  });
}
