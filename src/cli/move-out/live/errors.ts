/** The errors that stop `move-out --live`. */
import { StartError } from '../../../host/start-error.js';

/** Returns the error for a migration that cannot continue. */
export function migrationError(message: string): StartError {
  return new StartError('KVORUM_COMMAND_FAILED', message);
}

/** Returns the error for a target whose data may only be replaced with `--overwrite`. */
export function overwriteError(problem: string): StartError {
  return migrationError(`${problem}; --overwrite makes it the same as the source nevertheless`);
}

/** Returns the error for a target that clients already write to. */
export function foreignWriteError(): StartError {
  return overwriteError('somebody else writes to --to: clients have moved, and nothing of theirs is undone');
}
