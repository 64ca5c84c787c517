/** Installs packages that only the pictures of the documentation need, so that `npm ci` does not download them. */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { packageRoot } from '../../test/support/package-root.js';

const FLAGS = ['--no-save', '--ignore-scripts', '--legacy-peer-deps', '--prefer-offline', '--no-audit', '--no-fund'];

/** Returns the folder in node_modules/.cache for a set of packages. */
export function cacheFolder(name: string): string {
  return join(packageRoot, 'node_modules', '.cache', name);
}

/** Installs `packages` into the node_modules of `folder`, unless they are there. */
export function installPackages(folder: string, packages: readonly string[]): void {
  execFileSync('npm', ['install', '--prefix', folder, ...FLAGS, ...packages], { stdio: 'inherit' });
}
