/** RenewalCheck in the cases that depend on size or timing. system-third-party-leases.test.ts has the other cases. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { RenewalCheck } from '../../../src/host/cluster/renewal-check.js';
import { ThirdPartyLeases } from '../../../src/host/endpoint/third-party-leases.js';
import { type Call, NOOP_LISTENER } from '../../../src/host/grpc/call.js';
import { Method } from '../../../src/wire/methods.js';
import { decode, encode } from '../../../src/wire/schema.js';
import { createVirtualClock } from '../../client/virtual-clock.js';

/** Opens a keep-alive stream of etcd's Go client, at a member that responds at once. */
function openStream() {
  const { clock, advance } = createVirtualClock();
  const leases = new ThirdPartyLeases(clock, () => true);
  const receivedTtls: number[] = [];
  const sendMessage = (response: Uint8Array): boolean =>
    receivedTtls.push(Number(decode('etcdserverpb.LeaseKeepAliveResponse', response).TTL)) > 0;
  const call = { metadata: new Map([['client-api-version', '3.7']]), peer: {}, sendMessage };
  const stream = leases.observe(call as unknown as Call, Method.LeaseKeepAlive, 'm1', inner => ({
    ...NOOP_LISTENER,
    message(request) {
      const { ID } = decode('etcdserverpb.LeaseKeepAliveRequest', request);
      inner.sendMessage(encode('etcdserverpb.LeaseKeepAliveResponse', { ID, TTL: 3_600 }));
    },
  }));
  return {
    advance,
    receivedTtls,
    renew: (ID: bigint) => stream.message(encode('etcdserverpb.LeaseKeepAliveRequest', { ID })),
    startCheck: () => new RenewalCheck(clock, leases),
  };
}

test('RenewalCheck calls a lease undecided, not abandoned, if the record has dropped it for newer ones', async () => {
  const { advance, renew, startCheck } = openStream();
  const ids = [1n, 40_000n];
  for (let id = 1n; id <= 40_000n; id++) renew(id);
  const check = startCheck();
  assert.equal(check.poll(ids, new Set(ids)), undefined);
  await advance(3_500);
  assert.deepEqual(check.poll(ids, new Set(ids)), [1n]);
});

test('RenewalCheck sends no short TTL for a lease that was renewed after the leader had listed it', () => {
  const { receivedTtls, renew, startCheck } = openStream();
  const check = startCheck();
  renew(1n);
  assert.deepEqual(check.poll([1n], new Set([1n])), []);
  assert.deepEqual(receivedTtls, [3_600]);
});
