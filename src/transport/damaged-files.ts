/** The error with which a member tells the host that its files are damaged. */

const NAME = 'DamagedFilesError';
const ACCESS_PREFIX = 'cannot access ';

/** A member's files are damaged, so a restart would fail in the same way. The message names the file. */
export class DamagedFilesError extends Error {
  override readonly name = NAME;
}

/** Returns whether `error` is a DamagedFilesError. Only its name and message reach another thread, not its class. */
export function isDamagedFilesError(error: unknown): error is Error {
  return (error as Error | undefined)?.name === NAME;
}

/**
 * Returns the message of a DamagedFilesError for a system error, such as EACCES, which says nothing about the content
 * of the files.
 */
export function formatAccessProblem(error: Error): string {
  const { code, syscall, path } = error as NodeJS.ErrnoException;
  return ACCESS_PREFIX + (path === undefined ? `its files: ${error.message}` : `${path}: ${code} in ${syscall}`);
}

/** Returns whether a member's damage is a result of {@link formatAccessProblem}. */
export function isAccessProblem(damage: string | undefined): boolean {
  return damage?.startsWith(ACCESS_PREFIX) === true;
}
