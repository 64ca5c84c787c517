/**
 * Compiles what has changed and runs the given tests. Does not check types; `npm run typecheck` does.
 *
 *     npm run test:file -- test/member/mvcc/compaction.test.ts     one file
 *     npm run test:file -- test/member/mvcc                        a folder, without its long tests
 *     npm run test:file -- src/member/mvcc/compaction.ts           the tests of a source file or folder
 *     npm run test:file                                            all unit tests
 *
 * `--build-only` compiles and bundles without running a test. `--no-bundle` skips the rebuild of dist/lib, which tests
 * outside the unit test folders get by default. Any other flag, written as `--name=value`, is passed to `node --test`.
 */
import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync, statSync } from 'node:fs';
import { join, posix, relative, resolve, sep } from 'node:path';
import { listFiles, outputPath, ROOT, transpileChanged } from './transpile.js';

const OWN_FLAGS = ['--build-only', '--no-bundle'];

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
 * Lists the tests in a folder, except the long ones.
 * @param {string} folder
 */
function listTests(folder) {
  if (!statSync(join(ROOT, folder), { throwIfNoEntry: false })?.isDirectory()) return [];
  return listFiles(folder).filter(path => path.endsWith('.test.ts') && !posix.basename(path).startsWith('long'));
}

/**
 * Finds the tests for a command-line argument. `test/` mirrors `src/`, so a source file maps to the test of the same
 * name or, if there is none, to the tests of its folder.
 * @param {string} argument
 */
function findTests(argument) {
  // npm runs scripts in the repository's root, and sets INIT_CWD to the directory of the caller.
  const absolute = resolve(process.env.INIT_CWD ?? '.', argument);
  if (!existsSync(absolute)) fail(`${argument} does not exist`);
  const path = relative(ROOT, absolute).split(sep).join('/');
  if (!/^(src|test)(\/|$)/.test(path)) fail(`${argument} must be a file or folder in src/ or test/`);
  if (path.endsWith('.test.ts')) return [path];
  const mirrored = path.replace(/^src/, 'test');
  const isFile = statSync(absolute).isFile();
  const sameName = mirrored.replace(/\.\w+$/, '.test.ts');
  if (isFile && existsSync(join(ROOT, sameName))) return [sameName];
  const folder = isFile ? posix.dirname(mirrored) : mirrored;
  // A file such as src/index.ts must not select the entire suite.
  const tests = isFile && folder === 'test' ? [] : listTests(folder);
  if (tests.length === 0) fail(`cannot find tests for ${argument}; pass the path of a test file`);
  return tests;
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
const paths = args.filter(arg => !arg.startsWith('-'));
const nodeFlags = args.filter(arg => arg.startsWith('-') && !OWN_FLAGS.includes(arg));
const buildOnly = args.includes('--build-only');
const tests = [...new Set(paths.length > 0 ? paths.flatMap(findTests) : UNIT_FOLDERS.flatMap(listTests))];

// The simulator's mutants match the exact text that tsc emits.
if (tests.some(test => test.startsWith('test/simulator/'))) runNode(['node_modules/typescript/bin/tsc']);
else if (!(await transpileChanged())) process.exit(1);
if (!args.includes('--no-bundle') && (buildOnly || tests.some(needsBundles))) runNode(['build.js']);
if (!buildOnly) runNode(['--test', '--test-reporter=spec', ...nodeFlags, ...tests.map(outputPath)]);
