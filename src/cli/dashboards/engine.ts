/** Finds a container engine with Docker Compose, and determines how its containers can reach this process. */
import { execFile } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import { escapeLine } from '../../base/escape.js';
import type { Command } from '../../host/data/watchdog.js';
import { platform } from '../../runtime/platform.js';
import { findProgram } from '../../runtime/programs.js';

/** `host` and `container:ID` are the values of Compose's `network_mode` that share this process's network. */
export type Network = 'host' | `container:${string}` | 'virtual-machine' | 'rootless';

export interface Engine {
  readonly name: 'Docker' | 'Podman';
  readonly compose: Command;
  readonly network: Network;
  /** Why its containers probably cannot reach this process, although the engine works. */
  readonly networkProblem: string | undefined;
}

/** The fields of `docker info` and `podman info` that identify an engine. */
interface EngineInfo {
  readonly OSType?: string;
  readonly OperatingSystem?: string;
  readonly KernelVersion?: string;
  readonly SecurityOptions?: readonly string[] | null;
  readonly ServerErrors?: readonly string[] | null;
  /** Only Podman has it, also when it is installed as `docker`. */
  readonly host?: { readonly kernel?: string };
}

/** The first release that supports `configs.content`. */
const COMPOSE_VERSION_MIN = '2.23.1';
/** This release cannot read a Compose file from its standard input. */
const COMPOSE_VERSION_BROKEN = '2.30.0';
/** These products run the engine in a virtual machine, and forward host.docker.internal to the host's loopback. */
const DESKTOP_SYSTEM = /(Docker|Rancher) Desktop/;
/** As in `5.15.167.4-microsoft-standard-WSL2`. */
const WSL_KERNEL = /microsoft|WSL/i;
const QUERY_TIMEOUT_MS = 60_000;
const PODMAN_REMEDY = platform.hasSystemd ? 'systemctl --user start podman.socket' : 'podman machine start';

/** Returns the engine of a program, or the reason why it cannot be used. */
export async function findEngine(programName: 'docker' | 'podman'): Promise<Engine | string> {
  const program = findProgram(programName);
  if (program === undefined) return `${programName} is not on the PATH`;
  const { output, error } = await query([program, 'info', '--format', '{{json .}}']);
  const info = parseInfo(output);
  const name = programName === 'podman' || info?.host !== undefined ? 'Podman' : 'Docker';
  const problem = info?.ServerErrors?.[0] ?? error;
  if (info === undefined || problem !== undefined) {
    return `the ${name} engine is not running or not accessible${problem ? ` (${escapeLine(problem.trim())})` : ''}`;
  }
  if (info.OSType === 'windows') return 'Docker is set to Windows containers';
  // On its own, docker-compose connects to Docker's socket.
  const standalone = programName === 'docker' ? findProgram('docker-compose') : undefined;
  const compose = await findCompose([[program, 'compose'], ...(standalone ? [[standalone] as const] : [])]);
  if (compose === undefined) {
    return `${name} needs Docker Compose ${COMPOSE_VERSION_MIN} or later, except ${COMPOSE_VERSION_BROKEN}`;
  }
  // Podman works without its API socket, and reports that it exists in any case. Compose needs it.
  if (name === 'Podman' && (await query([...compose, 'ls'])).error !== undefined) {
    return `Podman's API socket is not active (${PODMAN_REMEDY} starts it)`;
  }
  return { name, compose, network: await findNetwork(program, info), networkProblem: findNetworkProblem(name, info) };
}

/**
 * Returns the id of the container that has the mounts in `mountInfo`, which has the format of /proc/self/mountinfo.
 * Docker and Podman mount /etc/hostname from a directory that is named after the container.
 */
export function findContainerId(mountInfo: string): string | undefined {
  return /\/([\da-f]{64})\/(?:userdata\/)?hostname \/etc\/hostname /.exec(mountInfo)?.[1];
}

function parseInfo(output: string): EngineInfo | undefined {
  try {
    return (JSON.parse(output) as EngineInfo | null) ?? undefined;
  } catch {
    return undefined;
  }
}

async function findCompose(candidates: readonly Command[]): Promise<Command | undefined> {
  for (const command of candidates) {
    const { output, error } = await query([...command, 'version', '--short']);
    // Some distributions build it without a version number.
    const version = /\d+\.\d+\.\d+/.exec(output)?.[0] ?? COMPOSE_VERSION_MIN;
    const isRecent = version.localeCompare(COMPOSE_VERSION_MIN, 'en', { numeric: true }) >= 0;
    if (error === undefined && isRecent && version !== COMPOSE_VERSION_BROKEN) return command;
  }
  return undefined;
}

async function findNetwork(program: string, { OperatingSystem = '', SecurityOptions }: EngineInfo): Promise<Network> {
  const id = findContainerId(await readFile('/proc/self/mountinfo', 'utf8').catch(() => ''));
  // An engine that runs inside this container does not know it.
  if (id && (await query([program, 'container', 'inspect', id])).error === undefined) return `container:${id}`;
  if (!platform.runsContainersNatively || DESKTOP_SYSTEM.test(OperatingSystem)) return 'virtual-machine';
  // Rootless Podman needs no such case: unlike rootless Docker, it gives a container the real network of the host.
  return SecurityOptions?.includes('name=rootless') ? 'rootless' : 'host';
}

/** Podman's machine may also serve the `docker` program. A process inside WSL shares the engine's loopback. */
function findNetworkProblem(
  name: string,
  { OperatingSystem = '', KernelVersion, host }: EngineInfo,
): string | undefined {
  if (platform.runsContainersNatively || DESKTOP_SYSTEM.test(OperatingSystem)) return undefined;
  if (!WSL_KERNEL.test(host?.kernel ?? KernelVersion ?? '')) return undefined;
  return `the ${name} engine runs in WSL, which by default cannot reach the loopback address of Windows`;
}

/** Returns what a command prints and, if it fails, its last line of errors. */
function query([program, ...args]: Command): Promise<{ output: string; error: string | undefined }> {
  return new Promise(resolve => {
    execFile(program, args, { timeout: QUERY_TIMEOUT_MS, windowsHide: true }, (failure, output, errors) => {
      resolve({ output, error: failure ? (errors.trim().split('\n').at(-1) ?? '') : undefined });
    });
  });
}
