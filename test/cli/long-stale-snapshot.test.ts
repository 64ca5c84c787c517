/** A snapshot has every acknowledged write, or comes with a warning. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { snapshotCommand } from '../../src/cli/snapshot/command.js';
import { followerOf, leaderOf, startTestCluster } from '../support/cluster.js';
import { temporaryDirectory } from '../support/directory.js';
import { MemberProcesses } from '../support/member-processes.js';
import { runSubcommand } from '../support/subcommand.js';

const WARNING = 'may lack the latest writes';

test('snapshot save warns at a lagging process, and prefers the files of the stopped ones', async t => {
  const cluster = await MemberProcesses.create(t);
  await cluster.startAll([0, 1, 2]);
  await cluster.end([2], 'SIGTERM');
  const { revision } = await cluster.call(0, client => client.put('k', 'v'));
  const path = join(cluster.directory, 'backup.db');
  const save = async (...flags: string[]) => {
    const { error } = await runSubcommand(snapshotCommand, 'save', path, ...flags);
    const { out } = await runSubcommand(snapshotCommand, 'status', path, '-w', 'json');
    return { isCurrent: JSON.parse(out).revision >= revision, warns: error.includes(WARNING) };
  };
  const all = [0, 1, 2].map(at => `--data-dir=${cluster.dataDir(at)}`);
  assert.deepEqual(await save(...all), { isCurrent: true, warns: false }, 'the last process is stopped');
  await cluster.end([0, 1], 'SIGKILL');
  await cluster.start(2).waitForLine('pre-candidate');
  assert.deepEqual(await save(`--endpoints=${cluster.clientUrls[2]}`), { isCurrent: false, warns: true });
  await cluster.processes[2]!.waitForLine(WARNING);
  assert.deepEqual(await save(...all), { isCurrent: true, warns: false }, 'only the last process runs');
});

test('a start from a server prefers a member with a quorum, and warns if there is none', async t => {
  const source = await startTestCluster(t, { members: 3 });
  const leader = leaderOf(source);
  const isolated = followerOf(source);
  source.partition([isolated]);
  await source.client({ member: leader }).put('k', 'v');
  const copy = async (from: string) => {
    const log = join(temporaryDirectory(t), 'log');
    const cluster = await startTestCluster(t, { members: 1, from, logLevel: 'warn', logOutputs: [log] });
    const value = (await cluster.client().get('k'))?.value;
    await cluster.close();
    return { value, warns: readFileSync(log, 'utf8').includes(WARNING) };
  };
  assert.deepEqual(await copy(`${isolated.endpoint},${leader.endpoint}`), { value: 'v', warns: false });
  assert.deepEqual(await copy(isolated.endpoint), { value: undefined, warns: true });
});
