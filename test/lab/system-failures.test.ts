/** The trace's filter for failures, keep-alives of lost leases, and used-up rules. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { GrpcCode } from 'kvorum';
import type { RulePage } from '../../src/lab/responses.js';
import { enableAuthWithReader } from '../support/users.js';
import { startTestLab } from './lab-fixture.js';
import { requestLab } from './lab-request.js';
import { openTraceReader } from './trace-reader.js';

test('a keep-alive of a lost lease is recorded as NotFound, also by a trace without keep-alives', async t => {
  const { cluster } = await startTestLab(t, { members: 1 });
  const { id } = await cluster.client().leaseGrant({ ttlSeconds: 600 });
  const traces = [{}, { keepAlives: true }, { keepAlives: true, failuresOnly: true }].map(each => cluster.trace(each));
  const renew = async (): Promise<string | undefined> => {
    const body = JSON.stringify({ ID: String(id) });
    const response = await fetch(`${cluster.endpoints[0]}/v3/lease/keepalive`, { method: 'POST', body });
    return ((await response.json()) as { result: { TTL?: string } }).result.TTL;
  };
  assert.equal(await renew(), '600');
  await cluster.host.client().leaseRevoke(id);
  assert.equal(await renew(), undefined, 'the client still receives a response');
  const [lost, renewed] = [
    ['keep-alive', GrpcCode.NotFound, undefined],
    ['keep-alive', GrpcCode.Ok, 1],
  ];
  assert.deepEqual(
    traces.map(trace => trace.stop().map(({ kind, code, revision }) => [kind, code, revision])),
    [[lost], [renewed, lost], [lost]],
  );
});

test('a trace of failures drops none for the successful requests above its rate', async t => {
  const { cluster, lab } = await startTestLab(t, { members: 1 });
  const reader = await openTraceReader(t, lab, 'rate=5&failuresOnly=true');
  const client = cluster.client();
  for (let count = 0; count < 5; count += 1) {
    await assert.rejects(client.leaseRevoke(1n));
    await Promise.all(Array.from({ length: 200 }, () => client.get('key')));
  }
  for (let count = 0; count < 5; count += 1) assert.equal((await reader.request()).code, GrpcCode.NotFound);
});

test('the latest ten used-up rules are listed until they are removed, and their keys need a login', async t => {
  const { cluster, lab, readState } = await startTestLab(t, { members: 1, bcryptCost: 4 });
  const client = cluster.client();
  const act = async (name: string, post: object = {}) =>
    (await requestLab(lab.variable, `/lab/${name}`, { post })).body;
  const readRules = async (query = '') =>
    ((await requestLab(lab.variable, `/lab/rules${query}`)).body as RulePage).rules;
  const readUsedUp = async () => (await readState()).usedUpRules?.map(({ id, count }) => [id, count]);

  cluster.inject({ key: 'private', error: 'timeout', times: 2 });
  const removed = cluster.inject({ key: 'unused', error: 'timeout' });
  assert.equal(await readUsedUp(), undefined);
  removed.remove();
  for (let count = 0; count < 2; count += 1) await assert.rejects(client.put('private', ''));
  assert.deepEqual(await readUsedUp(), [[1, 2]]);
  assert.deepEqual([(await readState()).rules, await readRules()], [[], []]);
  assert.equal((await readRules('?usedUp=true'))[0]?.key, 'private');

  for (let count = 0; count < 10; count += 1) {
    await act('inject', { key: 'private', error: 'timeout' });
    await assert.rejects(client.put('private', ''));
  }
  const ids = Array.from({ length: 10 }, (_, at) => at + 3);
  assert.deepEqual(
    (await readUsedUp())?.map(([id]) => id),
    ids,
  );
  await act('remove-rule', { rule: 12 });
  assert.deepEqual(
    (await readUsedUp())?.map(([id]) => id),
    [1, ...ids.slice(0, -1)],
  );
  assert.equal((await requestLab(lab.variable, '/lab/triggered?rule=12')).status, 200);

  await enableAuthWithReader(client);
  const listed = await readRules('?usedUp=true');
  assert.equal(listed.length, 10);
  assert.doesNotMatch(JSON.stringify([listed, await readState()]), /private/);
  await act('clear-rules');
  assert.equal(await readUsedUp(), undefined);
});
