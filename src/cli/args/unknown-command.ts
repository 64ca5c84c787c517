/** The error for a first word that is no command. It names the command for that job, or a similar name. */
import { didYouMean } from '../../base/nearest.js';
import { invalidOption, type StartError } from '../../base/start-error.js';
import { shellQuote } from '../../host/data/files.js';
import { isAction } from '../../lab/actions.js';
import { isQuery } from '../../lab/queries.js';

/** The commands for the jobs of etcdctl's other commands, and of words that several of kvorum's commands take. */
const REPLACEMENTS = new Map([
  ['endpoint', 'kvorum status, or etcdctl endpoint'],
  ['check', 'kvorum bench, or etcdctl check'],
  ['version', 'kvorum --version'],
  ['make-mirror', 'kvorum migrate --live, or etcdctl make-mirror'],
  ...['auth', 'user', 'role', 'elect'].map(name => [name, `etcdctl ${name}, which works with kvorum`] as const),
  ...['add', 'remove', 'promote'].map(name => [name, `kvorum member ${name}`] as const),
  ['revoke', 'kvorum lease revoke'],
  ['restore', 'kvorum snapshot restore for a file, or kvorum lab restore for a checkpoint'],
  [
    'reset',
    'kvorum import FILE --replace to return to the keys of a file, or kvorum lab reset to return to a checkpoint',
  ],
  ['load', 'kvorum import for a file, or kvorum lab load for writes at a fixed rate'],
]);

/** Returns the error for `word`, which `args` follow. `names` are those of all commands. */
export function unknownCommand(word: string, args: readonly string[], names: readonly string[]): StartError {
  return invalidOption(`unknown command ${word}${formatHint(word, args, names)}`);
}

function formatHint(word: string, args: readonly string[], names: readonly string[]): string {
  if (REPLACEMENTS.has(word)) return `; use ${REPLACEMENTS.get(word)}`;
  if (isAction(word) || isQuery(word)) {
    // A flag may be one of etcdctl's, or have a password.
    const firstFlag = args.findIndex(each => each.startsWith('-'));
    const words = args.slice(0, firstFlag === -1 ? undefined : firstFlag).map(shellQuote);
    return `; use ${['kvorum lab', word, ...words].join(' ')}`;
  }
  return didYouMean(word, names) || `; expected one of ${names.join(', ')}; see kvorum --help`;
}
