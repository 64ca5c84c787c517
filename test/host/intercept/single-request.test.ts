/** The interception of one request, between a fake call and a fake service. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { EMPTY_BYTES } from '../../../src/base/bytes.js';
import { type Call, NOOP_LISTENER, replyInParts } from '../../../src/host/grpc/call.js';
import { Interceptor } from '../../../src/host/intercept/interceptor.js';
import { realClock } from '../../../src/runtime/real-clock.js';
import { Method, methodByNumber } from '../../../src/wire/methods.js';
import { encode } from '../../../src/wire/schema.js';

test('a trace passes the parts of a large response on without joining them', () => {
  const interceptor = new Interceptor(realClock, () => {});
  const trace = interceptor.trace({});
  // A read that has begun again sends an empty first part.
  const parts = [
    EMPTY_BYTES,
    encode('etcdserverpb.RangeResponse', { header: { revision: 7 } }),
    encode('etcdserverpb.RangeResponse', { count: 1 }),
  ];
  const received: unknown[] = [];
  const call = {
    metadata: { get: () => undefined, getBytes: () => undefined },
    peer: {},
    replyInParts: (given: unknown) => received.push(given),
  } as unknown as Call;
  const origin = { member: 'm1', client: 'unix', proxy: undefined, user: undefined };
  const service = (inner: Call) => ({ ...NOOP_LISTENER, message: () => replyInParts(inner, parts) });
  interceptor.intercept(call, methodByNumber(Method.KvRange)!, origin, service).message(EMPTY_BYTES);
  assert.equal(received[0], parts);
  assert.deepEqual(
    trace.read().map(({ revision }) => revision),
    [7],
  );
  interceptor.close();
});
