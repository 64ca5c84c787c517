/** A damaged `cluster.json`, with its copy and, as in directories of earlier releases, without. */
import assert from 'node:assert/strict';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { startCluster } from 'kvorum';
import { peekDescription } from '../../../src/host/data/description.js';
import { startTestCluster } from '../../support/cluster.js';
import { eventually } from '../../support/wait.js';
import { assertIntact, previousFiles, stoppedCluster } from '../cluster/damage.js';

/** Each returns the damaged text; undefined removes the file. */
const DAMAGES: Readonly<Record<string, (text: string) => string | undefined>> = {
  missing: () => undefined,
  empty: () => '',
  truncated: text => text.slice(0, 200),
  null: () => 'null',
  'wrong shape': () => '{"members": [1]}',
  'changed name': text => text.replace('"m2"', '"l2"'),
  'changed token': text => text.replace('etcd-cluster', 'etcd-clustes'),
  'changed cluster id': text => text.replace(/"clusterId": "./, '"clusterId": "'),
};

function damageDescription(dataDir: string, text: string | undefined, hasCopy: boolean): void {
  if (text === undefined) rmSync(join(dataDir, 'cluster.json'));
  else writeFileSync(join(dataDir, 'cluster.json'), text);
  if (!hasCopy) rmSync(join(dataDir, 'cluster.json.copy'));
}

for (const hasCopy of [true, false]) {
  test(`a start repairs a damaged cluster.json ${hasCopy ? 'from its copy' : 'from the options'}`, async () => {
    const dataDir = await stoppedCluster();
    const read = () => readFileSync(join(dataDir, 'cluster.json'), 'utf8');
    const text = read();
    for (const [what, apply] of Object.entries(DAMAGES)) {
      damageDescription(dataDir, apply(text), hasCopy);
      await using cluster = await startCluster({ dataDir, logLevel: 'silent' });
      await assertIntact(cluster);
      assert.equal(read(), text, what);
    }
    assert.equal(previousFiles(dataDir, 'cluster.json').length, Object.keys(DAMAGES).length - 1);
  });

  test(`an older cluster.json ${hasCopy ? 'with' : 'without'} a copy loses no membership change`, async t => {
    const options = { members: 2, strictReconfigCheck: false };
    const dataDir = await stoppedCluster(options);
    const older = readFileSync(join(dataDir, 'cluster.json'), 'utf8');
    const first = await startTestCluster(t, { dataDir, ...options });
    const { name, endpoint } = await first.addMember();
    await first.member('m1').stop();
    await Promise.all([first.removeMember('m1'), first.client().put('k', 'v')]);
    await first.close();
    damageDescription(dataDir, older, hasCopy);
    const cluster = await startTestCluster(t, { dataDir, ...options });
    await eventually(() => cluster.members.length === 2);
    assert.deepEqual(
      cluster.members.map(member => member.name),
      ['m2', name],
    );
    assert.equal(cluster.member(name).endpoint, endpoint);
    await assertIntact(cluster);
  });
}

test('a start rewrites a damaged copy', async t => {
  const dataDir = await stoppedCluster({ members: 1 });
  const path = join(dataDir, 'cluster.json.copy');
  const text = readFileSync(path, 'utf8');
  writeFileSync(path, text.replace('"m1"', '"l1"'));
  await assertIntact(await startTestCluster(t, { dataDir, members: 1 }));
  assert.equal(readFileSync(path, 'utf8'), text);
});

test('no flipped bit in cluster.json changes the description, except to a newer format', async () => {
  const dataDir = await stoppedCluster({ members: 1 });
  const [description, bytes] = [peekDescription(dataDir), readFileSync(join(dataDir, 'cluster.json'))];
  for (let at = 0; at < bytes.length; at++) {
    const flipped = Buffer.from(bytes);
    flipped[at] = (bytes[at] as number) ^ (1 << (at % 8));
    writeFileSync(join(dataDir, 'cluster.json'), flipped);
    assert.deepEqual(
      peekDescription(dataDir),
      /"formatVersion": [2-9]/.test(String(flipped)) ? undefined : description,
    );
  }
});

test('without cluster.json and its copy, other options create no cluster over the data', async t => {
  const dataDir = await stoppedCluster({ members: 1, token: 'mine' });
  damageDescription(dataDir, undefined, false);
  for (const options of [{ members: 1 }, { token: 'mine' }]) {
    await assert.rejects(startCluster({ dataDir, ...options }), { code: 'KVORUM_DATA_DIR_CORRUPT' });
  }
  await assertIntact(await startTestCluster(t, { dataDir, members: 1, token: 'mine' }));
});

test("without cluster.json, a member's missing folder is not created again", async t => {
  const dataDir = await stoppedCluster();
  damageDescription(dataDir, undefined, false);
  rmSync(join(dataDir, 'm2'), { recursive: true });
  assert.notEqual((await startTestCluster(t, { dataDir })).member('m2').damage, undefined);
});
