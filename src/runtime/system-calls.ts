/** The system calls that Node lacks. koffi makes them; it is only loaded when needed, because that takes 10 ms. */

import { readdirSync, readFileSync, statSync } from 'node:fs';
import { createRequire } from 'node:module';
import { findErrorCode } from './file-errors.js';
import { platform } from './platform.js';

type Koffi = typeof import('koffi');

/** `reason` says why the file cannot be locked at all. */
export type LockResult = 'locked' | 'locked elsewhere' | { readonly reason: string };

const LOCK_EX = 2;
const LOCK_NB = 4;
/** flock's errors where locks are not supported. Any other error counts as another process's lock, to be safe. */
const UNSUPPORTED_ERRORS = ['ENOLCK', 'ENOSYS', 'ENOTSUP', 'EOPNOTSUPP', 'EINVAL', 'EBADF'];

/**
 * Each half of the offset of the byte that is locked on Windows. Other processes cannot read a locked byte there, so it
 * is the last possible one. etcd locks the same byte of its database.
 */
const LOCKED_OFFSET_HALF = 0xffff_ffff;
const ERROR_LOCK_VIOLATION = 33;

const JOB_EXTENDED_LIMIT_INFORMATION = 9;
const JOB_LIMIT_KILL_ON_JOB_CLOSE = 0x2000;
/** The size of JOBOBJECT_EXTENDED_LIMIT_INFORMATION in 64-bit processes, and the offset of its LimitFlags. */
const JOB_LIMITS_BYTES = 144;
const JOB_LIMIT_FLAGS_OFFSET = 16;
/** The access rights that the assignment of a process to a job requires. */
const PROCESS_TERMINATE = 0x1;
const PROCESS_SET_QUOTA = 0x100;

/** Linux's numbers, and the size of the path in its sockaddr_un. */
const AF_UNIX = 1;
const SOCK_DGRAM = 2;
const MSG_DONTWAIT = 0x40;
const SOCKET_PATH_BYTES = 108;

function nameErrno(errno: number): string {
  return findErrorCode({ code: errno }) ?? `errno ${errno}`;
}

let loadedKoffi: Koffi | undefined;

function loadKoffi(): Koffi {
  loadedKoffi ??= createRequire(import.meta.url)('koffi') as Koffi;
  return loadedKoffi;
}

/**
 * Sends a datagram to a unix socket on Linux. It must come from this process: systemd does not believe a child such as
 * systemd-notify. Returns the reason of a failure.
 */
export function sendUnixDatagram(path: string, text: string): string | undefined {
  if (!platform.hasSystemd) return 'only Linux has systemd';
  if (Buffer.byteLength(path) > SOCKET_PATH_BYTES) return 'the path is too long';
  try {
    const koffi = loadKoffi();
    const libc = koffi.load(null);
    const sendTo = libc.func('intptr_t sendto(int socket, void *data, size_t, int flags, void *address, uint32_t)');
    const address = Buffer.concat([new Uint8Array(Uint16Array.of(AF_UNIX).buffer), Buffer.from(path)]);
    const data = Buffer.from(text);
    const socket = libc.func('int socket(int domain, int type, int protocol)')(AF_UNIX, SOCK_DGRAM, 0);
    const isSent = socket >= 0 && sendTo(socket, data, data.length, MSG_DONTWAIT, address, address.length) >= 0;
    const code = koffi.errno();
    if (socket >= 0) libc.func('int close(int file)')(socket);
    return isSent ? undefined : nameErrno(code);
  } catch (error) {
    return (error as Error).message.split('\n')[0];
  }
}

/** Locks an open file exclusively, without waiting. The kernel releases the lock when the file is closed. */
export function lockOpenFile(descriptor: number): LockResult {
  try {
    return (platform.hasFlock ? lockWithFlock : lockLastByte)(loadKoffi(), descriptor);
  } catch (error) {
    return { reason: (error as Error).message.split('\n')[0] as string };
  }
}

function lockWithFlock(koffi: Koffi, descriptor: number): LockResult {
  const flock = koffi.load(null).func('int flock(int file, int operation)');
  if (flock(descriptor, LOCK_EX | LOCK_NB) === 0) return 'locked';
  const code = koffi.errno();
  const name = UNSUPPORTED_ERRORS.find(known => koffi.os.errno[known] === code);
  return name === undefined ? 'locked elsewhere' : { reason: name };
}

