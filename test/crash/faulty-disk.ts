/**
 * Builds faulty-disk, a C program (see faulty-disk/disk.h), and constructs its command line.
 *
 * The binary is cached in node_modules/.cache under a hash of its sources. It requires Linux with seccomp user
 * notification, and gcc.
 */
import { createHash } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { mkdir, readdir, readFile, rename } from 'node:fs/promises';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { readOutput } from '../support/command.js';
import { temporaryDirectory } from '../support/directory.js';
import { packageRoot } from '../support/package-root.js';
import { assertPeersAllowed, missingPeer } from '../support/peers.js';
import { SLOW_STEP_TIMEOUT_MS } from '../support/timeouts.js';

export interface DiskFaults {
  readonly seed: number;
  /** Cuts the power at this change or sync, counted from 1. */
  readonly cutAt?: number;
  /** Fails this sync with EIO. Only syncs of paths that contain `failMatch` are counted. */
  readonly failSyncAt?: number;
  readonly failForever?: boolean;
  readonly failMatch?: string;
  /** Range of the sync latency, in microseconds. */
  readonly syncUs?: readonly [number, number];
  /** Syncs succeed but make nothing durable. The tests must detect such a disk. */
  readonly lying?: boolean;
}

/** An event in the report of faulty-disk. */
export type DiskEvent =
  | { readonly event: 'mapped-writable'; readonly path: string }
  | { readonly event: 'sync-failed'; readonly sync: number; readonly path: string }
  /** An open file was synced again after a failed sync. The success of such a sync proves nothing. */
  | { readonly event: 'sync-after-failure'; readonly path: string }
  | { readonly event: 'harness-failed'; readonly what: string }
  | {
      readonly event: 'cut';
      /** Number of changes that were not durable. The following fields count their outcomes. */
      readonly pending: number;
      readonly kept: number;
      readonly torn: number;
      readonly lost: number;
      readonly namesPending: number;
      readonly namesLost: number;
    };

/** Exit codes of faulty-disk itself. */
export const EXIT_POWER_CUT = 75;
export const EXIT_HARNESS_FAILED = 97;

const sources = join(packageRoot, 'test', 'crash', 'faulty-disk');
const cache = join(packageRoot, 'node_modules', '.cache', 'faulty-disk');

let built: Promise<string> | undefined;

/** Returns the path of the compiled program. Rejects with the compiler's output if the build fails. */
export function buildFaultyDisk(): Promise<string> {
  built ??= build();
  return built;
}

/**
 * Returns whether faulty-disk works on this machine, which takes Linux, gcc and seccomp user notification. If it does
 * not, the test fails in CI and is skipped with a warning elsewhere, as for any missing peer.
 */
export async function requireFaultyDisk(test: TestContext): Promise<boolean> {
  assertPeersAllowed();
  const directory = temporaryDirectory(test);
  try {
    await readOutput(await buildFaultyDisk(), ['--directory', directory, '--', process.execPath, '--version']);
    return true;
  } catch (error) {
    missingPeer(test, `faulty-disk (${String(error).split('\n', 1)[0]})`);
    return false;
  }
}

async function build(): Promise<string> {
  const files = (await readdir(sources)).sort().map(name => join(sources, name));
  const hash = createHash('sha256');
  for (const file of files) hash.update(await readFile(file));
  const program = join(cache, `faulty-disk-${hash.digest('hex').slice(0, 16)}`);
  if (existsSync(program)) return program;
  await mkdir(cache, { recursive: true });
  const fresh = `${program}.${process.pid}`;
  const units = files.filter(file => file.endsWith('.c'));
  await readOutput('gcc', ['-std=gnu11', '-O2', '-Wall', '-Wextra', '-Werror', '-pthread', '-o', fresh, ...units], {
    timeoutMs: SLOW_STEP_TIMEOUT_MS,
  });
  await rename(fresh, program); // Another test process may have built an identical binary concurrently.
  return program;
}

/** Returns the arguments that run `command` on a disk with the given faults. */
export function faultyDiskArguments(
  directory: string,
  report: string,
  faults: DiskFaults,
  command: readonly string[],
): string[] {
  const { seed, cutAt, failSyncAt, failForever, failMatch, syncUs, lying } = faults;
  return [
    '--directory',
    directory,
    '--report',
    report,
    '--seed',
    String(seed),
    ...(cutAt === undefined ? [] : ['--cut-at', String(cutAt)]),
    ...(failSyncAt === undefined ? [] : ['--fail-sync-at', String(failSyncAt)]),
    ...(failForever === true ? ['--fail-forever'] : []),
    ...(failMatch === undefined ? [] : ['--fail-match', failMatch]),
    ...(syncUs === undefined ? [] : ['--sync-us', syncUs.join(':')]),
    ...(lying === true ? ['--lying'] : []),
    '--',
    ...command,
  ];
}

export function readDiskEvents(report: string): DiskEvent[] {
  if (!existsSync(report)) return [];
  const lines = readFileSync(report, 'utf8').split('\n');
  return lines.filter(line => line !== '').map(line => JSON.parse(line) as DiskEvent);
}
