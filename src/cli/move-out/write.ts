/**
 * The folder of `kvorum move-out`: the snapshot first, checked, then the files that need it.
 */
import { existsSync, mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { makeDirectories } from '../../host/data/files.js';
import { invalidOption, StartError } from '../../host/start-error.js';
import type { Printer } from '../arguments.js';
import type { Server } from '../server.js';
import { checkFile } from '../snapshot-check.js';
import { saveSnapshot } from '../snapshot-save.js';
import { filesOf, snapshotName } from './files.js';
import type { Plan } from './plan.js';

export interface Folder {
  readonly folder: string;
  readonly plan: Plan;
  /** The running cluster. */
  readonly server: Server;
  readonly image: string;
  readonly mayOverwrite: boolean;
}

/** Resolves with the snapshot's revision. Rejects with StartError. */
export async function writeFolder(
  { folder, plan, server, image, mayOverwrite }: Folder,
  print: Printer,
): Promise<number> {
  if (!mayOverwrite) refuseFull(folder);
  const snapshot = join(folder, snapshotName);
  try {
    makeDirectories(folder);
    await saveSnapshot(snapshot, server, print);
    const { problems, revision } = checkFile(snapshot);
    if (problems.length > 0) {
      rmSync(snapshot);
      throw new StartError(
        'KVORUM_SNAPSHOT_FAILED',
        `what the server sent is damaged: ${problems[0]}; try another member with --endpoints`,
      );
    }
    for (const { path, text, isProgram } of filesOf(plan, { endpoints: server.endpoints, revision, image })) {
      mkdirSync(dirname(join(folder, path)), { recursive: true });
      writeFileSync(join(folder, path), text, { mode: isProgram ? 0o755 : 0o644 });
    }
    return revision;
  } catch (error) {
    if (typeof (error as NodeJS.ErrnoException).syscall !== 'string') throw error;
    throw new StartError(
      'KVORUM_FILE_ACCESS',
      `cannot write ${folder}: ${(error as Error).message}; choose another with --out`,
    );
  }
}

function refuseFull(folder: string): void {
  if (!existsSync(folder)) return;
  let names: string[] = ['.'];
  try {
    names = readdirSync(folder);
  } catch {
    // A file, or nobody may look.
  }
  if (names.length > 0)
    throw invalidOption(`${folder} is not empty; choose another --out, or write over it with --overwrite`);
}
