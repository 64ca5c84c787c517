/** `kvorum snapshot save` and `member recover` on stopped clusters. long-snapshot-stopped.test.ts has more cases. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { appendRequests, previousFiles, putRequest, stoppedCluster, UNKNOWN_REQUEST } from '../host/cluster/damage.js';
import { member } from './member-support.js';
import { saveStopped } from './snapshot-stopped-support.js';

test('snapshot save applies the most recent log, not the longest, beyond its commit index', async t => {
  const dataDir = await stoppedCluster();
  await appendRequests(dataDir, ['m1'], [putRequest('k', 'stale'), putRequest('k', 'stale')]);
  await appendRequests(dataDir, ['m2', 'm3'], [putRequest('k', 'new')], { termsLater: 1 });
  const { code, text, read } = await saveStopped(t, dataDir);
  assert.deepEqual([code, text, await read('k')], [undefined, '', 'new']);
});

test('with an entry that cannot be applied, member recover fails and snapshot save keeps what precedes it', async t => {
  const dataDir = await stoppedCluster();
  await appendRequests(dataDir, ['m1', 'm2'], [putRequest('k', 'before'), UNKNOWN_REQUEST, putRequest('k', 'after')]);
  const message = /cannot be applied.*kvorum snapshot save/;
  for (const kept of [[], ['m1']]) {
    await assert.rejects(member('recover', ...kept, '--data-dir', dataDir), {
      code: 'KVORUM_DATA_DIR_CORRUPT',
      message,
    });
  }
  await assert.rejects(member('replace', 'm3', '--data-dir', dataDir), { code: 'KVORUM_NO_LEADER', message });
  assert.deepEqual(
    ['m1', 'm2', 'm3'].flatMap(name => previousFiles(dataDir, name)),
    [],
  );
  const { code, text, read } = await saveStopped(t, dataDir);
  assert.deepEqual([code, await read('k')], ['KVORUM_SNAPSHOT_INCOMPLETE', 'before']);
  assert.match(text, /log entry \d+ cannot be applied.*revision 3/);
});
