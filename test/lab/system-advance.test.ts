/** The lab's `advance`. test/testing/contract.ts has the meaning of `keep` and `expire`. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { test } from 'node:test';
import { Etcd3 } from 'etcd3';
import { formatLeaseId } from '../../src/base/lease-id.js';
import { labCommand } from '../../src/cli/lab/command.js';
import { formatCommand, formatTypeScript } from '../../src/lab/actions.js';
import { Lab } from '../../src/lab/lab.js';
import { withDeadline } from '../support/wait.js';
import { startTestLab } from './lab-fixture.js';
import { requestLab } from './lab-request.js';

const TTL = { ttlSeconds: 3_600 } as const;

test('lab advance takes a key or a lease ID for each --keep and --expire', async t => {
  const { cluster, lab } = await startTestLab(t, { members: 1 });
  const client = cluster.client();
  const [first, second, held] = [await client.leaseGrant(TTL), await client.leaseGrant(TTL), await client.lease(TTL)];
  await client.put('a,b', '', { lease: first });
  await client.put('held', '', { lease: held });
  const args = ['advance', '1h', '--keep', 'a,b', '--keep', formatLeaseId(second.id), '--expire', 'held'];
  assert.equal(await labCommand([...args, '--lab', lab.variable], { out() {}, error() {} }), 0);
  assert.deepEqual(new Set(await client.leases()), new Set([first.id, second.id]));
});

test("the lab's state has the time by which the clock has moved, also without the lab", async t => {
  const { cluster, lab, readState } = await startTestLab(t, { members: 1 });
  await requestLab(lab.variable, '/lab/advance', { post: { seconds: 10 } });
  await cluster.advance({ seconds: 0.5 });
  assert.equal((await readState()).clock.advancedSeconds, 10.5);
});

test('with auth, advance finds keys without a login, and quotes them in no error and no event', async t => {
  const { cluster, lab, readState } = await startTestLab(t, { members: 1, bcryptCost: 4 });
  const client = cluster.client();
  const held = await client.lease(TTL);
  await client.put('secret', '', { lease: held });
  await client.put('secret/plain', '');
  await client.user.add('root', 'pass');
  await client.role.add('root');
  await client.user.grantRole('root', 'root');
  await client.auth.enable();
  const advance = (lists: object) => requestLab(lab.variable, '/lab/advance', { post: { seconds: 3_600, ...lists } });
  const entries = [['secret/missing'], ['secret/plain'], ['ff'], [''], [1], 'a', Array(101).fill('a')];
  for (const lists of [...entries.map(keep => ({ keep })), { keep: ['secret'], expire: ['secret'] }]) {
    const { status, body } = await advance(lists);
    assert.equal(status, 400, JSON.stringify(lists));
    assert.doesNotMatch(JSON.stringify(body), /secret/);
  }
  assert.equal((await readState()).clock.advancedSeconds, 0);
  const observed = new Lab(cluster);
  t.after(() => observed.close());
  const events: unknown[] = [];
  const requester = { etcdToken: undefined, signal: t.signal };
  await observed.subscribe((event, data) => void (event === 'lab' && events.push(data)), null, requester);
  await observed.runAction('advance', { seconds: 1, keep: ['secret'] }, requester);
  await observed.runAction('advance', { seconds: 1, expire: ['secret'] }, requester);
  assert.equal(events.length, 4);
  assert.doesNotMatch(JSON.stringify(events), /secret/);
  const { body } = await advance({ keep: [], expire: ['secret'] });
  assert.deepEqual((body as { expired: string[] }).expired, [formatLeaseId(held.id)]);
});

test("advance fails with 409 for a silent client, and with auth does not quote the lease's key", async t => {
  const { cluster, lab, readState } = await startTestLab(t, { members: 1, bcryptCost: 4 });
  const etcd3 = new Etcd3({ hosts: [...cluster.endpoints] });
  const lease = etcd3.lease(3_600);
  t.after(() => {
    lease.release();
    etcd3.close();
  });
  await withDeadline(once(lease, 'keepaliveSucceeded'), 'the renewal');
  await lease.put('secret').value('');
  const client = cluster.client();
  await client.user.add('root', 'pass');
  await client.user.grantRole('root', 'root');
  await client.auth.enable();
  const { status, body } = await requestLab(lab.variable, '/lab/advance', { post: { seconds: 7_200 } });
  assert.equal(status, 409);
  assert.match(JSON.stringify(body), new RegExp(formatLeaseId(BigInt(await lease.grant()))));
  assert.doesNotMatch(JSON.stringify(body), /secret/);
  assert.equal((await readState()).clock.advancedSeconds, 0);
});

test('advance with keep and expire is formatted as a command and as TypeScript', () => {
  const body = { seconds: 60, keep: ['a b', '-c'], expire: ['1f'] };
  assert.equal(formatCommand('advance', body), "kvorum lab advance 60s --keep 'a b' --keep=-c --expire 1f");
  assert.equal(
    formatTypeScript('advance', body),
    "await cluster.advance({ seconds: 60, keep: ['a b', '-c'], expire: ['1f'] });",
  );
});
