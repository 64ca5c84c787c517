/** The file of `--script`, and the tsx that loads it. */
import { isUtf8 } from 'node:buffer';
import { existsSync, statSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { invalidOption } from '../../base/start-error.js';
import { readBoundedFile } from '../../runtime/bounded-input.js';
import { attempt } from '../../runtime/file-errors.js';
import { SCRIPT_FILE } from '../../runtime/input-limits.js';
import { escapeLine } from '../terminal/escape.js';

/** What a process needs to load a script with tsx. */
interface TsxOptions {
  readonly execArgv: readonly string[];
  readonly env: NodeJS.ProcessEnv;
}

/** Throws StartError unless the file is UTF-8 text, the only encoding of a module. Called before any cluster starts. */
export function checkScriptFile(path: string): void {
  const name = `--script: ${escapeLine(path)}`;
  const stats = attempt(() => statSync(path));
  if (stats?.isFile() !== true) {
    throw invalidOption(`${name} ${stats ? 'is not a file' : 'does not exist'}; name a module, such as load.ts`);
  }
  if (!isUtf8(readBoundedFile(path, SCRIPT_FILE))) throw invalidOption(`${name} is not valid UTF-8; save it as UTF-8`);
}

/** Returns undefined if the script's project has no tsx. */
export function findTsx(path: string): TsxOptions | undefined {
  const tsx = attempt(() => createRequire(resolve(path)).resolve('tsx'));
  if (tsx === undefined) return undefined;
  // By itself, tsx would search from the current folder, which in a monorepo may belong to another package.
  const tsconfig = process.env.TSX_TSCONFIG_PATH ?? findTsconfig(dirname(resolve(path)));
  return { execArgv: ['--import', pathToFileURL(tsx).href], env: { TSX_TSCONFIG_PATH: tsconfig } };
}

function findTsconfig(directory: string): string | undefined {
  const path = join(directory, 'tsconfig.json');
  if (existsSync(path)) return path;
  return dirname(directory) === directory ? undefined : findTsconfig(dirname(directory));
}
