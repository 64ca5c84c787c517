/**
 * Writes files at paths that the user chose, without destroying a file that kvorum did not create.
 *
 * A path may be written if nothing is there, if it is an empty file (as `mktemp` leaves it), or if the caller recognizes
 * the content as unchanged output of an earlier run. Symbolic links are never followed.
 */
import {
  chmodSync,
  closeSync,
  constants,
  fchmodSync,
  lstatSync,
  mkdirSync,
  openSync,
  type Stats,
  statSync,
  unlinkSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { StartError } from '../../base/start-error.js';
import { decodeText } from '../../base/text-encoding.js';
import { readBoundedFile } from '../../runtime/bounded-input.js';
import { attempt } from '../../runtime/file-errors.js';
import { TEXT_FILE } from '../../runtime/input-limits.js';

/** Returns true if the regular file at `path` is unchanged output of an earlier run. */
export type Recognizer = (path: string) => boolean | Promise<boolean>;

export interface OutputFile {
  /** The path relative to the output directory, with forward slashes. */
  readonly name: string;
  readonly text: string;
  /** The permissions of a new file. The umask does not apply. */
  readonly mode: number;
  readonly isOwn: Recognizer;
}

interface OutputOptions {
  /** The end of the error message for a path that is rejected. */
  readonly remedy: string;
  /** True if the user has asked to replace other files, too. A symbolic link is then replaced, not its target. */
  readonly overwrite?: boolean;
}

/** Containers that mount the output run as other users. */
const DIRECTORY_MODE = 0o755;

/** Returns a recognizer that applies `isOwn` to the text of a file. */
export function recognizeText(isOwn: (text: string) => boolean): Recognizer {
  return path => {
    // A larger file is not a text file of kvorum.
    if (statSync(path).size > TEXT_FILE.bytesMax) return false;
    const bytes = readBoundedFile(path, TEXT_FILE);
    const text = attempt(() => decodeText(bytes, path));
    return text !== undefined && isOwn(text);
  };
}

/** Rejects with `KVORUM_FILE_EXISTS` if writing to `path` would destroy a file that `isOwn` does not recognize. */
export async function checkOutputPath(path: string, isOwn: Recognizer, options: OutputOptions): Promise<void> {
  const stats = statsOf(path);
  if (stats === undefined) return;
  const reject = (problem: string): StartError =>
    new StartError('KVORUM_FILE_EXISTS', `${path} ${problem}; ${options.remedy}`);
  if (!stats.isFile() && !stats.isSymbolicLink()) throw reject('exists and is not a regular file');
  if (options.overwrite === true) return;
  if (stats.isSymbolicLink()) throw reject('is a symbolic link');
  if (stats.size === 0) return;
  try {
    if (await isOwn(path)) return;
  } catch (error) {
    const { code, syscall } = error as NodeJS.ErrnoException;
    if (syscall === undefined) throw error;
    throw reject(`exists and cannot be read (${code})`);
  }
  throw reject('was not written by kvorum, or was changed since');
}

/** Checks each of `files`, and the directories that contain them below `directory`, like `checkOutputPath`. */
export async function checkOutputFiles(
  directory: string,
  files: readonly Pick<OutputFile, 'name' | 'isOwn'>[],
  options: OutputOptions,
): Promise<void> {
  for (const { name, isOwn } of files) {
    for (const parent of parentsOf(directory, name)) {
      const stats = statsOf(parent);
      if (stats === undefined || stats.isDirectory()) continue;
      const problem = stats.isSymbolicLink() ? 'is a symbolic link' : 'is not a directory';
      throw new StartError('KVORUM_FILE_EXISTS', `${parent} ${problem}; move it away, or choose another directory`);
    }
    await checkOutputPath(join(directory, name), isOwn, options);
  }
}

/**
 * Writes `files` to the existing `directory`, after all of them have passed `checkOutputFiles`. Rejects like that
 * function, or with the error of the operating system.
 */
export async function writeOutputFiles(
  directory: string,
  files: readonly OutputFile[],
  options: OutputOptions,
): Promise<void> {
  await checkOutputFiles(directory, files, options);
  for (const { name, text, mode } of files) {
    for (const parent of parentsOf(directory, name)) {
      if (statsOf(parent) !== undefined) continue;
      mkdirSync(parent);
      chmodSync(parent, DIRECTORY_MODE);
    }
    writeCheckedFile(join(directory, name), text, mode);
  }
}

/**
 * Writes a file that has passed `checkOutputPath`. An existing file keeps its owner and permissions; a new one gets
 * `mode`, or without one what the umask allows. Throws the error of the operating system.
 */
export function writeCheckedFile(path: string, text: string, mode?: number): void {
  const stats = statsOf(path);
  // Writing through a symbolic or hard link would change a file with another name.
  const isLink = stats !== undefined && (stats.isSymbolicLink() || stats.nlink > 1);
  if (isLink) unlinkSync(path);
  const isNew = stats === undefined || isLink;
  const { O_WRONLY, O_TRUNC, O_NOFOLLOW = 0 } = constants;
  const descriptor = openSync(path, isNew ? 'wx' : O_WRONLY | O_TRUNC | O_NOFOLLOW, mode);
  try {
    if (isNew && mode !== undefined) fchmodSync(descriptor, mode);
    writeFileSync(descriptor, text);
  } finally {
    closeSync(descriptor);
  }
}

/** Returns undefined if nothing is at `path`, or if it cannot be reached: the write then fails with the reason. */
function statsOf(path: string): Stats | undefined {
  try {
    return lstatSync(path);
  } catch {
    return undefined;
  }
}

/** Returns the directories between `directory` and the file `name`, outermost first. */
function parentsOf(directory: string, name: string): string[] {
  const parts = name.split('/').slice(0, -1);
  return parts.map((_, index) => join(directory, ...parts.slice(0, index + 1)));
}
