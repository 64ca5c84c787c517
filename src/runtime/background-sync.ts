/**
 * Runs syncs in Node's thread pool, for synchronous code that polls them. A sync ends only while the event loop of its
 * thread runs.
 */
import { closeSync } from 'node:fs';
import { attempt } from './file-errors.js';
import { type SyncMode, syncDataAsync } from './file-sync.js';

/** Returns whether the sync has succeeded, and throws its error if it has failed. */
export type BackgroundSync = () => boolean;

/** The syncs of this thread that are in progress, by descriptor. These promises never reject. */
const inProgress = new Map<number, Promise<void>>();

/** Begins a sync of an open file, which must have no other in progress. Close the file with {@link closeAfterSync}. */
export function beginSync(descriptor: number, mode?: SyncMode): BackgroundSync {
  let poll: BackgroundSync = () => false;
  const end = (result: BackgroundSync): void => {
    inProgress.delete(descriptor);
    poll = result;
  };
  const fail = (error: unknown): never => {
    throw error;
  };
  const ended = syncDataAsync(descriptor, mode).then(
    () => end(() => true),
    error => end(() => fail(error)),
  );
  inProgress.set(descriptor, ended);
  return () => poll();
}

/** Closes a file, but not before its sync has ended: that could otherwise hit another file with the same descriptor. */
export function closeAfterSync(descriptor: number): void {
  const ended = inProgress.get(descriptor);
  if (ended === undefined) closeSync(descriptor);
  else void ended.then(() => attempt(() => closeSync(descriptor)));
}

/** Whether this thread has a sync in progress. */
export function hasBackgroundSyncs(): boolean {
  return inProgress.size > 0;
}

/** Resolves when the syncs in progress have ended, and the files that waited for them are closed. */
export async function waitForBackgroundSyncs(): Promise<void> {
  await Promise.all(inProgress.values());
}
