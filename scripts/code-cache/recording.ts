/**
 * Replaces src/loader/code-cache.ts during the warm-up run (warm-up.ts). Compiles a bundle from source and saves the
 * bytecode of the functions that have run.
 *
 * V8 only accepts bytecode that was saved under its current flags, so other code must not set a flag during the run.
 */
import { writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import v8 from 'node:v8';
import { parentPort } from 'node:worker_threads';
import { bundleOf, cacheOf, compile } from '../../src/loader/code-cache.js';

const { setFlagsFromString } = v8;
v8.setFlagsFromString = () => {};

/** Like `loadBundle` in src/loader/code-cache.ts, but writes the bytecode instead of reading it. */
export function loadBundle(entryPath: string, entry: { exports: unknown }, require: NodeJS.Require): () => void {
  const path = bundleOf(entryPath);
  // The cache would record which functions Sparkplug compiled, and every start would compile them at their first call.
  setFlagsFromString('--no-sparkplug');
  const script = compile(path);
  const save = (): void => {
    setFlagsFromString('--sparkplug');
    writeFileSync(cacheOf(path), script.createCachedData());
    setFlagsFromString('--no-sparkplug');
  };
  // A member thread is pooled until the process exits, and gets no exit event. The host's last message follows the close.
  if (parentPort === null) process.on('exit', save);
  else parentPort.on('message', save);
  return () => script.runInThisContext()(entry, require, dirname(path));
}
