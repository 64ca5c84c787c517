/** The wait of a call for its login. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { HostInbox } from '../../../src/member/calls/inbox.js';
import { OpenCalls, type ResponseLink } from '../../../src/member/pending/open-calls.js';
import { EnvelopeKind, FLAG_END, FLAG_PRINCIPAL } from '../../../src/transport/envelope.js';
import { encodeTokenPrincipal } from '../../../src/transport/principal.js';
import { Method } from '../../../src/wire/methods.js';

/** Passes a call to an inbox at 1,000 ms. Returns the inbox and the times at which it has opened the call. */
function receive(principal?: Uint8Array) {
  const openedMs: number[] = [];
  const flags = FLAG_END | (principal === undefined ? 0 : FLAG_PRINCIPAL);
  const record = [EnvelopeKind.Open, Method.KvRange, 1, principal ?? new Uint8Array(), flags];
  const inbox = new HostInbox({
    host: { drain: (handle: (...fields: unknown[]) => void) => handle(...record) },
    openCalls: new OpenCalls({} as ResponseLink),
    open: { state: { store: { appliedIndex: 10 } } },
    principals: { enabled: true },
    barrier: { mayAuthorize: true },
    unaryCalls: { open: (_method: number, _call: unknown, _payload: unknown, nowMs: number) => openedMs.push(nowMs) },
    requestTimeoutMs: 7_000,
    isLearner: () => false,
    onNonKeyRecord: () => {},
  } as unknown as ConstructorParameters<typeof HostInbox>[0]);
  inbox.drain(1_000);
  return { inbox, openedMs };
}

test('a deferred call proceeds after the timeout if its login is not applied', () => {
  const { inbox, openedMs } = receive(encodeTokenPrincipal('abc.999'));
  for (const nowMs of [7_999, 8_000]) inbox.resumeDeferred(nowMs);
  assert.deepEqual(openedMs, [8_000]);
});

test('an anonymous call waits for no login', () => {
  assert.deepEqual(receive().openedMs, [1_000]);
});
