/** In a clone, after `npm ci`: `node --test examples/registry/registry.test.js` */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { useCluster } from 'kvorum/testing';
import { openRegistry } from './registry.js';

const etcd = useCluster({ members: 1 });

async function open(t, environment) {
  const registry = await openRegistry(etcd.cluster.endpoints, environment);
  t.after(() => registry.close());
  return registry;
}

test('instances that register together get distinct numbers, and only their environment sees them', async t => {
  const [one, two, other] = await Promise.all(['staging', 'staging', 'production'].map(name => open(t, name)));

  const registered = await Promise.all([one.register('api', 'host-1'), two.register('api', 'host-2')]);
  await Promise.all([one.refresh(), other.refresh()]);

  assert.deepEqual(registered.map(({ number }) => number).sort(), [1, 2]);
  assert.deepEqual(one.lookUp('api').sort(), ['host-1', 'host-2']);
  assert.deepEqual(other.lookUp('api'), []);
});

test('a registration whose outcome is unknown is undone', async t => {
  const registry = await open(t, 'staging');
  etcd.cluster.inject({ method: 'Txn', error: 'timeout', when: 'after' });

  await assert.rejects(registry.register('api', 'host-1'), { name: 'UnknownOutcomeError' });
  await registry.refresh();

  assert.deepEqual(registry.lookUp('api'), []);
});

test('a task does not start while another instance runs it', async t => {
  const [one, two] = [await open(t, 'staging'), await open(t, 'staging')];

  const hasRun = await one.runExclusively('cleanup', async () => {
    assert.equal(await two.runExclusively('cleanup', assert.fail), false);
  });

  assert.equal(hasRun, true);
});
