/** Users commit the file that `kvorum fixture` prints, so the files of a release must work with the current pool. */
import assert from 'node:assert/strict';
import { cpSync, existsSync, readdirSync, readFileSync, symlinkSync } from 'node:fs';
import { join, relative } from 'node:path';
import type { Job } from '../runner/run-file.js';
import { KVORUM, readOutput } from '../support/command.js';
import { temporaryDirectory } from '../support/directory.js';
import { packageRoot } from '../support/package-root.js';
import { tierOf } from '../support/tier.js';

const TEMPLATES = join('src', 'cli', 'fixture', 'templates');
const LANGUAGES = ['go', 'pytest', 'junit'];
const PRINTS_FIXTURE = new RegExp(`\\bfixture (${LANGUAGES.join('|')})\\b`);

/**
 * Returns a second job for each of `jobs` that prints a fixture and runs it. That job runs in a copy of the release tree
 * `root`, whose package is the current one but prints the release's fixtures.
 */
export async function createSavedFixtureJobs(root: string, jobs: readonly Job[]): Promise<Job[]> {
  // 0.2.0 has no such fixtures.
  if (!existsSync(join(root, TEMPLATES))) return [];
  const copy = temporaryDirectory();
  const dependencies = join(root, 'node_modules');
  cpSync(root, copy, { recursive: true, filter: path => path !== dependencies });
  symlinkSync(dependencies, join(copy, 'node_modules'), 'junction');
  cpSync(join(root, TEMPLATES), join(copy, 'dist', 'lib', '_templates'), { recursive: true });
  await assertPrintsTemplates(copy);
  const printing = jobs.filter(
    ({ name, file }) => tierOf(name) === 'integration' && PRINTS_FIXTURE.test(readFileSync(file, 'utf8')),
  );
  assert.notEqual(printing.length, 0, 'no test of the release prints a fixture; update PRINTS_FIXTURE');
  // The other jobs share a tarball with the current fixtures in their directory.
  const variables = { TEST_RUN_DIRECTORY: temporaryDirectory() };
  return printing.map(({ name, file }) => ({
    name: `${name}/saved`,
    file: join(copy, relative(root, file)),
    variables,
  }));
}

/** The jobs would pass falsely if the command took its files from another place. It may append their digest. */
async function assertPrintsTemplates(root: string): Promise<void> {
  const templates = readdirSync(join(root, TEMPLATES)).map(name => readFileSync(join(root, TEMPLATES, name), 'utf8'));
  const command = join(root, relative(packageRoot, KVORUM));
  for (const language of LANGUAGES) {
    const printed = await readOutput(process.execPath, [command, 'fixture', language]);
    const isReleased = templates.some(template => printed.startsWith(template));
    assert.ok(
      isReleased,
      `kvorum fixture ${language} does not print the release's file; update createSavedFixtureJobs`,
    );
  }
}