function lockLastByte(koffi: Koffi, descriptor: number): LockResult {
  // Descriptors belong to the C runtime inside node.exe, so only Node can translate them.
  const getHandle = koffi.load(null).func('intptr_t uv_get_osfhandle(int file)');
  const kernel = koffi.load('kernel32.dll');
  const lockFile = kernel.func('int __stdcall LockFile(intptr_t file, uint32_t, uint32_t, uint32_t, uint32_t)');
  const getLastError = kernel.func('uint32_t __stdcall GetLastError()');
  if (lockFile(getHandle(descriptor), LOCKED_OFFSET_HALF, LOCKED_OFFSET_HALF, 1, 0) !== 0) return 'locked';
  const code = getLastError();
  return code === ERROR_LOCK_VIOLATION ? 'locked elsewhere' : { reason: `Windows error ${code}` };
}

/** A job object of Windows. Its processes are terminated when this process ends, even if it is killed. */
export interface JobObject {
  /** Adds a process and the descendants that it starts from now on. Returns false if the system refuses. */
  add(pid: number): boolean;
  /** Lets the processes outlive the job. */
  spare(): void;
  /** Terminates the processes. The job must not be used afterward. */
  close(): void;
}

/** Returns an empty job, or undefined on other systems and if Windows refuses. */
export function createJobObject(): JobObject | undefined {
  if (!platform.hasJobObjects) return undefined;
  try {
    const kernel = loadKoffi().load('kernel32.dll');
    const createJob = kernel.func('intptr_t __stdcall CreateJobObjectW(void *attributes, void *name)');
    const assign = kernel.func('int __stdcall AssignProcessToJobObject(intptr_t job, intptr_t process)');
    const configure = kernel.func('int __stdcall SetInformationJobObject(intptr_t job, int kind, void *, uint32_t)');
    const openProcess = kernel.func('intptr_t __stdcall OpenProcess(uint32_t access, int inherits, uint32_t pid)');
    const closeHandle = kernel.func('int __stdcall CloseHandle(intptr_t handle)');
    const job = createJob(null, null);
    const setLimitFlags = (flags: number): boolean => {
      const limits = Buffer.alloc(JOB_LIMITS_BYTES);
      limits.writeUInt32LE(flags, JOB_LIMIT_FLAGS_OFFSET);
      return configure(job, JOB_EXTENDED_LIMIT_INFORMATION, limits, limits.length) !== 0;
    };
    if (!setLimitFlags(JOB_LIMIT_KILL_ON_JOB_CLOSE)) return undefined;
    return {
      add(pid) {
        const handle = openProcess(PROCESS_SET_QUOTA | PROCESS_TERMINATE, 0, pid);
        if (!handle) return false;
        const isAssigned = assign(job, handle) !== 0;
        closeHandle(handle);
        return isAssigned;
      },
      spare: () => void setLimitFlags(0),
      close: () => void closeHandle(job),
    };
  } catch {
    // koffi has no addon for this machine.
    return undefined;
  }
}

/**
 * Makes Windows terminate the descendants that this process starts from now on when it ends, even if it is killed. Node
 * does that only for direct children. Returns a function that cancels this, or undefined if the system refuses.
 */
export function terminateDescendantsOnExit(): (() => void) | undefined {
  const job = createJobObject();
  return job?.add(process.pid) ? job.spare : undefined;
}

/**
 * Starts a new session, so that signals for the parent's process group or terminal no longer reach this process. Returns
 * false on Windows and without koffi.
 */
export function leaveProcessGroup(): boolean {
  if (!platform.hasSignals) return false;
  try {
    // The call fails only if this process already has a group of its own.
    loadKoffi().load(null).func('int setsid()')();
    return true;
  } catch {
    return false;
  }
}

type Fcntl = (descriptor: number, command: number, argument: number) => number;
const F_GETFD = 1;
const F_SETFD = 2;
const FD_CLOEXEC = 1;
let fcntl: Fcntl | undefined;

/** Keeps child processes from inheriting this process's descriptors of a file. Does nothing without koffi or /proc. */
export function setCloseOnExec(path: string): void {
  if (!platform.inheritsDescriptors) return;
  try {
    fcntl ??= loadKoffiAddon().load(null).func('int fcntl(int file, int command, int argument)') as Fcntl;
    const file = statSync(path);
    for (const descriptor of readdirSync('/proc/self/fd').map(Number)) {
      if (fcntl(descriptor, F_GETFD, 0) !== 0) continue;
      // Another thread may have closed the descriptor since.
      const found = statSync(`/proc/self/fd/${descriptor}`, { throwIfNoEntry: false });
      if (found?.ino === file.ino && found.dev === file.dev) fcntl(descriptor, F_SETFD, FD_CLOEXEC);
    }
  } catch {
    // An inherited descriptor only delays the release of disk space, which must not stop a member.
  }
}

