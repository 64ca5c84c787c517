/**
 * Compiles what has changed and runs the given tests. Does not check types; `npm run typecheck` does.
 *
 *     npm run test:file -- test/member/mvcc/compaction.test.ts     one file
 *     npm run test:file -- test/member/mvcc                        a folder
 *     npm run test:file -- src/member/mvcc/compaction.ts           the tests of a source file or folder
 *     npm run test:file -- --changed                               the tests of the uncommitted changes
 *     npm run test:file -- --changed=main                          the tests of all changes of a branch
 *     npm run test:file                                            all unit tests
 *
 *   --integration   also runs the integration tests of a folder or source file
 *   --list          prints the tests without running them
 *   --build-only    compiles and bundles without running a test
 *   --no-bundle     skips the rebuild of dist/lib, which tests outside the unit test folders get by default
 *
 * Members run from the package's bundles, which have source maps only under coverage or with
 * NODE_OPTIONS=--enable-source-maps. test/unit-folders.json lists the folders whose tests need no bundles. The simulator's
 * tests are compiled with `tsc`, because their mutants replace text in its output.
 *
 * Any other flag, written as `--name=value`, is passed to `node --test`.
 */
import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { join, relative, resolve, sep } from 'node:path';
import { listChangedFiles } from './changed-files.js';
import { findTests, isIntegrationTest, isTest } from './find-tests.js';
import { outputPath, ROOT, transpileChanged } from './transpile.js';

const OWN_FLAG = /^--(build-only|changed(=.*)?|integration|list|no-bundle)$/;

/** @type {string[]} */
const UNIT_FOLDERS = JSON.parse(readFileSync(join(ROOT, 'test', 'unit-folders.json'), 'utf8')).map(
  (/** @type {string} */ name) => `test/${name}`,
);

/**
 * @param {string} message
 * @returns {never}
 */
function fail(message) {
  console.error(message);
  process.exit(2);
}

/**
 * Returns the repository's path for a command-line argument. Exits if the path does not exist or has no tests.
 * @param {string} argument
 */
function resolveArgument(argument) {
  // npm runs scripts in the repository's root, and sets INIT_CWD to the directory of the caller.
  const absolute = resolve(process.env.INIT_CWD ?? '.', argument);
  if (!existsSync(absolute)) fail(`${argument} does not exist`);
  const path = relative(ROOT, absolute).split(sep).join('/');
  if (findTests(path).length === 0) fail(`cannot find tests for ${argument}; pass the path of a test file`);
  return path;
}

/** @param {string} flag - `--changed` or `--changed=COMMIT`. */
function readChanges(flag) {
  const base = flag.slice('--changed='.length) || 'HEAD';
  try {
    return listChangedFiles(ROOT, base);
  } catch (error) {
    const cause = String(error).trim().split('\n').at(-1);
    return fail(`cannot list the changes since ${base} (${cause}); pass a commit of this clone, or paths`);
  }
}

/**
 * Returns the tests to run for these paths. Prints what they leave untested.
 * @param {string[]} paths
 * @param {boolean} includesIntegration
 */
function selectTests(paths, includesIntegration) {
  const found = [...new Set(paths.flatMap(findTests))];
  const omitted = found.filter(test => isIntegrationTest(test) && !includesIntegration && !paths.includes(test));
  const untested = paths.filter(path => !isTest(path) && findTests(path).length === 0);
  if (omitted.length > 0) console.error(['These tests run only with --integration:', ...omitted].join('\n  '));
  if (untested.length > 0) console.error(['These files have no tests:', ...untested].join('\n  '));
  return found.filter(test => !omitted.includes(test));
}

/**
 * Returns whether a test may load dist/lib. Every cluster does, for its member threads.
 * @param {string} test
 */
function needsBundles(test) {
  const isUnitTest = UNIT_FOLDERS.some(folder => test.startsWith(`${folder}/`));
  return !isUnitTest || readFileSync(join(ROOT, test), 'utf8').includes("from 'kvorum");
}

/**
 * Runs Node.js in the repository's root. Exits this process if it fails.
 * @param {string[]} args
 */
function runNode(args) {
  const { status } = spawnSync(process.execPath, args, { cwd: ROOT, stdio: 'inherit' });
  if (status !== 0) process.exit(1);
}

const args = process.argv.slice(2);
const named = args.filter(arg => !arg.startsWith('-')).map(resolveArgument);
const changedFlags = args.filter(arg => /^--changed(=|$)/.test(arg));
const nodeFlags = args.filter(arg => arg.startsWith('-') && !OWN_FLAG.test(arg));
const buildOnly = args.includes('--build-only');
const defaultPaths = buildOnly ? [] : UNIT_FOLDERS;
const paths = named.length + changedFlags.length > 0 ? [...named, ...changedFlags.flatMap(readChanges)] : defaultPaths;
const tests = selectTests(paths, args.includes('--integration'));

if (tests.length === 0 && named.length > 0) fail(`${named.join(', ')} has only integration tests; add --integration`);
if (args.includes('--list')) {
  for (const test of tests) console.log(test);
} else if (tests.length === 0 && !buildOnly) {
  console.error('No test was run, because the changes select none.');
} else {
  // The simulator's mutants match the exact text that tsc emits.
  if (tests.some(test => test.startsWith('test/simulator/'))) runNode(['node_modules/typescript/bin/tsc']);
  else if (!(await transpileChanged())) process.exit(1);
  if (!args.includes('--no-bundle') && (buildOnly || tests.some(needsBundles))) runNode(['build.js']);
  if (!buildOnly) runNode(['--test', '--test-reporter=spec', ...nodeFlags, ...tests.map(outputPath)]);
}
