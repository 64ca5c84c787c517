/**
 * Loads a bundle with V8's code cache, which saves each starting thread from parsing and compiling almost a megabyte.
 *
 *     x.js                    the entry shim (library-entry.ts, member-entry.ts, cli/entry.ts)
 *     x.bundle.js             the code
 *     x.bundle.js.<runtime>   its bytecode, for the Node version and platform that built the package
 *
 * The cache holds only the functions that startup and common requests use (scripts/code-cache/warm-up.ts). Reading the
 * rest would take longer than compiling the few that a process ends up calling.
 *
 * V8 trusts cached bytecode like source code, so only the build writes it, and only next to the bundle. If it is
 * missing or V8 rejects it, the bundle is compiled as usual.
 */
import { existsSync, readFileSync } from 'node:fs';
import { Module } from 'node:module';
import { dirname } from 'node:path';
import { Script } from 'node:vm';

/**
 * Reads the bundle next to the module `entry`. Returns a function that runs the bundle as that module, with its
 * `require` and `exports`.
 */
export function loadBundle(entryPath: string, entry: { exports: unknown }, require: NodeJS.Require): () => void {
  const path = bundleOf(entryPath);
  // Source maps, coverage and test runners with their own module system only work for code that their loader compiled.
  const needsLoader = process.sourceMapsEnabled || process.env.NODE_V8_COVERAGE || !(entry instanceof Module);
  if (needsLoader || !existsSync(cacheOf(path))) {
    return () => {
      entry.exports = require(path);
    };
  }
  const run = compile(path, readFileSync(cacheOf(path))).runInThisContext();
  return () => run(entry, require, dirname(path));
}

/** Compiles a bundle into a script that evaluates to a function. The build guarantees that bundles are ASCII. */
export function compile(path: string, cachedData?: Buffer): Script {
  const source = `(function (module, require, __dirname) {\n${readFileSync(path, 'latin1')}\n})`;
  return new Script(source, { filename: path, lineOffset: -1, ...(cachedData && { cachedData }) });
}

/** Returns the path of an entry shim's bundle. */
export function bundleOf(entryPath: string): string {
  return `${entryPath.slice(0, -'.js'.length)}.bundle.js`;
}

/** Returns the path of a bundle's code cache. */
export function cacheOf(path: string): string {
  return `${path}.${process.version}-${process.platform}-${process.arch}`;
}
