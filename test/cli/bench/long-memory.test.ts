/** `kvorum bench` never calls writes to a tmpfs durable. */
import assert from 'node:assert/strict';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, type TestContext, test } from 'node:test';
import type { Report } from '../../../src/cli/bench/report/report.js';
import { platform } from '../../../src/runtime/platform.js';
import { startTestCluster } from '../../support/cluster.js';
import { runKvorum } from '../../support/command.js';
import { temporaryDirectory } from '../../support/directory.js';
import { needsLinux } from '../../support/platform.js';

const TMPFS = { parent: '/dev/shm' };
const SHORT_GOAL = ['--rate=100', '--seconds=1', '--warmup=0', '--clients=2'];

async function bench(t: TestContext, args: readonly string[]) {
  const cwd = temporaryDirectory(t);
  const env = { TMPDIR: temporaryDirectory(t, TMPFS) };
  const { stdout } = await runKvorum(['bench', ...args, '--json=report.json'], { cwd, env });
  const { clusters }: Report = JSON.parse(readFileSync(join(cwd, 'report.json'), 'utf8'));
  return { stdout, cluster: clusters[0] ?? assert.fail(stdout) };
}

describe('bench with a temporary directory in memory', needsLinux('uses a tmpfs'), () => {
  test('the default run uses a disk, says which, and removes its files there', async t => {
    const { stdout, cluster } = await bench(t, SHORT_GOAL);
    const prefix = join(platform.diskTemporaryDirectory, 'kvorum-bench');
    const dataDir = cluster.commands[0]?.find(word => word.startsWith(prefix)) ?? assert.fail(stdout);
    assert.deepEqual([cluster.isInMemory, existsSync(dataDir)], [false, false]);
    assert.match(stdout, /\/var\/tmp/);
  });

  test('an operation stays there, and reports that its data were in memory', async t => {
    const { cluster } = await bench(t, ['put', '--total=10', '--warmup=0']);
    assert.deepEqual([cluster.isInMemory, cluster.fsync?.isOn], [true, false]);
  });

  test('the writes to a cluster on tmpfs are not durable, however long its fsyncs take', async t => {
    const own = await startTestCluster(t, { members: 1, dataDir: temporaryDirectory(t, TMPFS) });
    own.member('m1').disk({ delayMs: 1 });
    const { stdout, cluster } = await bench(t, [...SHORT_GOAL, `--endpoints=${own.endpoints[0]}`]);
    assert.deepEqual([cluster.isInMemory, cluster.fsync?.isOn], [true, false]);
    assert.match(stdout, /eached: 100 writes\/s in memory/);
  });
});
