/** Emits the declarations with tsc, and bundles those that the entries export or refer to. */
import { execFile } from 'node:child_process';
import { copyFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { build } from 'rolldown';
import { dts } from 'rolldown-plugin-dts';
import { MANIFEST, ROOT, TYPES } from './project.js';

/** Receives the output of tsc, and is removed afterwards. */
const EMITTED = join(TYPES, 'emitted');
/** The entries, as paths in src. src/tsconfig.json lists them too. */
const ENTRIES = [
  'index.d.ts',
  'client/index.d.ts',
  'simulator/index.d.ts',
  'kubernetes/index.d.ts',
  'testing/index.d.ts',
  'testing/vitest.d.mts',
  'testing/playwright.d.ts',
  'testing/jest-environment.d.ts',
  'testing/jest-globals.d.ts',
  'testing/jest-preset.d.ts',
];

export async function emitDeclarations() {
  const args = [
    join(ROOT, 'node_modules/typescript/bin/tsc'),
    '-p',
    join(ROOT, 'src'),
    '--outDir',
    EMITTED,
    '--noCheck',
  ];
  await promisify(execFile)(process.execPath, args).catch(error => {
    throw new Error(`cannot emit the declarations:\n${error.stdout}${error.stderr}`);
  });
  await build({
    cwd: EMITTED,
    input: Object.fromEntries(ENTRIES.map(path => [path.replace(/\.m?ts$/, ''), `./${path}`])),
    external: [
      /^node:/,
      /^kvorum\b/,
      // If `kvorum` included this entry, the classes that it exports as types would become values.
      './client/index.js',
      ...Object.keys({ ...MANIFEST.dependencies, ...MANIFEST.peerDependencies }),
    ],
    // Modules that are not published import types that `stripInternal` has removed.
    shimMissingExports: true,
    checks: { shimmedExport: false, bundlerTimings: false, pluginTimings: false },
    makeAbsoluteExternalsRelative: false,
    tsconfig: false,
    plugins: [dts({ dtsInput: true, emitDtsOnly: true, tsconfig: false })],
    output: { dir: TYPES, minifyInternalExports: false },
  });
  rmSync(EMITTED, { recursive: true });
  // These entries have a file for `import` and one for `require`.
  writeFileSync(join(TYPES, 'client/index.d.mts'), "export * from './index.js';\n");
  copyFileSync(join(TYPES, 'testing/vitest.d.ts'), join(TYPES, 'testing/vitest.d.mts'));
}
