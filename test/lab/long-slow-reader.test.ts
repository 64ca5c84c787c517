/** A reader of the trace that stops reading, over HTTP and over gRPC. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { TraceBatch } from '../../src/base/trace-json.js';
import { connect } from '../../src/client/connect.js';
import { TRACE } from '../../src/wire/methods.js';
import { decode } from '../../src/wire/schema.js';
import { eventually } from '../support/wait.js';
import { startTestLab } from './lab-fixture.js';
import { openTraceReader } from './trace-reader.js';

/** Their keys are more than the trace, a batch and the sockets can hold together. */
const REQUESTS = 300;
const KEY = 'k'.repeat(200_000);

test('requests complete while the readers of the trace read nothing, and each lost record is counted', async t => {
  const { cluster, lab } = await startTestLab(t, { members: 1 });
  const reader = await openTraceReader(t, lab);
  const remote = connect({ endpoints: cluster.endpoints });
  t.after(() => remote.close());
  const grpc = { batches: 0, received: 0, dropped: 0, failure: undefined as Error | undefined };
  const stream = remote.channel.stream(TRACE, {
    message(bytes) {
      const { records, dropped }: TraceBatch = JSON.parse(decode('kvorumpb.TraceResponse', bytes).json);
      grpc.batches += 1;
      grpc.received += records.length;
      grpc.dropped += dropped;
    },
    end: error => {
      grpc.failure = error;
    },
  });
  stream.send(new Uint8Array());
  await eventually(
    () => grpc,
    ({ batches }) => batches > 0,
  );
  stream.pause();

  const client = cluster.client();
  for (let count = 0; count < REQUESTS; count += 1) await client.get(KEY);

  const http = { received: 0, dropped: 0 };
  while (http.received + http.dropped < REQUESTS) {
    const event = await reader.next();
    assert.ok(event !== undefined);
    if (event[0] === 'dropped') http.dropped += event[1].count;
    else http.received += 1;
  }
  stream.resume();
  await eventually(
    () => grpc,
    ({ failure, received, dropped }) => failure !== undefined || received + dropped >= REQUESTS,
  );
  assert.ifError(grpc.failure);
  for (const { received, dropped } of [http, grpc]) {
    assert.ok(received > 0 && dropped > 0 && received + dropped === REQUESTS, `${received} and ${dropped}`);
  }
});
