/** The errors that stop `migrate --live`. */
import { StartError } from '../../../base/start-error.js';

/** Returns the error for a migration that cannot continue. */
export function migrationError(message: string): StartError {
  return new StartError('KVORUM_COMMAND_FAILED', message);
}

/** Returns the error for a target whose data may only be replaced with `--overwrite`. */
export function overwriteError(problem: string): StartError {
  return migrationError(`${problem}; use --overwrite to replace its data with the source's`);
}

/** Returns the error for a target that clients already write to. */
export function foreignWriteError(): StartError {
  return overwriteError('another client has written to --to; stopping so that its writes are not undone');
}
