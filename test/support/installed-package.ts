/**
 * Installs the package as users get it: packed by npm and laid out as pnpm does, so that it can only resolve itself and
 * its declared dependencies. Nothing is downloaded, because the dependencies are symlinks into this checkout.
 */
import { copyFile, mkdir, readdir, readFile, rename, symlink, writeFile } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { readOutput } from './command.js';
import { temporaryDirectory } from './directory.js';
import { packageRoot } from './package-root.js';
import { npmCommand } from './platform.js';

interface PackedPackage {
  readonly filename: string;
}

/**
 * Parses the output of `npm pack --json`: an array up to npm 11, and an object by package name from npm 12. The output
 * of lifecycle scripts may precede it.
 */
export function parsePackOutput(output: string): PackedPackage {
  const packed = JSON.parse(output.slice(output.search(/^[[{]/m))) as PackedPackage[] | Record<string, PackedPackage>;
  return Object.values(packed)[0] as PackedPackage;
}

let packing: Promise<string> | undefined;

/** Writes a tarball of the last `npm run build` into `directory`, and returns its path. A test run packs only once. */
export async function packPackage(directory: string): Promise<string> {
  packing ??= findOrPack();
  const original = await packing;
  const tarball = join(directory, basename(original));
  await copyFile(original, tarball);
  return tarball;
}

async function findOrPack(): Promise<string> {
  const parent = process.env.TEST_RUN_DIRECTORY ?? temporaryDirectory();
  const packed = (await readdir(parent)).find(name => name.endsWith('.tgz'));
  if (packed !== undefined) return join(parent, packed);
  // Test files run in parallel. The rename keeps them from reading a tarball that is still being written.
  const staging = temporaryDirectory(undefined, { parent });
  const [npm, ...npmArgs] = npmCommand();
  const args = [...npmArgs, 'pack', '--ignore-scripts', '--json', '--pack-destination', staging];
  const { filename } = parsePackOutput(await readOutput(npm, args, { cwd: packageRoot }));
  await rename(join(staging, filename), join(parent, filename));
  return join(parent, filename);
}

/**
 * Turns `directory` into a project of the given module `type`, with kvorum and this checkout's `developmentPackages`
 * installed.
 */
export async function installPackage(
  directory: string,
  type: 'module' | 'commonjs',
  developmentPackages: readonly string[] = [],
): Promise<void> {
  const { dependencies } = JSON.parse(await readFile(join(packageRoot, 'package.json'), 'utf8')) as {
    readonly dependencies: Record<string, string>;
  };
  const store = join(directory, 'node_modules', '.store', 'node_modules');
  await mkdir(store, { recursive: true });
  await writeFile(join(directory, 'package.json'), JSON.stringify({ name: 'app', private: true, type }));
  // GNU tar would take the drive letter of a Windows path for a host name.
  await readOutput('tar', ['-xzf', basename(await packPackage(directory))], { cwd: directory });
  await rename(join(directory, 'package'), join(store, 'kvorum'));
  for (const name of Object.keys(dependencies)) await link(join(packageRoot, 'node_modules', name), join(store, name));
  await link(join(store, 'kvorum'), join(directory, 'node_modules', 'kvorum'));
  for (const name of developmentPackages) {
    await link(join(packageRoot, 'node_modules', name), join(directory, 'node_modules', name));
  }
}

/** Creates a symbolic link to a directory, and the folders above it. A junction needs no privilege on Windows. */
export async function link(target: string, path: string): Promise<void> {
  await mkdir(dirname(path), { recursive: true });
  await symlink(target, path, 'junction');
}
