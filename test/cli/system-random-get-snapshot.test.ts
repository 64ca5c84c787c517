/** `kvorum get --snapshot FILE` answers as the kvorum that wrote the file. */

import { test } from 'node:test';
import { startTestCluster } from '../support/cluster.js';
import { compareWithServer } from './get-snapshot-support.js';

test('get --snapshot answers random requests as the kvorum that wrote the file', async t => {
  await compareWithServer(t, (await startTestCluster(t, { members: 1 })).endpoints[0] as string);
});
