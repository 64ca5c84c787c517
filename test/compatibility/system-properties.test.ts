import assert from 'node:assert/strict';
import { test } from 'node:test';
import { packageRoot } from '../support/package-root.js';
import { listProperties } from './lost-properties.js';

test('a spread of a cluster copies every property that it copied in an earlier release', async () => {
  const properties = (await listProperties(packageRoot)).filter(line => line.startsWith('cluster.'));
  assert.deepEqual(properties.sort(), ['cluster.dataDir', 'cluster.logger', 'cluster.members', 'cluster.tls']);
});
