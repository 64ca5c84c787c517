/**
 * Explains the errors of the system and of Node that end a start.
 *
 * Invariant: each of them leaves as a StartError whose message has the system's code, a path and a remedy.
 */

import { tmpdir } from 'node:os';
import { StartError } from '../base/start-error.js';
import { explainFileError } from '../runtime/file-errors.js';
import { classifySystemError, type FailureKind, listCauses, NO_SPACE_REMEDY } from '../transport/failure.js';
import { nameOf } from './config/option-names.js';

/**
 * Returns the error to report for one that has ended the start of a cluster or member. Any error that comes neither
 * from the system nor from Node is returned as it is.
 *
 * @param dataDir - The path to name if the system has named none; undefined for a temporary directory.
 */
export function explainStartError(error: unknown, dataDir: string | undefined): unknown {
  const directory = dataDir ?? tmpdir();
  const { kind, message, path = directory, remedy: given } = classifySystemError(error);
  const remedy = findRemedy(kind) ?? findNodeRemedy(error);
  // The place of an error cannot know about these two causes, so their remedy follows any other.
  const isSpecific = (kind === 'shortage' || kind === 'noSync') && given !== remedy;
  if (remedy === undefined || (given !== undefined && !isSpecific)) return error;
  // Node appends a list of modules to some messages.
  const line = message.replace(/\n.*/s, '');
  const problem = line.includes(path) ? line : `${line} (${path})`;
  if (error instanceof StartError) return new StartError(error.code, problem, { cause: error.cause, remedy });
  if (kind === 'noSpace') {
    return new StartError('KVORUM_NO_SPACE', `no space left on the disk of ${directory}`, { cause: error, remedy });
  }
  const fileError = explainFileError(error);
  if (kind === 'system' && fileError !== error) return fileError;
  const code = 'syscall' in Object(error) ? 'KVORUM_FILE_ACCESS' : 'KVORUM_START_FAILED';
  return new StartError(code, `cannot start: ${problem}`, { cause: error, remedy });
}

function findRemedy(kind: FailureKind): string | undefined {
  switch (kind) {
    case 'noSpace':
      return NO_SPACE_REMEDY;
    case 'shortage':
      return 'raise the limits on open files, processes and memory (ulimit -a), or stop other programs';
    case 'noSync':
      return (
        `the file system does not support that fsync, so choose another ${nameOf('dataDir')}, ` +
        `or set ${nameOf('unsafeNoFsync')} if a power cut may damage the data`
      );
    case 'system':
      return 'check that path, its permissions and its disk, and try again';
    default:
      return undefined;
  }
}

function findNodeRemedy(error: unknown): string | undefined {
  const code = listCauses(error).find(each => /^(ERR_|MODULE_NOT_FOUND)/.test(String(each.code)))?.code;
  if (code === undefined) return undefined;
  if (code === 'ERR_ACCESS_DENIED') return `Node.js reports ${code}, so run it without its permission model`;
  return `Node.js reports ${code}, so check the paths in the options, the flags of Node.js and the installation of kvorum`;
}
