/** Emits the declarations with tsc, and bundles those that the entries export or refer to. */
import { execFile } from 'node:child_process';
import { copyFileSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join, posix } from 'node:path';
import { promisify } from 'node:util';
import { build } from 'rolldown';
import { dts } from 'rolldown-plugin-dts';
import { MANIFEST, ROOT, TYPES } from './project.js';

/** Receives the output of tsc, and is removed afterwards. */
const EMITTED = join(TYPES, 'emitted');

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
    input: listEntries(),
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

/** Maps the name of each bundle to the file that tsc has emitted for an entry in src/tsconfig.json. */
function listEntries() {
  /** @type {{ files: string[] }} */
  const { files } = JSON.parse(readFileSync(join(ROOT, 'src/tsconfig.json'), 'utf8'));
  const entries = files.filter(file => !file.endsWith('.d.ts')).map(file => posix.parse(file));
  return Object.fromEntries(
    entries.map(({ dir, name, ext }) => [posix.join(dir, `${name}.d`), `./${posix.join(dir, name)}.d${ext}`]),
  );
}
