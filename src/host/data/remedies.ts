/**
 * The advice in errors about members that cannot start.
 *
 * Invariant: no advice discards data because a file cannot be accessed. Call `checkAccess` before such advice.
 */
import { StartError } from '../../base/start-error.js';
import type { Failure } from '../../transport/failure.js';
import { shellQuote } from './files.js';

/** A member, and the problem with its files. */
export interface ReportedMember {
  readonly name: string;
  readonly damage: Failure;
}

/** The remedy for files that the system does not let kvorum use. */
export const ACCESS_REMEDY = 'check the owner, the permissions and the disk of that path, and try again';

/** Returns a clause that names a member and the problem with its files. */
export function describeDamage({ name, damage }: ReportedMember): string {
  const { kind, message } = damage;
  return kind === 'inaccessible' ? `member ${name} ${message}` : `member ${name} is damaged: ${message}`;
}

/** Returns an error that begins with `problem` if the files of a member cannot be accessed, and so may be intact. */
export function findAccessError(problem: string, damaged: readonly ReportedMember[]): StartError | undefined {
  const causes = damaged.filter(({ damage }) => damage.kind === 'inaccessible').map(describeDamage);
  if (causes.length === 0) return undefined;
  return new StartError('KVORUM_FILE_ACCESS', `${problem}: ${causes.join('; ')}; ${ACCESS_REMEDY}`);
}

/** Throws the result of {@link findAccessError}. */
export function checkAccess(problem: string, damaged: readonly ReportedMember[]): void {
  const error = findAccessError(problem, damaged);
  if (error !== undefined) throw error;
}

/** The remedy when no member's data can be used. */
export const RESTORE_REMEDY =
  'put the files back, or restore a backup into a new directory with: kvorum snapshot restore FILE --data-dir DIR';

/** Returns the remedies when no member is intact. With `names` of only one member, they include its recovery. */
export function rescueRemedy(dataDirs: readonly string[], names: readonly string[] = []): string {
  const remedies = `${RESTORE_REMEDY}; ${saveRemedy(dataDirs)}`;
  if (names.length !== 1) return remedies;
  return `${remedies}; to continue without the writes that are unreadable, run: ${recoverCommand(names, dataDirs)}`;
}

/** Returns the remedies for a damaged member in its own process, which does not know the state of the others. */
export function remoteDamageRemedy(id: string, dataDir: string): string {
  return `${rejoinRemedy(id)}; if no member is intact, ${saveRemedy([dataDir])}`;
}

/** Returns the remedy for a member in its own process that has lost its data. `id` is hexadecimal. */
export function rejoinRemedy(id: string): string {
  return (
    `run etcdctl member remove ${id} and etcdctl member add, then start it with an empty data directory and ` +
    '--initial-cluster-state existing; or stop all processes and run kvorum member recover with the --data-dir of each'
  );
}

/** Returns the command that rebuilds all members except `retained`. */
export function recoverCommand(retained: readonly string[], dataDirs: readonly string[]): string {
  const words = [...retained, ...dataDirs.flatMap(path => ['--data-dir', path])];
  return `kvorum member recover ${words.map(shellQuote).join(' ')}`;
}

/** Returns the remedy that gets the keys out of a cluster that cannot run. */
export function saveRemedy(dataDirs: readonly string[]): string {
  const flags = dataDirs.map(path => `--data-dir ${shellQuote(path)}`).join(' ');
  return `to save the data for a restore, stop kvorum and run: kvorum snapshot save rescue.db ${flags}`;
}
