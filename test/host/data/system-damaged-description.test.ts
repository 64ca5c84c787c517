/** A damaged `cluster.json`, with its copy and, as in directories of earlier releases, without. */
import assert from 'node:assert/strict';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { startCluster } from 'kvorum';
import {
  type ClusterDescription,
  peekDescription,
  readDescription,
  repairDescription,
  writeDescription,
} from '../../../src/host/data/description.js';
import { COPY_FILE } from '../../../src/host/data/description-file.js';
import { startTestCluster, waitUntilSettled, withTestDefaults } from '../../support/cluster.js';
import { FAST_ELECTIONS } from '../../support/timeouts.js';
import { eventually } from '../../support/wait.js';
import { assertIntact, previousFiles, stoppedCluster } from '../cluster/damage.js';
import { ONE_THREAD } from '../threads.js';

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
      await using cluster = await startCluster(withTestDefaults({ ...ONE_THREAD, dataDir, logLevel: 'silent' }));
      await assertIntact(cluster);
      assert.equal(read(), text, what);
    }
    assert.equal(previousFiles(dataDir, 'cluster.json').length, Object.keys(DAMAGES).length - 1);
  });

  test(`an older cluster.json ${hasCopy ? 'with' : 'without'} a copy loses no membership change`, async t => {
    const options = { members: 2, strictReconfigCheck: false };
    const dataDir = await stoppedCluster(options);
    const older = readFileSync(join(dataDir, 'cluster.json'), 'utf8');
    const first = await startTestCluster(t, { ...ONE_THREAD, dataDir, ...options });
    const { name, endpoint } = await first.addMember();
    await first.moveLeader('m2');
    await waitUntilSettled(first);
    await first.member('m1').stop();
    await Promise.all([first.removeMember('m1'), first.client().put('k', 'v')]);
    await first.close();
    damageDescription(dataDir, older, hasCopy);
    // The first campaign fails, because the added member is not known yet.
    const cluster = await startTestCluster(t, { ...ONE_THREAD, dataDir, ...options, ...FAST_ELECTIONS });
    await eventually(
      () => cluster.members.length,
      length => length === 2,
    );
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
      /"formatVersion": [4-9]/.test(String(flipped)) ? undefined : description,
    );
  }
});

test('without cluster.json and its copy, other options create no cluster over the data', async t => {
  const dataDir = await stoppedCluster({ members: 1, token: 'mine' });
  damageDescription(dataDir, undefined, false);
  for (const options of [{ members: 1 }, { token: 'mine' }]) {
    await assert.rejects(startCluster({ ...ONE_THREAD, dataDir, ...options }), { code: 'KVORUM_DATA_DIR_CORRUPT' });
  }
  await assertIntact(await startTestCluster(t, { dataDir, members: 1, token: 'mine' }));
});

test("without cluster.json, a member's missing folder is not created again", async t => {
  const dataDir = await stoppedCluster();
  damageDescription(dataDir, undefined, false);
  rmSync(join(dataDir, 'm2'), { recursive: true });
  assert.notEqual((await startTestCluster(t, { ...ONE_THREAD, dataDir })).member('m2').damage, undefined);
});

// A crash between the two writes of a description leaves an outdated copy, which is not damage.
test('cluster.json wins over the copy of each description that it can replace', async () => {
  const dataDir = await stoppedCluster({ members: 1 });
  const whole = readDescription(dataDir) as ClusterDescription;
  const restored = { ...whole, restored: { revision: 2, records: 1 } };
  const own = { ...whole, standsFor: 'm1' };
  const withPeer = (membersIndex: number, peerUrl: string): ClusterDescription => ({
    ...own,
    membersIndex,
    peers: [...whole.members, { id: 'a', name: '', peerUrls: [peerUrl] }],
  });
  const changes: Record<string, readonly [ClusterDescription, ClusterDescription]> = {
    'the first start after a restore': [restored, whole],
    'one member of a restored directory starts': [restored, { ...restored, standsFor: 'm1' }],
    'a member is added': [own, withPeer(5, 'http://127.0.0.1:1')],
    'a peer URL is updated': [withPeer(5, 'http://127.0.0.1:1'), withPeer(6, 'http://127.0.0.1:2')],
  };
  for (const [change, [before, after]] of Object.entries(changes)) {
    writeDescription(dataDir, before, false);
    const copy = readFileSync(join(dataDir, COPY_FILE));
    writeDescription(dataDir, after, false);
    writeFileSync(join(dataDir, COPY_FILE), copy);
    assert.equal(repairDescription(dataDir, whole, false), undefined, change);
    assert.deepEqual(readDescription(dataDir), after, change);
  }
});
