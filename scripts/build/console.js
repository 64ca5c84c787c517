/** Builds the console as one ES module and one style sheet. The decoder of Kubernetes objects is loaded on demand. */
import { copyFileSync } from 'node:fs';
import { join } from 'node:path';
import { build } from 'esbuild';
import { writeLicenses } from './licenses.js';
import { LIB, ROOT } from './project.js';

/** The static files, with their sources. */
const STATIC_FILES = {
  'index.html': 'src/console/index.html',
  'icon.svg': 'src/console/icon.svg',
  'text.woff2': fontPath('atkinson-hyperlegible-next'),
  'mono.woff2': fontPath('atkinson-hyperlegible-mono'),
};

/** @param {string} name */
function fontPath(name) {
  return `node_modules/@fontsource-variable/${name}/files/${name}-latin-wght-normal.woff2`;
}

/** @returns {Promise<string[]>} the files that went into the console */
export async function bundleConsole() {
  const folder = join(LIB, 'console');
  const { metafile } = await build({
    absWorkingDir: ROOT,
    // `kvorum bench --html` reads the tokens.
    entryPoints: ['src/console/main.tsx', 'src/console/style.css', 'src/console/tokens.css'],
    outdir: folder,
    bundle: true,
    splitting: true,
    minify: true,
    format: 'esm',
    target: 'es2022',
    external: ['*.woff2'],
    legalComments: 'none',
    metafile: true,
    logLevel: 'warning',
  });
  for (const [name, source] of Object.entries(STATIC_FILES)) copyFileSync(join(ROOT, source), join(folder, name));
  const inputs = [...Object.keys(metafile.inputs), ...Object.values(STATIC_FILES)];
  writeLicenses(folder, inputs);
  return inputs;
}
