/** `migrate --live` succeeds only if both clusters are equal, and copies many revisions in one round trip. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { EtcdClient } from '../../../src/client/client.js';
import { Method } from '../../../src/wire/methods.js';
import { startTestCluster } from '../../support/cluster.js';
import { startKvorum } from '../../support/command.js';
import { needsPosix } from '../../support/platform.js';
import { eventually } from '../../support/wait.js';
import {
  assertSameContent,
  emptyPair,
  intercepted,
  mirrorOnce,
  restoredPair,
  startMirror,
  startSingle,
} from './mirror-support.js';

type Step = (client: EtcdClient) => Promise<unknown>;

const FAILED = { code: 'KVORUM_COMMAND_FAILED' };

/** Runs the mirror, and `step` at the source during the final comparison. */
async function mirrorWithLateStep(source: EtcdClient, target: EtcdClient, step: Step): Promise<number> {
  let isVerifying = false;
  let done: Promise<unknown> | undefined;
  const delayed = intercepted(target, async (_, send) => {
    if (isVerifying) done ??= step(source);
    await done;
    return await send();
  });
  const log = (line: string): void => {
    isVerifying ||= line.startsWith('verifying');
  };
  return await mirrorOnce({ source, target: delayed, log }).finally(() => assert.ok(done));
}

const LATE_WRITES: Record<string, Step> = {
  'puts a key': client => client.put('late', 'x'),
  'deletes a key': client => client.delete('plain'),
  'deletes a key that has a lease': client => client.delete('leased'),
  'grants a lease': client => client.leaseGrant({ ttlSeconds: 600 }),
  'revokes a lease': client => client.leaseRevoke(1n),
};

for (const [name, write] of Object.entries(LATE_WRITES)) {
  test(`the mirror fails if a client ${name} after the stop, and the next run needs no --overwrite`, async t => {
    const { source, target } = await emptyPair(t);
    await source.leaseGrant({ id: 1n, ttlSeconds: 600 });
    await source.put('leased', 'x', { lease: 1n });
    await source.put('plain', 'x');
    await assert.rejects(mirrorWithLateStep(source, target, write), FAILED);
    await mirrorOnce({ source, target });
    await assertSameContent(source, target);
  });
}

test('the mirror succeeds if a lease expires after the stop, and the target keeps it', async t => {
  const { source, target } = await emptyPair(t);
  const lease = await source.lease({ ttlSeconds: 5 });
  await source.put('leased', 'x', { lease });
  await mirrorWithLateStep(source, target, async () => {
    lease.release();
    await eventually(async () => (await source.get('leased')) === undefined);
  });
  assert.equal((await target.get('leased'))?.lease, lease.id);
});

const AUTH_CHANGES: Record<string, Step> = {
  'a deleted user': client => client.user.delete('ann'),
  'a new user': client => client.user.add('bob', 'secret'),
  'a revoked role': client => client.user.revokeRole('ann', 'root'),
  'a new role': client => client.role.add('writer'),
  'a revoked permission': client => client.role.revokePermission('reader', { prefix: 'a/' }),
  'a changed password': client => client.user.changePassword('ann', 'new'),
};

async function addUsers(client: EtcdClient): Promise<void> {
  for (const role of ['root', 'reader']) await client.role.add(role);
  await client.role.grantPermission('reader', { prefix: 'a/' }, 'read');
  for (const user of ['root', 'ann']) {
    await client.user.add(user, 'secret');
    await client.user.grantRole(user, 'root');
  }
}

for (const [name, change] of Object.entries(AUTH_CHANGES)) {
  test(`the mirror fails for ${name} at the source, until the target has that change`, async t => {
    const { source, target } = await restoredPair(t, addUsers);
    await assert.rejects(mirrorWithLateStep(source, target, change), FAILED);
    await change(target);
    await mirrorOnce({ source, target });
  });
}

test(
  'migrate --live exits with 1 if only the target has authentication enabled, and with 0 given --skip-auth-check',
  needsPosix('sends SIGINT'),
  async t => {
    const source = await startSingle(t, { bcryptCost: 4 });
    await addUsers(source.client);
    const target = await startTestCluster(t, { members: 1, token: 'target', from: source.endpoint });
    await target.client().auth.enable();
    const migrate = async (...more: string[]) => {
      const flags = [`--endpoints=${source.endpoint}`, `--to=${target.endpoints}`, '--to-user=root:secret', ...more];
      const command = startKvorum(t, ['migrate', '--live', ...flags]);
      await command.waitForLine('up to date');
      const warnsEarly = command.stderr.includes('authentication is enabled only at --to');
      return { warnsEarly, code: (await command.stop('SIGINT')).code };
    };
    assert.deepEqual(await migrate(), { warnsEarly: true, code: 1 });
    assert.deepEqual(await migrate('--skip-auth-check'), { warnsEarly: false, code: 0 });
  },
);

test('the mirror copies the revisions that arrive during one round trip with the next, in their order', async t => {
  const { source, target } = await emptyPair(t);
  const count = 1_000;
  let transactions: number | undefined;
  let burst: Promise<unknown> | undefined;
  const slow = intercepted(target, async (method, send) => {
    if (method !== Method.KvTxn || transactions === undefined) return await send();
    transactions += 1;
    burst ??= (async () => {
      // This watch shares its connection with that of the mirror, so their events arrive together.
      using watch = source.watch('done');
      await watch.created;
      for (let at = 0; at < count; at++) {
        await source.txn({ success: [`key/${at}`, 'last'].map(put => ({ put, value: `${at}` })) });
      }
      await source.put('done', 'x');
      for await (const _ of watch) break;
    })();
    await burst;
    return await send();
  });
  const run = startMirror({ source, target: slow });
  await run.logged(/^up to date/);
  transactions = 0;
  await source.put('first', 'x');
  await eventually(() => target.get('done'));
  // One has `first`. The watch may deliver the last event just after the others.
  assert.ok(transactions <= 3, `${transactions} transactions`);
  assert.equal((await target.getAll({ prefix: 'key/' }, { countOnly: true })).count, count);
  assert.equal((await target.get('last'))?.value, `${count - 1}`);
  await run.stop();
});
