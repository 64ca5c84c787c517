/**
 * V8's bytecode of a bundled file, which saves a starting thread the parsing and compiling of most of a megabyte.
 *
 *     x.js                    the entry (library-entry.ts, member-entry.ts, cli/entry.ts)
 *     x.bundle.js             the code
 *     x.bundle.js.<runtime>   its bytecode, for the release of Node and the machine that built the package
 *
 * V8 trusts bytecode as it trusts code. Only the build writes it, therefore, and only beside the code. Where it is missing
 * or V8 refuses it, the code is compiled as usual.
 */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { Module } from 'node:module';
import { dirname } from 'node:path';
import { Script } from 'node:vm';

/**
 * Reads the bundled file beside the module `entry`, and returns a function that runs it in the place of that module: it
 * gets its `require` and sets its exports.
 */
export function loadBundle(entryPath: string, entry: { exports: unknown }, require: NodeJS.Require): () => void {
  const path = `${entryPath.slice(0, -'.js'.length)}.bundle.js`;
  // Source maps, coverage and test runners with modules of their own only work for what their loader has compiled.
  const needsLoader = process.sourceMapsEnabled || process.env.NODE_V8_COVERAGE || !(entry instanceof Module);
  if (needsLoader || !existsSync(cacheOf(path))) {
    return () => {
      entry.exports = require(path);
    };
  }
  const run = compile(path, readFileSync(cacheOf(path))).runInThisContext();
  return () => run(entry, require, dirname(path));
}

/** Writes the bytecode of every function of a bundled file. */
export async function writeCodeCache(path: string): Promise<void> {
  const { setFlagsFromString } = await import('node:v8');
  setFlagsFromString('--no-lazy');
  const script = compile(path);
  // V8 only takes bytecode that was saved with the flags that it runs with.
  setFlagsFromString('--lazy');
  writeFileSync(cacheOf(path), script.createCachedData());
}

/** The build leaves nothing but ASCII in a bundle. */
function compile(path: string, cachedData?: Buffer): Script {
  const source = `(function (module, require, __dirname) {\n${readFileSync(path, 'latin1')}\n})`;
  return new Script(source, { filename: path, lineOffset: -1, ...(cachedData && { cachedData }) });
}

function cacheOf(path: string): string {
  return `${path}.${process.version}-${process.platform}-${process.arch}`;
}
