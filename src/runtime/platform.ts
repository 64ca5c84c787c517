/**
 * The differences between operating systems. No other module reads `process.platform`: it asks for the capability that
 * it needs, so this table is the complete list of what differs. docs/platforms.md says how each system is tested.
 */

const name = process.platform;
const isLinux = name === 'linux';
const isWindows = name === 'win32';
/** macOS, or Linux with the library that imitates it for tests (test/platform/like-macos/). */
const isLikeMacos = name === 'darwin' || (isLinux && /\blike-macos\.so\b/.test(process.env.LD_PRELOAD ?? ''));
const isNode = !('bun' in process.versions || 'deno' in process.versions);

export const platform = {
  /** Node's name of the system, for reports. */
  name,
  /** Go's name of the system, as in the file names of releases. */
  goName: isWindows ? 'windows' : name,

  // Files

  /** Where programs keep a user's data: in %LocalAppData%, in ~/Library, or as the XDG specification says. */
  userDataConvention: isWindows ? 'local-app-data' : name === 'darwin' ? 'library' : 'xdg',
  /** A directory can be opened and synced. NTFS journals the changes of a directory instead. */
  syncsDirectories: !isWindows,
  /** A file can be synced through a descriptor that is open for reading only. */
  syncsReadOnlyFiles: !isWindows,
  /** A file can be removed, replaced or renamed with its directory while it is open. */
  movesOpenFiles: !isWindows,
  /** Files are locked with flock(2). Windows locks ranges of bytes instead. */
  hasFlock: !isWindows,
  /** fsync(2) only sends data to the drive, and a much slower full sync flushes the drive's cache for all files. */
  hasFullSync: isLikeMacos,
  /** LMDB locks with System V semaphores, of which a process may hold only ten. */
  locksWithSemaphores: isLikeMacos,
  /** The number in an error of LMDB is an errno. On Windows it is the result of GetLastError. */
  reportsErrno: !isWindows,
  /** The type in statfs(2) is a documented constant for each kind of file system. */
  identifiesFileSystems: isLinux,
  /** Absolute paths begin with a slash, so the same path is valid in a Linux container. */
  hasPosixPaths: !isWindows,

  // Network

  /** The system withholds ranges of ports, as Windows does for Hyper-V and WSL. Binding one fails with EACCES. */
  excludesPortRanges: isWindows,
  /** A port that one program holds on 0.0.0.0 or :: can still be bound on a specific address by another. */
  sharesWildcardPorts: isLikeMacos || isWindows,
  /** Node can listen on a unix socket. On Windows it takes every path for a named pipe. */
  hasUnixSockets: !isWindows,
  /** The environment variable that selects the temporary directory. */
  temporaryDirectoryVariable: isWindows ? 'TEMP' : 'TMPDIR',
  /** The temporary directory that Unix systems preserve across reboots, and so keep on a disk. */
  diskTemporaryDirectory: '/var/tmp',
  /** The longest path of a unix socket in bytes. */
  socketPathBytesMax: isLinux ? 107 : 103,

  // Processes

  /** Processes can be signaled, alone or as a group. Windows can only terminate them. */
  hasSignals: !isWindows,
  /** A job object can terminate a process together with its descendants. */
  hasJobObjects: isWindows,
  /** /proc describes the processes, as on Linux. */
  hasProcFileSystem: isLinux,
  /** The free memory includes the caches that the system would give up. On macOS it is small on any machine. */
  reportsAvailableMemory: isLinux || isWindows,
  /** A child inherits every descriptor without FD_CLOEXEC. On macOS and Windows, it gets none of LMDB's. */
  inheritsDescriptors: isLinux && isNode,
  /** systemd may have started the process, and wait for it to report its readiness. */
  hasSystemd: isLinux,
  /** Users type commands into a POSIX shell, not into cmd.exe or PowerShell. */
  hasPosixShell: !isWindows,
  /** The end of a program's file name. */
  executableSuffix: isWindows ? '.exe' : '',
  /** Installers put programs below %ProgramFiles%, and not on the PATH. */
  hasProgramFiles: isWindows,
  /** A container engine can run on this system's kernel, without a virtual machine. */
  runsContainersNatively: isLinux,

  // Runtimes

  /** `eventLoopUtilization` works. Bun and Deno report zeros, and Bun prints a stack trace for a worker's. */
  measuresEventLoop: isNode,
  /** The executable exports all functions of libuv. */
  exportsLibuv: isNode,
} as const;

/** Whether the system with Node's name `system` has a load average. Node reports zeros on Windows. */
export function hasLoadAverage(system: string): boolean {
  return system !== 'win32';
}
