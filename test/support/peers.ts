/**
 * Third-party programs that the tests use, such as h2load, nghttp and etcdctl.
 *
 * Only the integration tier may use them, because the other tiers need only npm and skip nothing. CI requires them,
 * because a silently skipped test proves nothing. Elsewhere, a missing program skips the test with a message that
 * says what to install.
 */
import { execFileSync } from 'node:child_process';
import { copyFileSync, existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from 'node:fs';
import { delimiter, dirname, join } from 'node:path';
import type { TestContext } from 'node:test';
import { readOutput } from './command.js';
import { packageRoot } from './package-root.js';
import { npmCommand } from './platform.js';
import { isInNpmOnlyFile } from './tier.js';
import { SLOW_STEP_TIMEOUT_MS } from './timeouts.js';

const CACHE = join(packageRoot, 'node_modules', '.cache');

// Tests, and the scripts that they run, must find the reference release of etcd before the system's.
if (!isInNpmOnlyFile) process.env.PATH = [join(CACHE, 'etcd', 'bin'), process.env.PATH].join(delimiter);

/** The remedy in messages about a missing peer. */
export const PEERS_HINT = 'run `npm run peers` to install the real peers';

/** CI installs the peers only on Linux. */
export const ARE_PEERS_REQUIRED = process.env.CI && process.platform === 'linux';

/** Throws outside the integration tier, also on a machine that has the peer. */
export function assertPeersAllowed(): void {
  if (isInNpmOnlyFile)
    throw new Error('only integration tests can use a real peer; move this test to a long-*.test.ts file');
}

/** Reports a missing peer: skips the test, or throws in CI. */
export function missingPeer(t: TestContext, program: string): undefined {
  return skipOrFail(t, `${program} is not installed; ${PEERS_HINT}`);
}

/** Skips a test whose prerequisite is missing. Throws in CI. */
function skipOrFail(t: TestContext, lacking: string): undefined {
  if (ARE_PEERS_REQUIRED) throw new Error(`${lacking} (CI requires it)`);
  t.skip(lacking);
  return undefined;
}

/** Path of `command`, or undefined after the test has been skipped. Throws in CI. */
export function requirePeer(t: TestContext, command: string): string | undefined {
  assertPeersAllowed();
  if (process.platform === 'win32') return skipOrFail(t, `needs Linux or macOS: runs ${command}`);
  try {
    return execFileSync('/bin/sh', ['-c', `command -v ${command}`], { encoding: 'utf8' }).trim();
  } catch {
    return missingPeer(t, command);
  }
}

/** Returns a Python with the clients etcd3 and etcd3gw, or undefined after the test has been skipped. Throws in CI. */
export function requirePython(t: TestContext): string | undefined {
  assertPeersAllowed();
  const python = join(CACHE, 'python', 'bin', 'python3');
  return existsSync(python) ? python : missingPeer(t, 'Python with the etcd clients');
}

/** Makes a directory a Go module that depends on etcd's client, in the version that `npm run peers` has compiled. */
export function createGoModule(directory: string): void {
  for (const name of ['go.mod', 'go.sum'])
    copyFileSync(join(packageRoot, 'scripts', 'peers', name), join(directory, name));
}

/** The packages that are installed together with another one, so that all tests of that one share an installation. */
const COMPANIONS: Readonly<Record<string, readonly string[]>> = {
  'jest@30': ['jest-environment-jsdom@30'],
  'mocha@12': ['sinon@21'],
  'next@16.5.3': ['react@19.3.1', 'react-dom@19.3.1'],
  'vitest@4': ['jsdom@26', 'happy-dom@21'],
};

/**
 * Returns the path of a program from an npm package that is not a dependency. The package and its companions are
 * installed once into a cache in node_modules. Returns undefined if the test was skipped, and throws in CI.
 */
export async function requirePackage(t: TestContext, spec: string, program: string): Promise<string | undefined> {
  assertPeersAllowed();
  const name = packageName(spec);
  const companions = COMPANIONS[spec] ?? [];
  const cache = join(CACHE, 'peers', [spec, ...companions].join('+'));
  const path = join(cache, 'node_modules', name, program);
  if (existsSync(path)) return path;
  // Test files run in parallel. The rename keeps them from using or overwriting an installation that is in progress.
  mkdirSync(dirname(cache), { recursive: true });
  const staging = mkdtempSync(`${cache}.`);
  try {
    const flags = ['--no-save', '--prefer-offline', '--ignore-scripts', '--no-audit', '--no-fund'];
    const [npm, ...npmArgs] = npmCommand();
    const args = [...npmArgs, 'install', '--prefix', staging, ...flags, spec, ...companions];
    await readOutput(npm, args, { timeoutMs: SLOW_STEP_TIMEOUT_MS });
    renameSync(staging, cache);
    return path;
  } catch (error) {
    // Another test file may have completed the same installation first.
    return existsSync(path) ? path : skipOrFail(t, `npm could not fetch ${name}: ${(error as Error).message}`);
  } finally {
    rmSync(staging, { recursive: true, force: true });
  }
}

/** Returns whether a system file exists. If not, skips the test, or throws in CI. */
export function requireFile(t: TestContext, path: string): boolean {
  assertPeersAllowed();
  if (existsSync(path)) return true;
  skipOrFail(t, `${path} does not exist`);
  return false;
}

/**
 * Returns whether the test can mount a small disk in a private mount namespace, which requires root on Linux. If not,
 * skips the test, or throws in CI.
 */
export function requireMounts(t: TestContext): boolean {
  assertPeersAllowed();
  try {
    execFileSync('unshare', ['-m', 'mount', '-t', 'tmpfs', '-o', 'size=1m', 'none', '/mnt'], { stdio: 'ignore' });
    return true;
  } catch {
    skipOrFail(t, 'mounting a small disk requires root on Linux');
    return false;
  }
}

/** Returns the name in a package specifier such as `jest@30`. */
export function packageName(spec: string): string {
  return spec.replace(/(?!^)@.*/, '');
}

/** Returns the path of Node 22 or later, or undefined after the test has been skipped. Throws in CI. */
export function requireRecentNode(t: TestContext): string | undefined {
  assertPeersAllowed();
  if (Number.parseInt(process.versions.node, 10) >= 22) return process.execPath;
  if (process.env.RECENT_NODE) return process.env.RECENT_NODE;
  const downloaded = join(CACHE, 'node26', 'bin', 'node');
  if (existsSync(downloaded)) return downloaded;
  return skipOrFail(t, `Node 22 or later is not available; set RECENT_NODE to its path, or ${PEERS_HINT}`);
}
