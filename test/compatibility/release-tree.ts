/** Builds a copy of an earlier release in which the tests and examples use the current package. */
import { mkdirSync, readdirSync, readFileSync, renameSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { KVORUM_VERSION } from '../../src/base/version.js';
import { cachePath, run, runNpm } from '../platform/tools.js';
import { temporaryDirectory } from '../support/directory.js';
import { packPackage } from '../support/installed-package.js';
import { packageRoot } from '../support/package-root.js';
import { type Adjustment, adjustTests } from './adjustments.js';
import { redirectEntryPoints } from './entry-points.js';

/** An import of an entry point by its source file. The group is the subpath in the package. */
const ENTRY_IMPORT = /'(?:\.\.\/)+src(\/(?:client|kubernetes|simulator|testing))?\/index\.js'/g;

/**
 * Fills the empty directory `root` with the release, and compiles its tests. The release's own package is never built:
 * `kvorum` resolves through package.json to dist/lib, and both come from the current tarball.
 *
 * @returns The adjustments that were made to the tests.
 */
export async function createReleaseTree(release: string, root: string): Promise<readonly Adjustment[]> {
  const staging = temporaryDirectory();
  unpackRelease(release, root);
  const adjustments = adjustTests(root);
  run(['tar', '-xzf', await packPackage(staging)], { cwd: staging });
  renameSync(join(staging, 'package', 'dist'), join(root, 'dist'));
  installDependencies(root, join(staging, 'package'));
  for (const name of readdirSync(join(root, 'test'), { recursive: true, encoding: 'utf8' })) {
    const path = join(root, 'test', name);
    if (name.endsWith('.ts')) writeFileSync(path, readFileSync(path, 'utf8').replace(ENTRY_IMPORT, "'kvorum$1'"));
  }
  renameTarballInManual(root);
  run([process.execPath, compilerOf(root), '--noCheck'], { cwd: root });
  redirectEntryPoints(root);
  return adjustments;
}

/** Writes the release's files to the empty directory `root`. */
export function unpackRelease(release: string, root: string): void {
  const archive = join(temporaryDirectory(), 'release.tar');
  run(['git', 'archive', `--output=${archive}`, release], { cwd: packageRoot });
  run(['tar', '-xf', archive], { cwd: root });
}

/** The release's tests run the commands of its manual, which install the tarball by a name with the version. */
function renameTarballInManual(root: string): void {
  for (const name of ['README.md', ...readdirSync(join(root, 'docs')).map(page => join('docs', page))]) {
    if (!name.endsWith('.md')) continue;
    const path = join(root, name);
    writeFileSync(path, readFileSync(path, 'utf8').replace(/\bkvorum-[\d.]+\.tgz/g, `kvorum-${KVORUM_VERSION}.tgz`));
  }
}

/** Returns the path of the TypeScript compiler that the release has chosen. */
export function compilerOf(root: string): string {
  return join(root, 'node_modules', 'typescript', 'bin', 'tsc');
}

/** Installs the dependencies of the current package and of the release's tests, and shares the real peers. */
function installDependencies(root: string, unpacked: string): void {
  const readManifest = (folder: string): Record<string, object> =>
    JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'));
  const { devDependencies, overrides } = readManifest(root);
  const current = readManifest(unpacked);
  // `prepare` would replace the current package with a build of the release's sources.
  const manifest = { ...current, devDependencies, overrides, scripts: { ...current.scripts, prepare: undefined } };
  writeFileSync(join(root, 'package.json'), JSON.stringify(manifest));
  runNpm(['install', '--include=dev', '--prefer-offline'], root);
  mkdirSync(cachePath(''), { recursive: true });
  symlinkSync(cachePath(''), join(root, 'node_modules', '.cache'));
}
