/** Loads a simulation with one mutant (mutants.ts, client/mutants.ts). A bundle loads much faster than module hooks do. */
import { randomUUID } from 'node:crypto';
import { readFileSync, rmSync } from 'node:fs';
import { basename, join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { build, type Plugin } from 'esbuild';
import { packageRoot } from '../support/package-root.js';
import type { Mutant } from './mutants.js';

export type Edit = Pick<Mutant, 'file' | 'from' | 'to'>;

/** Imports the module `entry`, with the mutant if there is one. */
export async function importWithMutant<Module>(entry: URL, mutant: Edit | undefined): Promise<Module> {
  if (mutant === undefined) return await import(entry.href);
  // The bundled code finds packages and dist/lib from a folder of this depth.
  const outfile = join(import.meta.dirname, `mutant-${randomUUID()}.js`);
  try {
    await build({
      entryPoints: [fileURLToPath(entry)],
      outfile,
      bundle: true,
      platform: 'node',
      format: 'esm',
      packages: 'external',
      plugins: [createPlugin(mutant)],
    });
    return await import(pathToFileURL(outfile).href);
  } finally {
    rmSync(outfile, { force: true });
  }
}

function createPlugin({ file, from, to }: Edit): Plugin {
  const target = join(packageRoot, 'dist', 'src', 'member', `${file}.js`);
  const parts = readFileSync(target, 'utf8').split(from);
  if (parts.length !== 2) throw new Error(`${file} must contain this text exactly once: ${from}`);
  const filter = new RegExp(`${basename(file)}\\.js$`);
  return {
    name: 'mutant',
    setup: ({ onLoad }) =>
      onLoad({ filter }, ({ path }) => (path === target ? { contents: parts.join(to) } : undefined)),
  };
}
