/**
 * The files of `kvorum bench --json`, `--svg` and `--html`. Each ends with the SHA-256 of the rest, so that the next
 * run detects edits. Files of the releases that wrote no digest are recognized by their layout.
 */

import { createHash } from 'node:crypto';
import { accessSync, constants, existsSync, realpathSync, statSync, writeFileSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { invalidOption, StartError } from '../../../base/start-error.js';
import { checkOutputPath, recognizeText, writeCheckedFile } from '../../../host/output/files.js';
import { attempt, findErrorCode } from '../../../runtime/file-errors.js';
import type { Printer } from '../../terminal/printer.js';

interface Format {
  /** Returns `text` with its digest. */
  addDigest(text: string, digest: string): string;
  /** Matches what `addDigest` has inserted. */
  readonly digest: RegExp;
  /** Returns true if a file without a digest looks like the output of an earlier release. */
  hasLayout(text: string): boolean;
}

const FORMATS = {
  json: {
    addDigest: (text, digest) => text.replace(/\n}\n$/, `,\n  "sha256": "${digest}"$&`),
    digest: /,\s*"sha256": "\w+"/,
    hasLayout: hasReportLayout,
  },
  svg: {
    addDigest: (text, digest) => text.replace(/<\/svg>\n$/, `<!-- sha256 ${digest} -->\n$&`),
    digest: /<!-- sha256 \w+ -->\n/,
    hasLayout: text => /^<svg .*\n<rect .*\n<text .*>kvorum bench [\s\S]*-byte values<\/text>\n<\/svg>\n$/.test(text),
  },
  html: {
    addDigest: (text, digest) => text.replace(/<\/html>\n$/, `<!-- sha256 ${digest} -->\n$&`),
    digest: /<!-- sha256 \w+ -->\n(?=<\/html>\n$)/,
    hasLayout: () => false,
  },
} as const satisfies Record<string, Format>;

/** The fields that follow those of the first release. A report from standard output has them, but no digest. */
const LATER_KEYS = /,machine,clusters,warmUps,notes(,goal,verdicts|,limits|,memory|,groups)?(,baseline)?$/;

type Flag = keyof typeof FORMATS;

/** Rejects with StartError if a file must not be written. Called before the run, so that no measurement is wasted. */
export async function checkOutputs(paths: { readonly [Name in Flag]?: string | undefined }): Promise<void> {
  const flags = Object.keys(FORMATS) as Flag[];
  for (const flag of flags) {
    const path = paths[flag];
    if (path === '') throw invalidOption(`--${flag} must not be empty`);
    const isSame = (other: string | undefined) => other !== undefined && resolve(other) === resolve(path ?? '');
    const first = flags.find(other => isSame(paths[other]));
    if (isFilePath(path) && first !== flag) {
      throw invalidOption(`--${first} and --${flag} both name ${path}; give each its own file`);
    }
    if (!isFilePath(path)) continue;
    checkWritable(path, flag);
    const isOwn = recognizeText(text => isUnchanged(FORMATS[flag], text));
    await checkOutputPath(path, isOwn, { remedy: `move or delete it, or choose another file with --${flag}` });
  }
}

/** Fails before the benchmark instead of after it. */
function checkWritable(path: string, flag: Flag): void {
  try {
    accessSync(existsSync(path) ? path : dirname(path), constants.W_OK);
  } catch (error) {
    const cause = `cannot write ${path}: ${findErrorCode(error)}`;
    throw new StartError('KVORUM_FILE_ACCESS', `${cause}; choose another file with --${flag}`);
  }
}

/** Writes the output of `flag`; `-` is standard output. Rejects with StartError. */
export async function writeOutput(flag: Flag, path: string, text: string, print: Printer): Promise<void> {
  if (path === '-') return print.out(text);
  // A run can take minutes.
  await checkOutputs({ [flag]: path });
  try {
    if (isFilePath(path)) writeCheckedFile(path, withDigest(FORMATS[flag], text));
    else writeFileSync(path, text, { flag: 'a' });
  } catch (error) {
    throw new StartError('KVORUM_FILE_ACCESS', `cannot write ${path}: ${findErrorCode(error)}`);
  }
}

function withDigest(format: Format, text: string): string {
  return format.addDigest(text, createHash('sha256').update(text).digest('hex'));
}

function isUnchanged(format: Format, found: string): boolean {
  // Git may convert line endings.
  const text = found.replaceAll('\r\n', '\n');
  return format.digest.test(text)
    ? withDigest(format, text.replace(format.digest, '')) === text
    : format.hasLayout(text);
}

/** Returns false for no path, an inherited descriptor, a pipe or a device such as /dev/null. */
export function isFilePath(path: string | undefined): path is string {
  if (path === undefined || /^(-|\/dev\/std(out|err)|\/(dev|proc\/self)\/fd\/\d+)$/.test(path)) return false;
  try {
    const stats = statSync(path);
    return !stats.isFIFO() && !stats.isCharacterDevice();
  } catch {
    return true;
  }
}

/** Returns whether two paths lead to one existing file, also through a link or in another spelling. */
export function isSameFile(path: string, other: string): boolean {
  return attempt(() => realpathSync.native(path) === realpathSync.native(other)) ?? false;
}

function hasReportLayout(text: string): boolean {
  try {
    const report = JSON.parse(text) as object;
    const keys = Object.keys(report).join().replace(LATER_KEYS, '');
    const isReport = /^kvorum,node,cpus,at,(plan,targets,outcomes,ratios(,cells)?|sides,load,failed,cells)$/;
    return isReport.test(keys) && text === `${JSON.stringify(report, undefined, 2)}\n`;
  } catch {
    return false;
  }
}
