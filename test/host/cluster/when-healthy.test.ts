import assert from 'node:assert/strict';
import { test } from 'node:test';
import { EtcdError } from '../../../src/client/client.js';
import { retryUntilHealthy } from '../../../src/host/cluster/when-healthy.js';
import { GrpcCode } from '../../../src/wire/errors.js';

const unhealthy = new EtcdError(GrpcCode.Unavailable, 'etcdserver: unhealthy cluster');
const timeout = new EtcdError(GrpcCode.DeadlineExceeded, 'context deadline exceeded');

/** A change that fails with each of `errors` in turn, and is then accepted. */
function attempts(errors: Error[], deadlineMs = Number.POSITIVE_INFINITY): Promise<string> {
  return retryUntilHealthy(deadlineMs, new AbortController().signal, async () => {
    if (errors.length > 0) throw errors.shift();
    return 'accepted';
  });
}

test('retryUntilHealthy retries only transient errors, until the deadline', async () => {
  assert.equal(await attempts([unhealthy, unhealthy]), 'accepted');
  await assert.rejects(attempts([unhealthy], 0), unhealthy);
  await assert.rejects(attempts([timeout]), timeout);
});

test('a timeout of the last attempt includes the reason why earlier ones were rejected', async () => {
  await assert.rejects(attempts([unhealthy, timeout]), {
    code: GrpcCode.DeadlineExceeded,
    message: 'context deadline exceeded; until then: etcdserver: unhealthy cluster',
  });
});
