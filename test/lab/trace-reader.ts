/** Reads `GET /lab/trace` in a test. */
import assert from 'node:assert/strict';
import type { TestContext } from 'node:test';
import { readEvents } from '../../src/lab/event-stream.js';
import type { StreamEvent, TraceEvents } from '../../src/lab/responses.js';
import type { LabServer } from '../../src/lab/server.js';
import { withDeadline } from '../support/wait.js';

interface TraceReader {
  /** Returns the next event, or undefined at the end of the stream. */
  next(): Promise<StreamEvent<TraceEvents> | undefined>;
  /** Returns the next record. Fails on any other event. */
  request(): Promise<TraceEvents['request']>;
  close(): void;
}

/** Resolves when the trace has started. */
export async function openTraceReader(
  t: TestContext,
  lab: LabServer,
  query = '',
  headers: Readonly<Record<string, string>> = {},
): Promise<TraceReader> {
  const { origin, password } = new URL(lab.variable);
  const closed = new AbortController();
  t.after(() => closed.abort());
  const request = { headers: { authorization: `Bearer ${password}`, ...headers }, signal: closed.signal };
  const { status, body } = await fetch(`${origin}/lab/trace?${query}`, request);
  assert.ok(status === 200 && body !== null, `status ${status}`);
  const events = (async function* () {
    for await (const chunk of readEvents<TraceEvents>(body)) yield* chunk;
  })();
  const next = async () => (await withDeadline(events.next(), 'an event of the trace')).value ?? undefined;
  assert.deepEqual(await next(), ['started', {}]);
  return {
    next,
    request: async () => {
      const event = await next();
      assert.ok(event?.[0] === 'request', JSON.stringify(event));
      return event[1];
    },
    close: () => closed.abort(),
  };
}
