/** Incremental compilation into dist with esbuild. Unlike `tsc`, it checks no types and skips unchanged files. */
import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';

export const ROOT = fileURLToPath(new URL('..', import.meta.url));

const SOURCE_FOLDERS = ['src', 'workers', 'test', 'bench', 'scripts'];

/**
 * Lists the files below `folder`, as paths relative to the repository with forward slashes.
 * @param {string} folder
 * @returns {string[]}
 */
export function listFiles(folder) {
  return readdirSync(join(ROOT, folder), { withFileTypes: true }).flatMap(entry =>
    entry.isDirectory() ? listFiles(`${folder}/${entry.name}`) : `${folder}/${entry.name}`,
  );
}

/** Lists the files of all source folders, including test data and the console's assets. */
export function listSources() {
  return SOURCE_FOLDERS.flatMap(listFiles);
}

/**
 * Returns the modification time of a file in milliseconds, or 0 if the file does not exist.
 * @param {string} path
 */
export function modifiedMs(path) {
  return statSync(join(ROOT, path), { throwIfNoEntry: false })?.mtimeMs ?? 0;
}

/**
 * Returns the path of the compiled file for a `.ts` file.
 * @param {string} source
 */
export function outputPath(source) {
  return `dist/${source.replace(/\.ts$/, '.js')}`;
}

/** Compiles every `.ts` file that is newer than its output. Resolves to false after printing a syntax error. */
export async function transpileChanged() {
  const changed = listSources().filter(
    path => /(?<!\.d)\.ts$/.test(path) && modifiedMs(path) >= modifiedMs(outputPath(path)),
  );
  if (changed.length === 0) return true;
  try {
    await build({
      absWorkingDir: ROOT,
      entryPoints: changed,
      outbase: '.',
      outdir: 'dist',
      target: 'es2022',
      charset: 'utf8',
      sourcemap: 'linked',
      sourcesContent: false,
      logLevel: 'error',
    });
    return true;
  } catch (error) {
    if (error instanceof Error && 'errors' in error) return false;
    throw error;
  }
}
