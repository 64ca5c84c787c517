/**
 * Checks that programs for an earlier release work with the current package:
 *
 *     npm run test:compatibility -- RELEASE [PATH...]
 *
 *   RELEASE   the tag or commit of 0.2.0 or a later release
 *   PATH      runs only the release's test files in this folder, or this file
 *
 * The check copies the release to a temporary directory, and puts the packed current package in the place of the
 * release's own. The tests that public-tests.ts selects reach that package in these ways:
 *
 *   the library, the examples, the manual   They import `kvorum`, or install the tarball.
 *   the commands and the lab                They start its scripts. A call in the test's own process is redirected.
 *   the fixtures for Go, pytest and JUnit   They run with its files, and as `NAME/saved` with those of the release.
 *
 * entry-points.ts redirects by name. If you rename a function that it lists, the tests that call the function fail; they
 * never fall back on the release's code. A test of an internal function still runs the release's function.
 *
 * The check also builds the release's own package, and compares the enumerable properties of the objects in
 * list-properties.ts: a field that becomes a getter keeps its type, but `{ ...cluster }` no longer copies it.
 *
 * It prints every adjustment, and exits with code 0 only if no test fails, no type error is new and no property is lost.
 */
import { Report } from '../runner/report.js';
import { runJobs } from '../runner/schedule.js';
import { selectJobs } from '../runner/select.js';
import { runCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directory.js';
import { packageRoot } from '../support/package-root.js';
import { findLostProperties } from './lost-properties.js';
import { listPublicJobs } from './public-tests.js';
import { createReleaseTree } from './release-tree.js';
import { createSavedFixtureJobs } from './saved-fixtures.js';
import { findNewTypeErrors } from './type-errors.js';

const [release = '', ...paths] = process.argv.slice(2);
if ((await runCommand('git', ['rev-parse', '--verify', `${release}^{commit}`], { cwd: packageRoot })).code !== 0) {
  console.error(`unknown release "${release}"; pass a tag or a commit that this clone has`);
  process.exit(2);
}

const root = temporaryDirectory();
const adjustments = await createReleaseTree(release, root);
const typeErrors = await findNewTypeErrors(root);
const lostProperties = await findLostProperties(release, root);
const publicJobs = listPublicJobs(root);
const allJobs = [...publicJobs, ...(await createSavedFixtureJobs(root, publicJobs))];
const jobs = selectJobs(allJobs, paths, `name a test of ${release} that the check runs`);
const report = new Report();
await runJobs(jobs, report);
const havePassed = report.finish();
console.log(`\nAdjustments to the tests of ${release}: ${adjustments.length}`);
for (const { file, kind, reason } of adjustments) console.log(`${file} (${kind}): ${reason}`);
console.log([`\nNew type errors in the tests of ${release}: ${typeErrors.length}`, ...typeErrors].join('\n'));
console.log([`\nProperties that are no longer enumerable: ${lostProperties.length}`, ...lostProperties].join('\n'));
process.exitCode = havePassed && typeErrors.length === 0 && lostProperties.length === 0 ? 0 : 1;
