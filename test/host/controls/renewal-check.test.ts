/** RenewalCheck in the cases that depend on size or timing. system-third-party-leases.test.ts has the other cases. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { RenewalCheck } from '../../../src/host/cluster/renewal-check.js';
import { type Call, NOOP_LISTENER } from '../../../src/host/grpc/call.js';
import { Interceptor } from '../../../src/host/intercept/interceptor.js';
import { methodByPath } from '../../../src/wire/methods.js';
import { decode, encode } from '../../../src/wire/schema.js';
import { createVirtualClock } from '../../client/virtual-clock.js';

const GO = { 'client-api-version': '3.7', hasleader: 'true' };
const KEEP_ALIVE = methodByPath('/etcdserverpb.Lease/LeaseKeepAlive')!;
const ORIGIN = { member: 'm1', client: undefined, proxy: undefined, user: undefined };

/** Opens a keep-alive stream at a member that responds to a renewal when `respond` is called. */
function openStream(headers: object) {
  const { clock, advance } = createVirtualClock();
  const interceptor = new Interceptor(clock, () => {});
  const receivedTtls: number[] = [];
  const sendMessage = (response: Uint8Array): boolean =>
    receivedTtls.push(Number(decode('etcdserverpb.LeaseKeepAliveResponse', response).TTL)) > 0;
  const call = { metadata: new Map(Object.entries(headers)), peer: {}, sendMessage } as unknown as Call;
  let member: Call | undefined;
  const stream = interceptor.intercept(call, KEEP_ALIVE, ORIGIN, inner => {
    member = inner;
    return NOOP_LISTENER;
  });
  const request = (ID: bigint) => stream.message(encode('etcdserverpb.LeaseKeepAliveRequest', { ID }));
  const respond = (ID: bigint) =>
    member?.sendMessage(encode('etcdserverpb.LeaseKeepAliveResponse', { ID, TTL: 3_600 }));
  /** Runs a check, and `during` at its start. Resolves with the undecided and the renewed leases. */
  const check = async (due: bigint[], during?: () => unknown) => {
    const renewals = new RenewalCheck(clock, interceptor.renewals, () => ['m1']);
    const undecided = renewals.waitForVerdicts(due, () => {});
    await during?.();
    await advance(10_000);
    return { undecided: await undecided, renewed: renewals.listSurvivors().renewed };
  };
  const renew = (id: bigint): void => {
    request(id);
    respond(id);
  };
  const grant = (ID: bigint): void => {
    const response = encode('etcdserverpb.LeaseGrantResponse', { ID, TTL: 3_600 });
    interceptor.renewals.leases.noteResponse('grant', response, ORIGIN, call.peer);
  };
  return { stream, grant, advance, receivedTtls, request, respond, renew, check };
}

test('RenewalCheck calls a lease undecided, not abandoned, if the table has dropped it for newer ones', async () => {
  const { renew, check } = openStream(GO);
  for (let id = 1n; id <= 70_000n; id++) renew(id);
  assert.deepEqual(await check([1n, 70_000n]), { undecided: [1n], renewed: [] });
});

test('a probe ends with the real TTL, also if the response to the renewal is late', async () => {
  const { receivedTtls, request, renew, check } = openStream(GO);
  renew(1n);
  assert.deepEqual(await check([1n], () => request(1n)), { undecided: [], renewed: [1n] });
  assert.deepEqual(receivedTtls, [3_600, 2, 2, 3_597]);
});

test('a probe starts over after the response to a renewal from before the check', async () => {
  const { advance, receivedTtls, request, respond, check } = openStream(GO);
  request(1n);
  const respondLate = async () => {
    await advance(2_000);
    respond(1n);
  };
  assert.deepEqual(await check([1n], respondLate), { undecided: [], renewed: [] });
  assert.deepEqual(receivedTtls, [2, 2, 3_600, 2, 2, 3_597]);
});

for (const [waitMs, undecided] of [
  [0, [1n]],
  [300, [1n]],
  [700, []],
] as const) {
  const verdict = undecided.length > 0 ? 'undecided' : 'abandoned';
  test(`a lease is ${verdict} if its client ends the stream ${waitMs} ms after a slow first response`, async () => {
    const { stream, advance, request, respond, check } = openStream({});
    request(1n);
    await advance(2_000);
    respond(1n);
    await advance(waitMs);
    stream.halfClose();
    assert.deepEqual(await check([1n]), { undecided, renewed: [] });
  });
}

for (const [userAgent, waitMs, undecided] of [
  ['grpc-node-js/1.14.0', 0, []],
  ['grpc-node-js/1.14.0', 1_000, [1n]],
  ['grpc-python/1.70.0', 0, [1n]],
] as const) {
  const kind = undecided.length > 0 ? 'a single renewal' : 'a release';
  test(`a brief stream of ${userAgent} that renews ${waitMs} ms after the grant is ${kind}`, async () => {
    const { stream, grant, advance, request, respond, check } = openStream({ 'user-agent': userAgent });
    // A stream that waits for its first response does not become long-lived.
    request(2n);
    grant(1n);
    await advance(waitMs);
    request(1n);
    respond(1n);
    stream.halfClose();
    assert.deepEqual(await check([1n]), { undecided, renewed: [] });
  });
}
