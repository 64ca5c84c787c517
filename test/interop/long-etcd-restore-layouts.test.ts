/** etcd's restore procedure with several processes, without member flags, and with a separate WAL directory. */
import assert from 'node:assert/strict';
import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { connect } from 'kvorum';
import { runKvorum } from '../support/command.js';
import { READY_MESSAGE, startKvorumServer } from '../support/server.js';
import { RARE_ELECTIONS_FLAGS } from '../support/subject.js';
import { NO_ELECTIONS_FLAGS } from '../support/timeouts.js';
import { setUp } from './restore-setup.js';

test('three processes import their own directories, and reject one from another snapshot', async t => {
  const setup = await setUp(t, '3.7', 3);
  if (setup === undefined) return;
  const { directory, urls, control, start, restore } = setup;
  const startAll = async (...members: number[]) => {
    const processes = members.map(at => start(at, ...RARE_ELECTIONS_FLAGS));
    await Promise.all(processes.map(each => each.waitForLine(READY_MESSAGE)));
    return () => Promise.all(processes.map(each => each.stop('SIGTERM')));
  };
  const check = async (value: string) => {
    for (const url of urls) {
      await using client = connect({ endpoints: url });
      assert.equal((await client.get('key'))?.value, value);
      assert.deepEqual((await client.memberList()).map(({ name }) => name).sort(), ['n0', 'n1', 'n2']);
    }
  };
  let stop = await startAll(0, 1, 2);
  for (const value of ['old', 'saved']) {
    await control('put', 'key', value);
    await control('snapshot', 'save', `${value}.db`);
  }
  await stop();

  for (const at of [0, 1, 2]) await restore(at, at === 2 ? 'old.db' : 'saved.db');
  const odd = start(2);
  await odd.waitForLine('listening for peers');
  const description = readFileSync(join(directory, 'd2', 'cluster.json'), 'utf8');
  stop = await startAll(0, 1);
  await odd.waitForLine('does not come from the same snapshot');
  assert.equal((await odd.waitForExit()).code, 1);
  assert.equal(readFileSync(join(directory, 'd2', 'cluster.json'), 'utf8'), description);

  await restore(2, 'saved.db');
  const stopLast = await startAll(2);
  await check('saved');
  await control('put', 'key', 'written');
  await Promise.all([stop(), stopLast()]);
  stop = await startAll(0, 1, 2);
  await check('written');
  await stop();
});

test('a restore without member flags, or with --wal-dir, starts with the previous command line', async t => {
  const setup = await setUp(t, '3.7');
  if (setup === undefined) return;
  const { directory, urls, control, start, restore, restoreWithDefaults } = setup;
  const first = start(0);
  await first.waitForLine(READY_MESSAGE);
  await control('put', 'key', 'saved');
  await control('snapshot', 'save', 'backup.db');
  await first.stop('SIGTERM');
  const namesWithData = async (endpoints = urls) => {
    await using client = connect({ endpoints });
    assert.equal((await client.get('key'))?.value, 'saved');
    return (await client.memberList()).map(({ name }) => name).sort();
  };

  rmSync(join(directory, 'd0'), { recursive: true });
  await restoreWithDefaults('backup.db', 'd0');
  const second = start(0);
  await second.waitForLine(READY_MESSAGE);
  assert.deepEqual(await namesWithData(), ['n0']);
  await second.stop('SIGTERM');

  await restore(0, 'backup.db', '--wal-dir=wal');
  const third = start(0, '--wal-dir=wal');
  await third.waitForLine(READY_MESSAGE);
  assert.deepEqual(await namesWithData(), ['n0']);
  await third.stop('SIGTERM');

  await restoreWithDefaults('backup.db', 'unnamed');
  await restore(0, 'backup.db');
  const connection = [`--endpoints=${urls[0]}`, '--cacert', 'missing.pem'];
  const args = [...connection, 'snapshot', 'restore', 'backup.db', '--data-dir', 'own', '--name', 'm1'];
  assert.equal((await runKvorum(args, { cwd: directory })).code, 0);
  for (const [dataDir, names] of [
    ['unnamed', ['default', 'm2', 'm3']],
    ['d0', ['n0']],
    ['own', ['m1', 'm2', 'm3']],
  ] as const) {
    const flags = ['start', '--data-dir', join(directory, dataDir), '--port', '0', ...NO_ELECTIONS_FLAGS];
    const { command, endpoints } = await startKvorumServer(t, flags);
    assert.deepEqual(await namesWithData([...endpoints]), names);
    await command.stop();
  }
});
