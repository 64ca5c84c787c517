/** The Node.js options of a program apply to the program, not to the threads of its clusters. */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, type TestContext, test } from 'node:test';
import { readOutput } from '../support/command.js';
import { temporaryDirectory } from '../support/directory.js';

const library = new URL('../../lib/src/index.js', import.meta.url).href;

let base = '';

beforeEach(t => {
  base = temporaryDirectory(t as TestContext);
});

/** Starts a one-member cluster and uses every kind of thread: member, task and password hashing. */
const useThreads = `
  const { startCluster } = await import(${JSON.stringify(library)});
  const cluster = await startCluster({ members: 1, logLevel: 'silent' });
  await cluster.snapshot(${JSON.stringify('SNAPSHOT')});
  await cluster.client().user.add('ann', 'secret');`;

async function run(args: readonly string[], env: NodeJS.ProcessEnv = {}): Promise<void> {
  await readOutput(process.execPath, args, { cwd: base, env });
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
