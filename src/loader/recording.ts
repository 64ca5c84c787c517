/**
 * Takes the place of code-cache.ts during the build's rehearsal (rehearsal.ts): compiles a bundle from its text, and saves
 * the bytecode of the functions that have run.
 *
 * V8 only takes bytecode that was saved under the flags that it runs with, so nobody else may set one meanwhile.
 */
import { writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import v8 from 'node:v8';
import { parentPort } from 'node:worker_threads';
import { bundleOf, cacheOf, compile } from './code-cache.js';

const { setFlagsFromString } = v8;
v8.setFlagsFromString = () => {};

/** As in code-cache.ts. */
export function loadBundle(entryPath: string, entry: { exports: unknown }, require: NodeJS.Require): () => void {
  const path = bundleOf(entryPath);
  // The bytecode would tell which functions became machine code, and every start would compile these at their first call.
  setFlagsFromString('--no-sparkplug');
  const script = compile(path);
  const save = (): void => {
    setFlagsFromString('--sparkplug');
    writeFileSync(cacheOf(path), script.createCachedData());
    setFlagsFromString('--no-sparkplug');
  };
  // A member's thread is kept until the process ends, and is not told of that. The host's last call follows the close.
  if (parentPort === null) process.on('exit', save);
  else parentPort.on('message', save);
  return () => script.runInThisContext()(entry, require, dirname(path));
}
