/** Builds the imitation of macOS: like-macos.c, and lmdb's addon with the System V semaphores of its macOS build. */
import { createHash } from 'node:crypto';
import { mkdirSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { LMDB_VERSION } from '../../../src/loader/lmdb-addon.js';
import { packageRoot } from '../../support/package-root.js';
import { fetchOnce, run } from '../tools.js';

const MODULES = join(packageRoot, 'node_modules');
const LMDB = join(MODULES, 'lmdb');
const LIBRARY_SOURCE = join(packageRoot, 'test', 'platform', 'like-macos', 'like-macos.c');
export const NODE_HEADERS = join(dirname(process.execPath), '..', 'include', 'node');

/** Returns the environment variables with which a process runs in the imitation. Needs gcc, g++ and Node's headers. */
export function buildImitation(): { readonly LD_PRELOAD: string; readonly LMDB_PREBUILD: string } {
  const hash = createHash('sha256').update(readFileSync(LIBRARY_SOURCE)).digest('hex').slice(0, 16);
  const library = fetchOnce(`like-macos-${hash}`, cwd => {
    run(['gcc', '-O2', '-Wall', '-Werror', '-shared', '-fPIC', '-o', 'like-macos.so', LIBRARY_SOURCE], { cwd });
  });
  const addon = fetchOnce(`lmdb-${LMDB_VERSION}-semaphores`, buildAddon);
  return { LD_PRELOAD: join(library, 'like-macos.so'), LMDB_PREBUILD: addon };
}

function buildAddon(cwd: string): void {
  const core = join(LMDB, 'dependencies', 'lmdb', 'libraries', 'liblmdb');
  const lz4 = join(LMDB, 'dependencies', 'lz4', 'lib');
  const defines = [
    'MDB_USE_SYSV_SEM=1',
    'MDB_MAXKEYSIZE=0',
    'NAPI_DISABLE_CPP_EXCEPTIONS',
    'NODE_GYP_MODULE_NAME=lmdb',
  ];
  const includes = [core, lz4, join(MODULES, 'node-addon-api'), NODE_HEADERS];
  const flags = ['-w', '-fPIC', ...defines.map(name => `-D${name}`), ...includes.map(path => `-I${path}`)];
  const cFiles = [...['mdb.c', 'midl.c', 'chacha8.c'].map(name => join(core, name)), join(lz4, 'lz4.c')];
  const cppFiles = readFileSync(join(LMDB, 'binding.gyp'), 'utf8').match(/src\/[\w-]+\.cpp/g) ?? [];
  run(['gcc', ...flags, '-c', ...cFiles], { cwd });
  // One translation unit, because the headers that the files share take most of the time.
  const sources = cppFiles.flatMap(name => ['-include', join(LMDB, name)]);
  run(['g++', '-std=gnu++17', ...flags, ...sources, '-c', '-x', 'c++', '-o', 'addon.o', '/dev/null'], { cwd });
  const objects = readdirSync(cwd);
  mkdirSync(join(cwd, 'build', 'Release'), { recursive: true });
  run(['g++', '-shared', '-o', join('build', 'Release', 'lmdb.node'), ...objects], { cwd });
  for (const name of objects) rmSync(join(cwd, name));
}
