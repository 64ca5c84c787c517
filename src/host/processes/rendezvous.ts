/**
 * The rendezvous directory, in which the processes of one cluster's members find the process that hosts the members.
 *
 *     TMPDIR/kvorum-etcd-UID/CLUSTER/
 *       lock         held by the host until it exits; the process that acquires it starts a host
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
import { inheritedOptions } from '../exec-argv.js';
import { StartError } from '../start-error.js';

const RETRY_MS = 20;

export const hostSocketPath = (directory: string) => join(directory, 'host.sock');
export const hostLogPath = (directory: string) => join(directory, 'host.log');

/** Creates the directory, which only the user may enter. Throws StartError if other users have access. */
function createRendezvousDirectory(clusterId: string): string {
  const user = process.getuid?.() ?? 0;
  const userDirectory = join(tmpdir(), `kvorum-etcd-${user}`);
  const directory = join(userDirectory, clusterId);
  mkdirSync(directory, { recursive: true, mode: 0o700 });
  const { uid, mode } = lstatSync(userDirectory);
  if (uid !== user || (mode & 0o077) !== 0) {
    throw new StartError(
      'KVORUM_FILE_ACCESS',
      `${userDirectory} is accessible to other users; remove it, or set TMPDIR to a private directory`,
    );
  }
  return directory;
}

/**
 * Connects to the cluster's host, and starts one if there is none: `program` with `args` and the rendezvous directory.
 * Rejects with StartError if the host exits immediately.
 */
export async function connectToHost(clusterId: string, program: string, args: readonly string[]): Promise<Socket> {
  let started: ChildProcess | undefined;
  for (;;) {
    const directory = createRendezvousDirectory(clusterId);
    const socket = connect(hostSocketPath(directory));
    try {
      await once(socket, 'connect');
      return socket;
    } catch {
      // The host does not listen yet, or no longer.
    }
    if (started?.exitCode || started?.signalCode) {
      throw new StartError(
        'KVORUM_START_FAILED',
        `the process that hosts the members has exited: ${readLastLine(hostLogPath(directory))}`,
      );
    }
    started = startHost(directory, program, args) ?? started;
    await sleep(realClock, RETRY_MS);
  }
}

/** Starts a host. Returns undefined if another process is starting it or has done so. */
function startHost(directory: string, program: string, args: readonly string[]): ChildProcess | undefined {
  let lock: DirectoryLock | string;
  try {
    lock = DirectoryLock.take(directory, false);
  } catch (error) {
    // A host removes the directory when it exits.
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
    throw error;
  }
  if (typeof lock === 'string') return undefined;
  const log = openSync(hostLogPath(directory), 'a', 0o600);
  const { execArgv, env } = inheritedOptions();
  // Detached, so that a signal to this process or its group only stops one member.
  const child = spawn(process.execPath, [...execArgv, program, ...args, directory], {
    env,
    detached: true,
    stdio: ['ignore', 'ignore', log, lock.descriptor],
  });
  child.unref();
  closeSync(log);
  // The host has inherited the lock.
  lock.abandon();
  return child;
}

function readLastLine(path: string): string {
  try {
    return readFileSync(path, 'utf8').trimEnd().split('\n').at(-1) ?? '';
  } catch {
    return 'it left no log';
  }
}
