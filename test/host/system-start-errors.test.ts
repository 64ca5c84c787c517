/** A start that the system or Node.js ends reports a code, a path and a remedy. */
import assert from 'node:assert/strict';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { KVORUM, readOutput, runCommand, runKvorum } from '../support/command.js';
import { temporaryDirectory } from '../support/directory.js';
import { packageRoot } from '../support/package-root.js';
import { needsPosix } from '../support/platform.js';
import { unpackSample } from './data/samples.js';
import { FAILING_FILES_PRELOAD } from './failing-files.js';

const SWEEP = fileURLToPath(new URL('./start-sweep.js', import.meta.url));
/** With `SWEEP_STEP=1` and `TIMEOUT_SCALE=5`, every call fails once. That takes more than a minute. */
const STEP = process.env.SWEEP_STEP ?? '17';

function preloadIn(t: TestContext): NodeJS.ProcessEnv {
  const path = join(temporaryDirectory(t), 'failing-files.cjs');
  writeFileSync(path, FAILING_FILES_PRELOAD);
  return { NODE_OPTIONS: `--require ${JSON.stringify(path)}` };
}

for (const scenario of ['new', 'restart', 'restore']) {
  test(`startCluster explains an EIO of any thread in one line: ${scenario}`, async t => {
    const root = temporaryDirectory(t);
    const env = { ...preloadIn(t), FAULTY_ROOT: root };
    const output = await readOutput(process.execPath, [SWEEP, scenario, STEP], { env });
    const errors: { code: string | null; message: string }[] = JSON.parse(output);
    for (const { code, message } of errors) {
      assert.match(code ?? '', /^KVORUM_/, message);
      assert.ok(message.includes(root) && /^.*; [a-z][^\n]+$/.test(message), message);
    }
    assert.ok(
      errors.some(({ code }) => code === 'KVORUM_START_FAILED'),
      `no member has failed: ${output}`,
    );
  });
}

test(
  'without fsync of directories, every start names the path and --unsafe-no-fsync',
  needsPosix('syncs directories'),
  async t => {
    const cwd = temporaryDirectory(t);
    const env = { ...preloadIn(t), NO_SYNC: 'directories' };
    // The first start fails in the host, and the second one in the member.
    for (let start = 1; start <= 2; start += 1) {
      const { code, stderr } = await runKvorum(['--members=1', '--port=0', '--data-dir=shared'], { cwd, env });
      assert.equal(code, 1);
      assert.match(stderr, /^kvorum: .*EINVAL.*shared.*--unsafe-no-fsync[^\n]*\n$/);
    }
  },
);

test('with unsafeNoFsync, a start, a restore, a migration and member changes need no fsync', async t => {
  const cwd = temporaryDirectory(t);
  mkdirSync(join(cwd, 'existing'));
  unpackSample('format-1', join(cwd, 'old'));
  const program = `
    const { startCluster } = require(${JSON.stringify(packageRoot)});
    const common = { unsafeNoFsync: true, members: 1, threads: 'one', logLevel: 'silent' };
    const start = options => startCluster({ ...common, ...options });
    (async () => {
      const source = await start({ dataDir: 'new', initialKeys: { a: '1' } });
      for (const dataDir of ['missing', 'existing']) {
        const restored = await start({ dataDir, from: source.endpoints[0] });
        console.log((await restored.client().get('a')).value);
        await restored.close();
      }
      await source.replaceMember(await source.addMember({ learner: true }));
      await source.client().defragment();
      await source.close();
      const migrated = await start({ dataDir: 'old', members: 3 });
      console.log((await migrated.client().get('key-0')).value);
      await migrated.close();
    })();`;
  const env = { ...preloadIn(t), NO_SYNC: 'all' };
  assert.equal(await readOutput(process.execPath, ['-e', program], { cwd, env }), '1\n1\nlast\n');
});

test('a snapshot is saved on a file system without fsync of directories', async t => {
  const cwd = temporaryDirectory(t);
  const env = { ...preloadIn(t), NO_SYNC: 'directories' };
  const save = [process.execPath, KVORUM, 'snapshot', 'save', 'saved.db'];
  const { code, stderr } = await runKvorum(['exec', '--members=1', '--', ...save], { cwd, env });
  assert.equal(code, 0, stderr);
});

test("under Node's permission model, a start prints one line with Node's code", async t => {
  const flag = process.allowedNodeEnvironmentFlags.has('--permission') ? '--permission' : '--experimental-permission';
  const args = [flag, '--allow-fs-read=*', '--no-warnings', KVORUM, '--members=1', '--port=0'];
  const { code, stderr } = await runCommand(process.execPath, args, { cwd: temporaryDirectory(t) });
  assert.equal(code, 1);
  assert.match(stderr, /^kvorum: .*kvorum\.data.*ERR_ACCESS_DENIED[^\n]*\n$/);
});
