/**
 * Installs the package with npm from a git URL and as a tarball, from a clone with a space in its path and with
 * NODE_ENV=production, as many container images set it. Downloads the dependencies unless they are in npm's cache.
 */
import assert from 'node:assert/strict';
import { cp, mkdir, readdir, readFile, rename, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { before, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { readOutput, runCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directory.js';
import { parsePackOutput } from '../support/installed-package.js';
import { packageRoot } from '../support/package-root.js';
import { SLOW_STEP_TIMEOUT_MS } from '../support/timeouts.js';
import { NPM_VARIABLES } from './example.js';

const directory = temporaryDirectory(undefined, { prefix: 'kvorum npm ' });
const clone = join(directory, 'my clone');
const env = { ...NPM_VARIABLES, NODE_ENV: 'production' };

const run = (program: string, args: readonly string[], cwd: string): Promise<string> =>
  readOutput(program, args, { cwd, env, timeoutMs: SLOW_STEP_TIMEOUT_MS });

const PROGRAM = `
  const cluster = await startCluster();
  await cluster.client().put('greeting', 'hello');
  await cluster.leader().kill();
  console.log((await cluster.client().get('greeting')).value);
  await cluster.close();`;

/** Copies the working tree, including uncommitted changes, into a new git repository. */
async function makeClone(): Promise<void> {
  const git = (...args: string[]) =>
    readOutput('git', ['-c', 'user.name=t', '-c', 'user.email=t@example.test', ...args]);
  const listed = await git('-C', packageRoot, 'ls-files', '-z', '--cached', '--others', '--exclude-standard');
  for (const path of listed.split('\0').filter(name => name !== '')) {
    await cp(join(packageRoot, path), join(clone, path), { preserveTimestamps: true }).catch(error => {
      if (error.code !== 'ENOENT') throw error; // deleted in the working tree, but not yet committed
    });
  }
  await git('-C', clone, 'init', '--quiet');
  await git('-C', clone, 'add', '--all');
  await git('-C', clone, 'commit', '--quiet', '--message', 'All of it');
}

before(makeClone);

/** Installs `source` into a new project and runs a cluster there, through both import and require. */
async function tryInProject(name: string, source: string): Promise<void> {
  const project = join(directory, name);
  await mkdir(project);
  await writeFile(join(project, 'package.json'), JSON.stringify({ name: 'app', private: true }));
  await run('npm', ['install', '--prefer-offline', '--no-audit', source], project);
  const installed = join(project, 'node_modules', 'kvorum');
  assert.deepEqual((await readdir(join(installed, 'dist'))).sort(), ['lib', 'types']);
  const programs = {
    'main.mjs': `import { startCluster } from 'kvorum';${PROGRAM}`,
    'main.cjs': `const { startCluster } = require('kvorum'); (async () => {${PROGRAM}})();`,
  };
  for (const [file, text] of Object.entries(programs)) {
    await writeFile(join(project, file), text);
    const stdout = await run(process.execPath, [file], project);
    assert.equal(stdout, 'hello\n', `${file} with kvorum from ${source}`);
  }
}

test('npm pack in a fresh clone says to run npm ci', async () => {
  const { code, stderr } = await runCommand('npm', ['pack'], { cwd: clone, env });
  assert.notEqual(code, 0);
  assert.match(stderr, /^cannot build kvorum: .*run `npm ci`/m);
  assert.doesNotMatch(stderr, /^\s+at /m, 'no stack trace');
});

test('npm ci in a clone builds only the shipped files, once, and npx runs the command', async () => {
  await run('npm', ['ci', '--prefer-offline', '--no-audit'], clone);
  assert.deepEqual((await readdir(join(clone, 'dist'))).sort(), ['lib', 'types'], 'no tests, no benchmarks');
  const made = async () => (await stat(join(clone, 'dist', 'lib', 'src', 'cli', 'main.js'))).mtimeMs;
  const first = await made();
  await run('npm', ['run', 'prepare'], clone);
  const stdout = await run('npx', ['kvorum', '--version'], clone);
  assert.match(stdout, /^kvorum \d/);
  assert.equal(await made(), first, 'an unchanged tree must not be rebuilt');
});

test('the build is outdated by a changed dependency, a changed source and another Node.js version', async () => {
  const isCurrent = async (preamble = ''): Promise<boolean> => {
    const program = `${preamble}; console.log((await import('./scripts/build/staleness.js')).isBuildCurrent());`;
    const stdout = await run(process.execPath, ['--input-type=module', '--eval', program], clone);
    return JSON.parse(stdout);
  };
  assert.equal(await isCurrent("Object.defineProperty(process, 'version', { value: 'v99.0.0' })"), false);
  const paths = ['node_modules/jose/package.json', 'node_modules/lmdb/read.js', 'package-lock.json', 'src/index.ts'];
  for (const path of paths) {
    // Moving the original aside keeps its modification time.
    const [file, saved] = [join(clone, path), join(directory, 'saved')];
    await rename(file, saved);
    await writeFile(file, await readFile(saved));
    assert.equal(await isCurrent(), false, path);
    await rename(saved, file);
  }
  assert.equal(await isCurrent(), true);
});

test('the package installs with npm from a tarball and from a git URL', async () => {
  const stdout = await run('npm', ['pack', '--json', '--pack-destination', directory], clone);
  const { filename } = parsePackOutput(stdout);
  await tryInProject('by tarball', join(directory, filename));
  await tryInProject('by git', `git+${pathToFileURL(clone)}`);
});
