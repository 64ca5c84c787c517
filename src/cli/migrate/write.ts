/**
 * Writes the output directory of `kvorum migrate`: first the verified snapshot, then the files that depend on it.
 */
import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { StartError } from '../../base/start-error.js';
import { makeDirectories } from '../../host/data/files.js';
import { checkOutputFiles, writeOutputFiles } from '../../host/output/files.js';
import type { Server } from '../connect/server.js';
import { checkFile } from '../snapshot/check.js';
import { saveSnapshot } from '../snapshot/save.js';
import type { Printer } from '../terminal/printer.js';
import type { SourceAccess } from './commands.js';
import { generateFiles, SNAPSHOT_NAME } from './files.js';
import type { Plan } from './plan.js';

interface OutputDirectory {
  readonly folder: string;
  readonly plan: Plan;
  /** The running cluster. */
  readonly server: Server;
  readonly source: SourceAccess;
  readonly image: string;
  readonly mayOverwrite: boolean;
  readonly allowStale: boolean;
}

const REMEDY = 'choose another --out, or replace the files with --overwrite';

/** Resolves with the snapshot's revision. Rejects with StartError. */
export async function writeDirectory(
  { folder, plan, server, source, image, mayOverwrite, allowStale }: OutputDirectory,
  print: Printer,
): Promise<number> {
  if (!mayOverwrite) checkEmpty(folder);
  // Each run has a new snapshot and token, so the output of an earlier one is not replaced without --overwrite.
  const isOwn = (): boolean => false;
  const filesAt = (revision: number) =>
    generateFiles(plan, { source, revision, image }).map(file => ({ ...file, isOwn }));
  const options = { remedy: mayOverwrite ? 'move it away, or choose another --out' : REMEDY, overwrite: mayOverwrite };
  await checkOutputFiles(folder, [{ name: SNAPSHOT_NAME, isOwn }, ...filesAt(0)], options);
  try {
    makeDirectories(folder);
    let revision = 0;
    const check = (path: string): void => {
      revision = checkSnapshot(path);
    };
    await saveSnapshot(server, { path: join(folder, SNAPSHOT_NAME), allowStale, print, check });
    await writeOutputFiles(folder, filesAt(revision), options);
    return revision;
  } catch (error) {
    if (typeof (error as NodeJS.ErrnoException).syscall !== 'string') throw error;
    throw new StartError(
      'KVORUM_FILE_ACCESS',
      `cannot write ${folder}: ${(error as Error).message}; choose another with --out`,
    );
  }
}

/** Returns the revision of a snapshot. Throws StartError if it is damaged. */
function checkSnapshot(path: string): number {
  const { problems, revision } = checkFile(path);
  if (problems.length === 0) return revision;
  throw new StartError(
    'KVORUM_SNAPSHOT_FAILED',
    `the server sent a corrupted snapshot: ${problems[0]}; try another member with --endpoints`,
  );
}

function checkEmpty(folder: string): void {
  if (!existsSync(folder)) return;
  let names: string[] = ['.'];
  try {
    names = readdirSync(folder);
  } catch (error) {
    // A file counts as not empty.
    if ((error as NodeJS.ErrnoException).code !== 'ENOTDIR') throw error;
  }
  if (names.length > 0) throw new StartError('KVORUM_FILE_EXISTS', `${folder} is not empty; ${REMEDY}`);
}
