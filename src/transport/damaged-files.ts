/** The error with which a member tells the host that its files are damaged. */

const NAME = 'DamagedFilesError';

/** A member's files are damaged, so a restart would fail in the same way. The message names the file. */
export class DamagedFilesError extends Error {
  override readonly name = NAME;
}

/** Returns whether `error` is a DamagedFilesError. Only its name and message reach another thread, not its class. */
export function isDamagedFilesError(error: unknown): error is Error {
  return (error as Error | undefined)?.name === NAME;
}
