/**
 * V8's bytecode of a bundled file, which saves a starting thread the parsing and compiling of most of a megabyte.
 *
 *     x.js                    the entry (library-entry.ts, member-entry.ts, cli/entry.ts)
 *     x.bundle.js             the code
 *     x.bundle.js.<runtime>   its bytecode, for the release of Node and the machine that built the package
 *
 * The bytecode is that of the functions which a start and the usual calls need (scripts/code-cache/warm-up.ts).
 * Reading the others' would take longer than compiling the few that a process comes to use.
 *
 * V8 trusts bytecode as it trusts code. Only the build writes it, therefore, and only beside the code. Where it is missing
 * or V8 refuses it, the code is compiled as usual.
 */
import { existsSync, readFileSync } from 'node:fs';
import { Module } from 'node:module';
import { dirname } from 'node:path';
import { Script } from 'node:vm';

/**
 * Reads the bundled file beside the module `entry`, and returns a function that runs it in the place of that module: it
 * gets its `require` and sets its exports.
 */
export function loadBundle(entryPath: string, entry: { exports: unknown }, require: NodeJS.Require): () => void {
  const path = bundleOf(entryPath);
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

/** The script's value is a bundle as a function. The build leaves nothing but ASCII in it. */
export function compile(path: string, cachedData?: Buffer): Script {
  const source = `(function (module, require, __dirname) {\n${readFileSync(path, 'latin1')}\n})`;
  return new Script(source, { filename: path, lineOffset: -1, ...(cachedData && { cachedData }) });
}

/** The path of the bundle beside an entry. */
export function bundleOf(entryPath: string): string {
  return `${entryPath.slice(0, -'.js'.length)}.bundle.js`;
}

/** The path of a bundle's bytecode. */
export function cacheOf(path: string): string {
  return `${path}.${process.version}-${process.platform}-${process.arch}`;
}
