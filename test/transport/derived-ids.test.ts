import assert from 'node:assert/strict';
import { test } from 'node:test';
import { addedMemberId, bootstrapIds, clusterIdOf, initialMemberId } from '../../src/transport/derived-ids.js';
import { idToHex } from '../../src/wire/ids.js';

test("member and cluster ids match etcd's", () => {
  assert.equal(idToHex(initialMemberId(['http://localhost:2380'], 'etcd-cluster')), '8e9e05c52164694d');
  assert.equal(idToHex(clusterIdOf([0x8e9e05c52164694dn])), 'cdf818194e3a8c32');
  const ids = bootstrapIds([['http://h1:2380'], ['http://h2:2380'], ['http://h3:2380']], 'tkn');
  assert.deepEqual(ids.memberIds.map(idToHex), ['cba989ddb574d14c', '2594e4c5637b898d', '3193c1ef88edd35f']);
  assert.equal(idToHex(ids.clusterId), 'ad9f1a6e337e0749');
  assert.equal(idToHex(initialMemberId(['http://b:2380', 'http://a:2380'], 'tkn')), '9627641b585a835f');
  assert.equal(idToHex(addedMemberId(['http://h4:2380'], 1_700_000_000)), 'a42ea0f21d729bee');
  const single = bootstrapIds([['http://127.0.0.1:45380']], 'etcd-cluster');
  assert.deepEqual([...single.memberIds, single.clusterId].map(idToHex), ['ef12a2ed4f459e98', '2201b72faabfdd79']);
});

test('bootstrapIds rejects members with the same peer URLs', () => {
  assert.throws(() => bootstrapIds([['http://a:1'], ['http://a:1']], 't'), /same peer URLs/);
});
