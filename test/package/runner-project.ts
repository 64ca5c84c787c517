/** Temporary projects with the packed package and a test runner, and source text that their test files share. */
import assert from 'node:assert/strict';
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { runCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directory.js';
import { installPackage, link } from '../support/installed-package.js';
import { packageName, requirePackage, requireRecentNode } from '../support/peers.js';
import { temporaryDirectoryVariables } from '../support/platform.js';
import { SLOW_STEP_TIMEOUT_MS } from '../support/timeouts.js';

/** A test runner: its package specifier, the path of its program there, and the companions that a test uses. */
type Runner = readonly [name: string, program: string, companions?: readonly string[]];

interface ProjectOptions {
  /** The path of the Node.js that runs the project. */
  readonly node?: string | undefined;
  readonly variables?: NodeJS.ProcessEnv;
}

export interface Project {
  readonly directory: string;
  /** The temporary directory of the project's processes. */
  readonly temporary: string;
  /** Runs the test runner, or Node, in the project and resolves when it exits. */
  run(...args: readonly string[]): Promise<{ readonly code: number | null; readonly output: string }>;
}

/** Creates a project with kvorum, a runner and the given files. Returns undefined if the test was skipped. */
export async function projectOf(
  t: TestContext,
  type: 'module' | 'commonjs',
  runner: Runner | undefined,
  files: Readonly<Record<string, string>>,
  { node: givenNode = process.execPath, variables }: ProjectOptions = {},
): Promise<Project | undefined> {
  const node = runner?.[0] === 'vitest@5' ? requireRecentNode(t) : givenNode;
  if (node === undefined) return undefined;
  const path = runner === undefined ? undefined : await requirePackage(t, runner[0], runner[1]);
  if (runner !== undefined && path === undefined) return undefined;
  const directory = temporaryDirectory(t);
  await installPackage(directory, type, ['@types/node']);
  if (runner !== undefined && path !== undefined) {
    const [spec, program, companions = []] = runner;
    const modules = path.slice(0, -join(packageName(spec), program).length);
    // Also link them next to kvorum, where package managers put its peer dependencies.
    for (const folder of ['node_modules', 'node_modules/.store/node_modules']) {
      for (const name of [packageName(spec), ...companions]) {
        await link(join(modules, name), join(directory, folder, name));
      }
    }
  }
  for (const [name, text] of Object.entries(files)) await writeFile(join(directory, name), text);
  const temporary = join(directory, 'tmp');
  await mkdir(temporary);
  const options = {
    cwd: directory,
    // A runner downloads nothing, and each of its processes would load the extra certificates.
    env: { NO_COLOR: '1', NODE_EXTRA_CA_CERTS: undefined, ...temporaryDirectoryVariables(temporary), ...variables },
    timeoutMs: SLOW_STEP_TIMEOUT_MS,
  };
  return {
    directory,
    temporary,
    async run(...args) {
      const { code, stdout, stderr } = await runCommand(node, path === undefined ? args : [path, ...args], options);
      return { code, output: stdout + stderr };
    },
  };
}

export const SETUP = "({ client }) => client.put('seed', '1')";
export const EXPECT_KEYS = `async function expectKeys(client, expected) {
  const keys = (await client.getAll({ prefix: '' })).kvs.map(({ key }) => key).join();
  if (keys !== expected) throw new Error('expected ' + expected + ', found ' + keys);
}`;

/** Two tests that have both written before either one reads. */
export const concurrentTests = (context: string): string => `
  const waiting = [];
  for (const name of ['x', 'y']) test.concurrent(name, async (${context}) => {
    await client.put(name, '1');
    await new Promise(resolve => waiting.push(resolve) === 2 && waiting.forEach(release => release()));
    await expectKeys(client, 'seed,' + name);
  });`;

export async function assertPasses(
  project: Project | undefined,
  args: readonly string[],
  summary: RegExp,
): Promise<void> {
  if (project === undefined) return;
  const { code, output } = await project.run(...args);
  assert.equal(code, 0, output);
  assert.match(output, summary);
}
