/**
 * The directory in which the processes of one cluster's members find the process that hosts the members.
 *
 *     TMPDIR/kvorum-etcd-UID/CLUSTER/
 *       lock         held by the host as long as it lives; the process that gets it starts a host
 *       host.sock    the socket of the host
 *       host.log
 *       data/        the cluster's description, and links to the members' stores
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, lstatSync, mkdirSync, openSync, readFileSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { sleep } from '../../runtime/clock.js';
import { realClock } from '../../runtime/real-clock.js';
import { DirectoryLock } from '../data/lock.js';
import { inherited } from '../inherited.js';
import { StartError } from '../start-error.js';

const againMs = 20;

export const hostSocket = (place: string) => join(place, 'host.sock');
export const hostLog = (place: string) => join(place, 'host.log');

/** Only the user may enter the directory. Throws StartError if it belongs to someone else. */
function makePlace(clusterId: string): string {
  const user = process.getuid?.() ?? 0;
  const own = join(tmpdir(), `kvorum-etcd-${user}`);
  const place = join(own, clusterId);
  mkdirSync(place, { recursive: true, mode: 0o700 });
  const { uid, mode } = lstatSync(own);
  if (uid !== user || (mode & 0o077) !== 0) {
    throw new StartError(
      'KVORUM_FILE_ACCESS',
      `${own} is open to other users; remove it, or set TMPDIR to a directory of your own`,
    );
  }
  return place;
}

/**
 * Connects to the cluster's host, and starts one if there is none: `program` with `args` and this directory. Rejects
 * with StartError if the host ends at once.
 */
export async function reachHost(clusterId: string, program: string, args: readonly string[]): Promise<Socket> {
  let started: ChildProcess | undefined;
  for (;;) {
    const place = makePlace(clusterId);
    const socket = connect(hostSocket(place));
    try {
      await once(socket, 'connect');
      return socket;
    } catch {
      // The host does not listen yet, or no longer.
    }
    if (started?.exitCode || started?.signalCode) {
      throw new StartError(
        'KVORUM_START_FAILED',
        `the process that hosts the members has ended: ${lastLine(hostLog(place))}`,
      );
    }
    started = startHost(place, program, args) ?? started;
    await sleep(realClock, againMs);
  }
}

/** Undefined if another process is starting the host or has done so. */
function startHost(place: string, program: string, args: readonly string[]): ChildProcess | undefined {
  let lock: DirectoryLock | string;
  try {
    lock = DirectoryLock.take(place, false);
  } catch (error) {
    // A host that ends removes the directory.
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
    throw error;
  }
  if (typeof lock === 'string') return undefined;
  const log = openSync(hostLog(place), 'a', 0o600);
  const { execArgv, env } = inherited();
  // In a session of its own, so that what ends this process or its group only ends one member.
  const child = spawn(process.execPath, [...execArgv, program, ...args, place], {
    ...{ env, detached: true, stdio: ['ignore', 'ignore', log, lock.descriptor] },
  });
  child.unref();
  closeSync(log);
  // The host has inherited the lock.
  lock.abandon();
  return child;
}

function lastLine(path: string): string {
  try {
    return readFileSync(path, 'utf8').trimEnd().split('\n').at(-1) ?? '';
  } catch {
    return 'it left no log';
  }
}
