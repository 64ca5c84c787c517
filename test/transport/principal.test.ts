/** Principal encoding: the member decodes what the host encoded, and the request after it is unchanged. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  decodeAuthenticated,
  decodePasswordInfo,
  encodeAuthenticate,
  encodePasswordInfo,
  splitRevision,
  withRevision,
} from '../../src/transport/authentication.js';
import {
  decodePrincipal,
  encodeClaimsPrincipal,
  encodeCommonNamePrincipal,
  encodeTokenPrincipal,
  principalBytes,
} from '../../src/transport/principal.js';
import { decode, encode } from '../../src/wire/schema.js';

test('a principal and the request after it round-trip', () => {
  const request = Buffer.from('the request');
  const longest = 't'.repeat(70_000);
  for (const [head, principal] of [
    [encodeTokenPrincipal('abcdefghijklmnop.17'), { kind: 'token', text: 'abcdefghijklmnop.17', revision: 0 }],
    [encodeTokenPrincipal(''), { kind: 'token', text: '', revision: 0 }],
    [encodeTokenPrincipal(longest), { kind: 'token', text: longest.slice(0, 65_534), revision: 0 }],
    [encodeClaimsPrincipal('björn', 2 ** 52 + 1), { kind: 'claims', text: 'björn', revision: 2 ** 52 + 1 }],
    [encodeCommonNamePrincipal('client-7'), { kind: 'commonName', text: 'client-7', revision: 0 }],
  ] as const) {
    const shared = new Uint8Array(new SharedArrayBuffer(head.length + request.length + 3)).subarray(3);
    shared.set(head);
    shared.set(request, head.length);
    assert.deepEqual(decodePrincipal(shared), principal);
    assert.equal(Buffer.from(shared.subarray(principalBytes(shared))).toString(), 'the request');
  }
});

test('login messages round-trip', () => {
  const info = { enabled: true, hash: '$2a$10$abc', noPassword: false, revision: 12 };
  assert.deepEqual(decodePasswordInfo(encodePasswordInfo(info)), info);
  const { revision, message } = splitRevision(encodeAuthenticate(9, 'alice', 'sixteenlettersss'));
  assert.equal(revision, 9);
  const request = { name: 'alice', password: '', simple_token: 'sixteenlettersss' };
  assert.deepEqual(decode('etcdserverpb.InternalAuthenticateRequest', message), request);
  const reply = withRevision(10, encode('etcdserverpb.AuthenticateResponse', { token: 'sixteenlettersss.44' }));
  assert.equal(decodeAuthenticated(reply).revision, 10);
  assert.equal(decodeAuthenticated(reply).response.token, 'sixteenlettersss.44');
});
