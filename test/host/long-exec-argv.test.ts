/** The Node.js options of a program apply to the program, not to the threads of its clusters. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, test } from 'node:test';
import { inheritedOptions } from '../../src/host/exec-argv.js';

const library = new URL('../../lib/src/index.js', import.meta.url).href;

let base = '';
beforeEach(() => {
  base = mkdtempSync(join(tmpdir(), 'kvorum-test-'));
});
afterEach(() => rmSync(base, { recursive: true, force: true }));

/** Starts a one-member cluster and uses every kind of thread: member, task and password hashing. */
const useThreads = `
  const { startCluster } = await import(${JSON.stringify(library)});
  const cluster = await startCluster({ members: 1, logLevel: 'silent' });
  await cluster.snapshot(${JSON.stringify('SNAPSHOT')});
  await cluster.client().user.add('ann', 'secret');`;

async function run(args: readonly string[], environment: NodeJS.ProcessEnv = {}): Promise<void> {
  const env = { ...process.env, ...environment };
  const child = spawn(process.execPath, args, { cwd: base, env, stdio: ['ignore', 'ignore', 'pipe'] });
  let text = '';
  child.stderr.on('data', chunk => {
    text += String(chunk);
  });
  const [code] = (await once(child, 'close')) as [number | null];
  assert.equal(code, 0, text);
}

test("a preloaded module that starts a cluster is not run again by the cluster's threads", async () => {
  const program = useThreads.replace('SNAPSHOT', join(base, 'snapshot'));
  writeFileSync(
    join(base, 'etcd.mjs'),
    `import { appendFileSync } from 'node:fs';
    import { isMainThread } from 'node:worker_threads';
    appendFileSync('loaded', isMainThread ? 'program ' : 'thread ');
    if (isMainThread) { ${program}; await cluster.close(); }`,
  );
  await run(['--import', './etcd.mjs', '-e', '']);
  assert.equal(readFileSync(join(base, 'loaded'), 'utf8'), 'program ');
  await run(['-e', ''], { NODE_OPTIONS: '--import=./etcd.mjs' });
  assert.equal(readFileSync(join(base, 'loaded'), 'utf8'), 'program program ');
});

test('a program passed on the command line can start a cluster', async () => {
  const program = useThreads.replace('SNAPSHOT', join(base, 'snapshot'));
  await run(['--input-type=module', '-e', `${program}; await cluster.close();`]);
});

test('threads inherit only the options for module resolution and profiling', () => {
  const { execArgv, env } = inheritedOptions(
    ['--import', 'tsx', '--expose-gc', '--max-old-space-size=100', '-C', 'development', '--cpu-prof', '--inspect=0'],
    {
      HOME: '/home/ann',
      NODE_OPTIONS:
        '--preserve-symlinks -r "/a \\"b\\"/.pnp.cjs" --require ./etcd.cjs --experimental-loader=/a/.pnp.loader.mjs',
    },
  );
  const ofTheCoverage = '--enable-source-maps';
  assert.deepEqual(
    execArgv.filter(word => word !== ofTheCoverage),
    [
      '--preserve-symlinks',
      '--require=/a "b"/.pnp.cjs',
      '--experimental-loader=/a/.pnp.loader.mjs',
      '--conditions=development',
      '--cpu-prof',
    ],
  );
  assert.deepEqual(env, { HOME: '/home/ann' });
});
