/**
 * The announcement of a server: `kvorum start` and `kvorum-etcd` say in a temporary directory which cluster they run.
 *
 *     kvorum-ID-server/
 *       lock          held by the server, so that a killed one announces nothing
 *       server.json   an {@link Announcement}
 *
 * It tells `kvorum stop` what a data directory cannot: that directory may be ephemeral, not created yet, or deleted.
 */
import { lstatSync, readdirSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { DataDirectory } from '../../host/data/directory.js';
import { writePrivateFile } from '../../host/data/files.js';
import { DirectoryLock } from '../../host/data/lock.js';
import { temporaryPathPrefix } from '../../host/data/temporary.js';

const SUFFIX = '-server';
const FILE = 'server.json';

interface Announcement {
  /** The server's working directory. */
  readonly folder: string;
  /** An absolute path. Absent if the cluster is ephemeral. */
  readonly dataDir?: string | undefined;
  readonly isStopping?: boolean;
}

/** A server that is running. */
export interface AnnouncedServer extends Announcement {
  readonly pid: number;
  /** The directory whose lock the server holds until it exits. */
  readonly lockedDir: string;
}

let own: { readonly directory: DataDirectory; readonly announcement: Announcement } | undefined;

/** Announces this process until it exits. Without `dataDir`, its cluster is ephemeral. */
export function announceServer(dataDir: string | undefined): void {
  ignoreFailure(() => {
    const announcement = { folder: process.cwd(), dataDir: dataDir && resolve(dataDir) };
    if (own === undefined) process.once('exit', withdrawAnnouncement);
    // With this prefix, a watchdog of this process removes the directory too.
    const path = temporaryPathPrefix() + SUFFIX;
    own = { directory: own?.directory ?? DataDirectory.lock(path, { ephemeral: true }), announcement };
    writePrivateFile(join(path, FILE), announcement);
  });
}

/** Keeps `kvorum stop` from sending a second signal, which would end the shutdown. */
export function announceStopping(): void {
  ignoreFailure(
    () => own && writePrivateFile(join(own.directory.path, FILE), { ...own.announcement, isStopping: true }),
  );
}

/** Removes the announcement. An exit does that by itself, unless a signal causes it. */
export function withdrawAnnouncement(): void {
  ignoreFailure(() => own?.directory.close());
  own = undefined;
}

/** Returns the servers of this user that share this process's temporary directory. */
export function listAnnouncedServers(): AnnouncedServer[] {
  const names = ignoreFailure(() => readdirSync(tmpdir())) ?? [];
  return names
    .filter(name => name.startsWith('kvorum-') && name.endsWith(SUFFIX))
    .flatMap(name => ignoreFailure(() => readServer(join(tmpdir(), name))) ?? []);
}

function readServer(lockedDir: string): AnnouncedServer | undefined {
  // Another user could name any process.
  if (lstatSync(lockedDir).uid !== (process.getuid?.() ?? 0)) return undefined;
  const { folder, dataDir, isStopping }: Announcement = JSON.parse(readFileSync(join(lockedDir, FILE), 'utf8'));
  const pid = DirectoryLock.findHolder(lockedDir)?.pid;
  return pid === undefined ? undefined : { folder, dataDir, isStopping: isStopping === true, pid, lockedDir };
}

/** A server must also run without a temporary directory. Its data directory then has to identify it. */
function ignoreFailure<Result>(action: () => Result): Result | undefined {
  try {
    return action();
  } catch {
    return undefined;
  }
}
