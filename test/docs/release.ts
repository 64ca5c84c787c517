/**
 * The manual and the examples of the last release, which tests run unchanged with the packed current package.
 *
 * If one fails and users gain from the break, write its upgrade step in CHANGELOG.md, followed by a comment with the
 * title of the failed test: `<!-- breaks docs/client.md:12 -->`. That test must then fail.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { readOutput, runCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directory.js';
import { packageRoot } from '../support/package-root.js';
import type { Judge } from './blocks.js';

/** The commit of 0.8.0. */
const RELEASE = '1f888849';
/** The fixtures as the users of the release have saved them. */
export const FIXTURES = 'src/cli/fixture/templates';

const [unreleased = ''] = readFileSync(join(packageRoot, 'CHANGELOG.md'), 'utf8').split(/^## \d/m);
const breaks = [...unreleased.matchAll(/<!-- breaks (\S+) -->/g)].map(([, title]) => title);

export const judge: Judge = (title, running) =>
  breaks.includes(title) ? assert.rejects(running, `${title} passes; remove its comment from CHANGELOG.md`) : running;

/** Returns a temporary directory with the files of the release, or undefined if the test was skipped. */
export async function extractRelease(t: TestContext): Promise<string | undefined> {
  const found = await runCommand('git', ['cat-file', '-e', RELEASE], { cwd: packageRoot });
  // A shallow clone or a source archive has no history. The GitHub workflow fetches it for these tests.
  if (found.code !== 0) return void t.skip(`this checkout lacks the commit ${RELEASE}; run git fetch --unshallow`);
  const root = temporaryDirectory(t);
  const paths = ['README.md', 'docs', 'examples', FIXTURES];
  await readOutput('git', ['archive', `--output=${join(root, 'release.tar')}`, RELEASE, ...paths], {
    cwd: packageRoot,
  });
  await readOutput('tar', ['-xf', 'release.tar'], { cwd: root });
  return root;
}
