/**
 * Checks that programs for an earlier release work with the current package:
 *
 *     npm run test:compatibility -- RELEASE [PATH...]
 *
 *   RELEASE   the tag or commit of 0.2.0 or a later release
 *   PATH      runs only the release's test files in this folder, or this file
 */
import { Report } from '../runner/report.js';
import { runJobs } from '../runner/schedule.js';
import { selectJobs } from '../runner/select.js';
import { runCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directory.js';
import { packageRoot } from '../support/package-root.js';
import { listPublicJobs } from './public-tests.js';
import { createReleaseTree } from './release-tree.js';
import { findNewTypeErrors } from './type-errors.js';

const [release = '', ...paths] = process.argv.slice(2);
if ((await runCommand('git', ['rev-parse', '--verify', `${release}^{commit}`], { cwd: packageRoot })).code !== 0) {
  console.error(`unknown release "${release}"; pass a tag or a commit that this clone has`);
  process.exit(2);
}

const root = temporaryDirectory();
await createReleaseTree(release, root);
const typeErrors = await findNewTypeErrors(root);
const jobs = selectJobs(listPublicJobs(root), paths, `name a test of ${release} that uses only the public API`);
const report = new Report();
await runJobs(jobs, report);
const havePassed = report.finish();
console.log([`\nNew type errors in the tests of ${release}: ${typeErrors.length}`, ...typeErrors].join('\n'));
process.exitCode = havePassed && typeErrors.length === 0 ? 0 : 1;
