/** The record of third-party renewals beyond its limit. system-third-party-leases.test.ts has the other cases. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { RenewalCheck } from '../../../src/host/cluster/renewal-check.js';
import { ThirdPartyLeases } from '../../../src/host/endpoint/third-party-leases.js';
import { type Call, NOOP_LISTENER } from '../../../src/host/grpc/call.js';
import { Method } from '../../../src/wire/methods.js';
import { decode, encode } from '../../../src/wire/schema.js';
import { createVirtualClock } from '../../client/virtual-clock.js';

test('RenewalCheck calls a lease undecided, not abandoned, if the record has dropped it for newer ones', async () => {
  const { clock, advance } = createVirtualClock();
  const leases = new ThirdPartyLeases(clock, () => true);
  const call = { metadata: new Map([['client-api-version', '3.7']]), peer: {}, sendMessage: () => true };
  const stream = leases.observe(call as unknown as Call, Method.LeaseKeepAlive, 'm1', inner => ({
    ...NOOP_LISTENER,
    message(request) {
      const { ID } = decode('etcdserverpb.LeaseKeepAliveRequest', request);
      inner.sendMessage(encode('etcdserverpb.LeaseKeepAliveResponse', { ID, TTL: 3_600 }));
    },
  }));
  const ids = [1n, 40_000n];
  for (let ID = 1n; ID <= 40_000n; ID++) stream.message(encode('etcdserverpb.LeaseKeepAliveRequest', { ID }));
  const check = new RenewalCheck(clock, leases);
  assert.equal(check.poll(ids, new Set(ids)), undefined);
  await advance(3_500);
  assert.deepEqual(check.poll(ids, new Set(ids)), [1n]);
});
