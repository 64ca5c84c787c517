/**
 * Packs kvorum, installs the tarball in a new project and runs the tour there, on one platform:
 *
 *     npm run test:platform -- NAME [STEP...]
 *
 * Each file in platforms/ defines the platform of its name. Exits with code 1 if a step failed.
 */
import { chmodSync, readdirSync } from 'node:fs';
import { basename, join } from 'node:path';
import { temporaryDirectory } from '../support/directory.js';
import { packageRoot } from '../support/package-root.js';
import type { Platform } from './platform.js';
import { createProject } from './project.js';
import { isStepName, STEPS } from './tour/steps/index.js';

// List the sources, because dist may contain the output of deleted files.
const PLATFORM_NAMES = readdirSync(join(packageRoot, 'test', 'platform', 'platforms')).map(file =>
  basename(file, '.ts'),
);

async function loadPlatform(name: string): Promise<Platform> {
  return ((await import(`./platforms/${name}.js`)) as { default: Platform }).default;
}

async function exitWithUsage(problem: string): Promise<never> {
  console.error(`${problem}\n\nUsage: npm run test:platform -- NAME [STEP...]\n\nPlatforms:`);
  for (const name of PLATFORM_NAMES) console.error(`  ${name.padEnd(14)}${(await loadPlatform(name)).description}`);
  console.error(`\nSteps: ${Object.keys(STEPS).join(', ')}`);
  process.exit(2);
}

const [name = '', ...steps] = process.argv.slice(2);
if (!PLATFORM_NAMES.includes(name)) await exitWithUsage(name === '' ? 'missing platform' : `unknown platform ${name}`);
for (const step of steps) if (!isStepName(step)) await exitWithUsage(`unknown step ${step}`);

const platform = await loadPlatform(name);
const directory = temporaryDirectory(undefined, { prefix: 'tour-' });
// A platform may run the tour as another user.
chmodSync(directory, 0o755);
// Ctrl-C also reaches the tour. This process outlives it in order to remove the directory.
process.on('SIGINT', () => {});
try {
  const { knownFailures = {}, stepTimeoutSeconds } = platform;
  const exitCode = await platform.run({
    directory,
    createProject: options => createProject(directory, { steps, knownFailures, stepTimeoutSeconds }, options),
  });
  process.exitCode = exitCode === 0 ? 0 : 1;
} catch (error) {
  console.error(`cannot run the tour on ${name}: ${(error as Error).message}`);
  process.exitCode = 1;
}
