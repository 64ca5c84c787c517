/** Module hooks that apply one mutant (mutants.ts, client/mutants.ts) while kvorum is loaded. */
import type { LoadHook } from 'node:module';
import { posix } from 'node:path';
import type { Mutant } from './mutants.js';

type Edit = Pick<Mutant, 'file' | 'from' | 'to'>;

let active: Edit;

export function initialize(mutant: Edit): void {
  active = mutant;
}

export const load: LoadHook = async (url, context, next) => {
  const loaded = await next(url, context);
  if (!url.endsWith(posix.join('/src/member', `${active.file}.js`))) return loaded;
  const source = Buffer.from(loaded.source as Uint8Array).toString();
  if (source.split(active.from).length !== 2)
    throw new Error(`${active.file} must contain this text exactly once: ${active.from}`);
  return { ...loaded, source: source.replace(active.from, () => active.to) };
};
