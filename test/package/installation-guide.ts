/**
 * Follows the installation guide with a package manager: installs the tarball, commits the project, and runs the CI
 * job in a clone. The commands are read from the guide. Downloads the dependencies.
 */
import assert from 'node:assert/strict';
import { cp, mkdir, rm, writeFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import type { TestContext } from 'node:test';
import { platform } from '../../src/runtime/platform.js';
import { type Page, pages } from '../docs/pages.js';
import { readOutput, runKvorum } from '../support/command.js';
import { temporaryDirectory } from '../support/directory.js';
import { packPackage } from '../support/installed-package.js';
import { packageRoot } from '../support/package-root.js';
import { requirePackage } from '../support/peers.js';
import { READY_MESSAGE, startServer } from '../support/server.js';
import { SLOW_STEP_TIMEOUT_MS } from '../support/timeouts.js';
import { NPM_VARIABLES } from './example.js';

/** Uses each addon and each kind of thread: members, tasks for the certificates, and the lock of a data directory. */
const PROGRAM = `
  import { startCluster } from 'kvorum';
  import { connect } from 'kvorum/client';
  const cluster = await startCluster({ members: 1, dataDir: 'data', tls: true, logFormat: 'console', logLevel: 'warn' });
  const client = connect({ endpoints: cluster.endpoints, tls: cluster.tls, connectTimeoutMs: 120_000 });
  await client.put('greeting', 'hello');
  console.log('read', (await client.get('greeting')).value);
  client.close();
  await cluster.close();`;

export const guide = pages.find(({ path }) => path === 'docs/installation.md') as Page;
const directory = temporaryDirectory();
const tarball = await packPackage(directory);

export const registry = (await readOutput('npm', ['config', 'get', 'registry'], { cwd: packageRoot })).trim();
const COMMON_VARIABLES = {
  ...NPM_VARIABLES,
  NODE_ENV: undefined,
  CI: undefined,
  npm_config_registry: registry,
  npm_config_audit: 'false',
  npm_config_prefer_offline: 'true',
};

export interface Manager {
  /** The row of the guide's table. */
  readonly name: string;
  /** The package and the path of its program; npm is on the PATH. */
  readonly source?: readonly [spec: string, program: string];
  /** Select the registry, keep caches out of the home directory, and disable update checks and telemetry. */
  readonly variables?: NodeJS.ProcessEnv;
  readonly files?: Readonly<Record<string, string>>;
}

/** Returns the directory of the clone in which the job has passed, or undefined if the test was skipped. */
export async function followGuide(
  t: TestContext,
  { name, source, variables, files }: Manager,
): Promise<string | undefined> {
  const program = source && (await requirePackage(t, ...source));
  if (source !== undefined && program === undefined) return undefined;
  const [, install = '', installInCi = ''] =
    new RegExp(`^\\| ${name} +\\| \`(.*?)\` +\\| \`(.*?)\``, 'm').exec(guide.text) ?? [];
  const [command] = install.split(' ');
  const run = async (cwd: string, line: string, extra = {}): Promise<string> => {
    const [first = '', ...args] = line.split(' ');
    const [file = '', ...prefix] = first === command && program !== undefined ? [process.execPath, program] : [first];
    const env = { ...COMMON_VARIABLES, ...variables, ...extra };
    return await readOutput(file, [...prefix, ...args], { cwd, env, timeoutMs: SLOW_STEP_TIMEOUT_MS });
  };
  const [project, clone] = [join(directory, name, 'project'), join(directory, name, 'clone')];
  await mkdir(project, { recursive: true });
  await cp(tarball, join(project, 'third_party', basename(tarball)));
  const allFiles = {
    'package.json': JSON.stringify({
      name: 'app',
      private: true,
      scripts: { test: 'node main.mjs', etcd: 'kvorum start --members 1 --port 0' },
    }),
    'main.mjs': PROGRAM,
    '.gitignore': 'node_modules\n*.tgz\n.yarn\n.pnp.*\n',
    ...files,
  };
  for (const [file, text] of Object.entries(allFiles)) await writeFile(join(project, file), text);
  await run(project, install);
  const commit = 'git -c user.name=t -c user.email=t@example.test commit --message=app';
  for (const line of ['git init', 'git add .', 'git add -f third_party', commit, 'git clone . ../clone'])
    await run(project, line);
  await rm(project, { recursive: true });
  await run(clone, installInCi, { CI: 'true' });
  assert.match(await run(clone, `${command} test`, { CI: 'true' }), /^read hello$/m);
  if (program !== undefined && platform.hasProcFileSystem) {
    const options = { cwd: clone, env: { ...COMMON_VARIABLES, ...variables } };
    const manager = await startServer(t, process.execPath, [program, 'run', 'etcd'], READY_MESSAGE, options);
    // The server shares the manager's output, so this waits for both.
    const { stderr } = await manager.stop('SIGTERM').finally(() => runKvorum(['stop'], options));
    assert.match(stderr, /received signal; shutting down/);
  }
  return clone;
}
