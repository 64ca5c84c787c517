/** `useCluster` under node:test: hooks of nested suites, subtests and concurrent tests. */
import assert from 'node:assert/strict';
import { after, afterEach, before, describe, test } from 'node:test';
import { ClosedError } from 'kvorum';
import { useCluster } from '../../src/testing/index.js';
import { allKeys } from './manual-hooks.js';

const etcd = useCluster({ members: 1, setup: ({ client }) => client.put('setup', '1') });
before(() => etcd.client.put('file 1', '1'));
before((_, done) => void etcd.client.put('file 2', '1').then(() => done(), done));
afterEach(() => etcd.client.put('afterEach', '1'));
after(() => etcd.client.put('after', '1'));

const FILE_KEYS = ['file 1', 'file 2', 'setup'];

/** Returns a function that resolves once it has been called `count` times. */
function barrier(count: number): () => Promise<void> {
  const waiting: (() => void)[] = [];
  return () =>
    new Promise(resolve => {
      if (waiting.push(resolve) === count) for (const release of waiting) release();
    });
}

test('a test sees the data of setup and of the top-level hooks', async () => {
  assert.deepEqual(await allKeys(etcd), FILE_KEYS);
  await etcd.client.put('of a test', '1');
});

for (const name of ['suite a', 'suite b']) {
  describe(name, () => {
    before(() => etcd.client.put(name, '1'));
    after(() => etcd.client.put(`after ${name}`, '1'));
    for (const title of ['first', 'second']) {
      test(`the ${title} test sees the data of its suite only`, async () => {
        assert.deepEqual(await allKeys(etcd), [...FILE_KEYS, name]);
        await etcd.client.put('of a test', '1');
      });
    }
  });
}

test("a subtest shares its parent's state", async t => {
  await etcd.client.put('parent', '1');
  await t.test('subtest', async () => {
    assert.equal((await etcd.client.get('parent'))?.value, '1');
    await etcd.client.put('subtest', '1');
  });
  assert.deepEqual(await allKeys(etcd), ['afterEach', 'file 1', 'file 2', 'parent', 'setup', 'subtest']);
});

describe('concurrent tests', { concurrency: 3 }, () => {
  const allWritten = barrier(3);
  before(() => etcd.client.put('suite', '1'));
  for (const name of ['x', 'y', 'z']) {
    test(`${name} has its own cluster with the data of the hooks`, async () => {
      await etcd.client.put(name, '1');
      await allWritten();
      assert.deepEqual(await allKeys(etcd), [...FILE_KEYS, 'suite', name]);
    });
  }
});

describe('background work that outlives its test', () => {
  const nextTestRuns = barrier(2);
  let leftover: Promise<unknown>;
  test('is started', () => {
    leftover = nextTestRuns().then(() => etcd.client.put('leaked', '1'));
  });
  test('gets a closed client', async () => {
    await nextTestRuns();
    await assert.rejects(leftover, ClosedError);
    assert.deepEqual(await allKeys(etcd), FILE_KEYS);
  });
});