/** Like `loadKoffi` on Linux, but skips the slow search for the addon if another thread has loaded it. */
function loadKoffiAddon(): Pick<Koffi, 'load'> {
  const load = createRequire(import.meta.url);
  if (Object.keys(load.cache).some(path => path.endsWith('/koffi.node'))) return loadKoffi();
  const mapping = readFileSync('/proc/self/maps', 'utf8')
    .split('\n')
    .find(line => line.endsWith('/koffi.node'));
  return mapping === undefined ? loadKoffi() : load(mapping.slice(mapping.indexOf('/')));
}

/** libuv's mutexes and condition variables. Each lives in the bytes that are passed for it. */
export interface MutexCalls {
  initMutex(mutex: Uint8Array): void;
  initCondition(condition: Uint8Array): void;
  /** Returns 0 if it has locked the mutex. */
  tryLock(mutex: Uint8Array): number;
  unlock(mutex: Uint8Array): void;
  timedWait(condition: Uint8Array, mutex: Uint8Array, timeoutNs: number): void;
}

/** Returns the calls. Throws if koffi has no addon for this machine. */
export function loadMutexCalls(): MutexCalls {
  const node = loadKoffi().load(null);
  return {
    initMutex: node.func('int uv_mutex_init(void *mutex)'),
    initCondition: node.func('int uv_cond_init(void *condition)'),
    tryLock: node.func('int uv_mutex_trylock(void *mutex)'),
    unlock: node.func('void uv_mutex_unlock(void *mutex)'),
    timedWait: node.func('int uv_cond_timedwait(void *condition, void *mutex, uint64_t timeout)'),
  };
}

/** The result of a call, or the name of its error, such as `EEXIST`. */
export type CallResult = number | string;

/** The calls that the storage needs on macOS. */
export interface MacosCalls {
  /** The plain fsync(2), which leaves the data in the drive's cache. */
  fsync(descriptor: number): CallResult;
  /** F_FULLFSYNC, which also flushes the drive's cache. */
  fullSync(descriptor: number): CallResult;
  /** The same two calls in Node's thread pool. */
  fsyncAsync(descriptor: number): Promise<CallResult>;
  fullSyncAsync(descriptor: number): Promise<CallResult>;
  ftok(path: string, id: number): CallResult;
  semget(key: number, count: number, flags: number): CallResult;
}

const F_FULLFSYNC = 51;

let macos: { readonly calls: MacosCalls | undefined } | undefined;

/** Returns the calls, or undefined if koffi has no addon for this machine. */
export function loadMacosCalls(): MacosCalls | undefined {
  try {
    macos ??= { calls: bindMacosCalls() };
  } catch {
    macos = { calls: undefined };
  }
  return macos.calls;
}

function bindMacosCalls(): MacosCalls {
  const koffi = loadKoffi();
  const library = koffi.load(null);
  const toResult = (result: number): CallResult => (result === -1 ? nameErrno(koffi.errno()) : result);
  const bind = (declaration: string) => {
    const call = library.func(declaration);
    return (...args: unknown[]): CallResult => toResult(call(...args));
  };
  const bindAsync = (declaration: string) => {
    const call = library.func(declaration);
    return (...args: unknown[]) =>
      new Promise<CallResult>((resolve, reject) => {
        // koffi sets the call's errno only for the duration of this callback.
        call.async(...args, (error: unknown, result: number) => (error ? reject(error) : resolve(toResult(result))));
      });
  };
  const fsync = 'int fsync(int file)';
  // Apple's ARM processors pass variadic arguments differently, but this command takes none.
  const fcntl = 'int fcntl(int file, int command)';
  const control = bind(fcntl);
  const controlAsync = bindAsync(fcntl);
  return {
    fsync: bind(fsync),
    fullSync: descriptor => control(descriptor, F_FULLFSYNC),
    fsyncAsync: bindAsync(fsync),
    fullSyncAsync: descriptor => controlAsync(descriptor, F_FULLFSYNC),
    ftok: bind('int ftok(const char *path, int id)'),
    semget: bind('int semget(int key, int count, int flags)'),
  };
}
