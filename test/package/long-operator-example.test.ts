/** Runs the tests of examples/operator with the packed package. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { temporaryDirectory } from '../support/directory.js';
import { requireEtcd } from '../support/etcd.js';
import { KUBERNETES_ENVIRONMENT, NEEDS_KUBERNETES } from '../support/kubernetes.js';
import { HANG_TIMEOUT_MS } from '../support/timeouts.js';
import { installExample, npm } from './example.js';

test('the operator example passes its tests and exits, and skips them on etcd', NEEDS_KUBERNETES, async t => {
  const directory = temporaryDirectory(t);
  await installExample('operator', directory);
  const variables = { ...KUBERNETES_ENVIRONMENT, TEST_TIMEOUT_MS: String(HANG_TIMEOUT_MS) };
  const { stdout } = await npm(directory, ['test'], variables);
  assert.match(stdout, /^. pass 6$/m);
  const etcd = await requireEtcd(t);
  if (etcd === undefined) return;
  const onEtcd = await npm(directory, ['test'], { ...variables, KVORUM_ETCD: etcd.server });
  assert.match(onEtcd.stdout, /^. pass 0\n. fail 0\n. cancelled 0\n. skipped 6$/m);
});
