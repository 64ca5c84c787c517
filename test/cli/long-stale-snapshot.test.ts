/** A snapshot has every acknowledged write, or needs `--allow-stale`. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { snapshotCommand } from '../../src/cli/snapshot/command.js';
import { MemberProcesses } from '../support/member-processes.js';
import { runSubcommand } from '../support/subcommand.js';

const WARNING = 'may lack the latest writes';

test('snapshot save fails at a lagging process, and prefers the files of the stopped ones', async t => {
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
  const lagging = `--endpoints=${cluster.clientUrls[2]}`;
  await assert.rejects(save(lagging), { code: 'KVORUM_SNAPSHOT_INCOMPLETE' });
  assert.deepEqual(await save(lagging, '--allow-stale'), { isCurrent: false, warns: true });
  await cluster.processes[2]!.waitForLine(WARNING);
  assert.deepEqual(await save(...all), { isCurrent: true, warns: false }, 'only the last process runs');
});
