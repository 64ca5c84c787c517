/** A crash between the two writes of a description leaves an outdated copy, which is not damage. */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { Cluster } from '../../../src/host/cluster/cluster.js';
import {
  type ClusterDescription,
  readDescription,
  repairDescription,
  writeDescription,
} from '../../../src/host/data/description.js';
import { COPY_FILE } from '../../../src/host/data/description-file.js';
import { temporaryDirectory } from '../../support/directory.js';

test('cluster.json wins over the copy of each description that it can replace', async t => {
  const dataDir = join(temporaryDirectory(t), 'data');
  await (await Cluster.start({ dataDir, members: 1 })).close();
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
