/**
 * Checks a runner's version when its adapter is loaded. A range in package.json would keep npm from installing kvorum
 * next to an older runner, even for a user who never loads the adapter.
 */
import { createRequire } from 'node:module';
import { KvorumError } from 'kvorum';

/** Throws `KVORUM_UNSUPPORTED_RUNNER` if the package `name`, as the module `from` resolves it, is older than `minimum`. */
export function checkRunnerVersion(name: string, minimum: string, from: string): void {
  const version = findVersion(name, from);
  if (version === undefined || version.localeCompare(minimum, 'en', { numeric: true }) >= 0) return;
  const cause = `kvorum's fixtures need ${name} ${minimum} or later, not ${version}`;
  throw new KvorumError('KVORUM_UNSUPPORTED_RUNNER', `${cause}; upgrade it, or call startCluster() in a hook`);
}

/** Returns undefined if the runner provides its module in another way, or is a fork with its own version numbers. */
function findVersion(name: string, from: string): string | undefined {
  try {
    const manifest = createRequire(from)(`${name}/package.json`);
    return manifest.name === name ? manifest.version : undefined;
  } catch {
    return undefined;
  }
}
