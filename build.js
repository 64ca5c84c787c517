/**
 * Builds the files that the package ships: the bundles and the console in dist/lib, and the declarations in dist/types.
 * Does nothing if neither a source, a dependency nor the Node.js version has changed. The steps are in scripts/build.
 *
 *     node build.js
 */
import { chmodSync, cpSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { findUninstalledPackages, LIB, MANIFEST, ROOT, TYPES } from './scripts/build/project.js';
import { fingerprintSources, isBuildCurrent, recordBuild } from './scripts/build/staleness.js';

async function build() {
  const sources = fingerprintSources();
  // Imported late, because they need the devDependencies.
  const { bundleAll } = await import('./scripts/build/bundles.js');
  const { bundleConsole } = await import('./scripts/build/console.js');
  const { emitDeclarations } = await import('./scripts/build/declarations.js');
  for (const folder of [LIB, TYPES]) rmSync(folder, { recursive: true, force: true });
  const [bundled, inConsole] = await Promise.all([bundleAll(), bundleConsole(), emitDeclarations()]);
  for (const folder of [LIB, TYPES]) writeFileSync(join(folder, 'package.json'), '{"type":"commonjs"}\n');
  // Without the underscore, `go test ./...` would take this folder of node_modules for a package of the user.
  cpSync(join(ROOT, 'src/cli/fixture/templates'), join(LIB, '_templates'), { recursive: true });
  // Package managers link to these files, so they must be executable.
  for (const file of Object.values(MANIFEST.bin)) chmodSync(join(ROOT, file), 0o755);
  recordBuild(sources, [...bundled, ...inConsole]);
}

if (!isBuildCurrent()) {
  const [missing] = findUninstalledPackages();
  if (missing === undefined) {
    await build();
  } else {
    console.error(`cannot build kvorum: ${missing} is not installed; run \`npm ci\` in ${ROOT} first`);
    process.exitCode = 1;
  }
}
