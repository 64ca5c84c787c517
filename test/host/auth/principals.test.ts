/**
 * Caller identification: the precedence of credentials, and caching.
 */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { JwtTokens } from '../../../src/host/auth/jwt.js';
import { PRINCIPALS_MAX, Principals } from '../../../src/host/auth/principals.js';
import type { Call } from '../../../src/host/grpc/call.js';
import { decodePrincipal, type Principal } from '../../../src/transport/principal.js';
import { temporaryDirectory } from '../../support/directory.js';
import { followGlobalTimers } from '../../support/mock-clock.js';

const directory = temporaryDirectory();
const secret = join(directory, 'secret');
writeFileSync(secret, 'secret');
const tokens = new JwtTokens({ method: 'HS256', publicKeyPath: undefined, privateKeyPath: secret, ttlMs: 60_000 });

/** Creates a call with these header fields and counts its metadata lookups. */
function callOf(fields: readonly (readonly [string, string])[], commonName?: string) {
  const looks = { count: 0 };
  const metadata: Call['metadata'] = {
    get: name => {
      looks.count += 1;
      return fields.find(([key]) => key === name)?.[1];
    },
    getAll: () => [],
    getBytes: () => undefined,
    names: () => [],
    memo: undefined,
  };
  const call = { metadata, peer: { address: '::1', port: 1, commonName } } as unknown as Call;
  return { call, looks };
}

async function principalOf(principals: Principals, ...args: Parameters<typeof callOf>): Promise<Principal | undefined> {
  const encoded = await principals.of(callOf(...args).call);
  return encoded === undefined ? undefined : decodePrincipal(encoded);
}

test('token takes precedence over authorization and the certificate, and Bearer is stripped', async () => {
  const principals = new Principals({ tokens: undefined, commonNames: true });
  const token = (text: string): Principal => ({ kind: 'token', text, revision: 0 });
  const name = (text: string): Principal => ({ kind: 'commonName', text, revision: 0 });
  assert.deepEqual(await principalOf(principals, []), undefined);
  assert.deepEqual(await principalOf(principals, [['token', 'a.1']]), token('a.1'));
  assert.deepEqual(await principalOf(principals, [['token', 'Bearer a.1']]), token('a.1'));
  assert.deepEqual(await principalOf(principals, [['token', 'bearer a.1']]), token('bearer a.1'));
  assert.deepEqual(await principalOf(principals, [['authorization', 'b.2']]), token('b.2'));
  assert.deepEqual(await principalOf(principals, [['authorization', 'Bearer b.2']]), token('b.2'));
  const both: [string, string][] = [
    ['authorization', 'b.2'],
    ['token', 'a.1'],
  ];
  assert.deepEqual(await principalOf(principals, both, 'cn'), token('a.1'));
  assert.deepEqual(
    await principalOf(principals, [['token', '']], 'cn'),
    token(''),
    'an empty token is an invalid token',
  );
  assert.deepEqual(await principalOf(principals, [], 'cn'), name('cn'));
  assert.deepEqual(await principalOf(principals, [['grpcgateway-accept', '*/*']], 'cn'), undefined);
  const asksOnly = new Principals({ tokens: undefined, commonNames: false });
  assert.deepEqual(await principalOf(asksOnly, [], 'cn'), undefined, 'without --client-cert-auth');
  assert.deepEqual(
    await principalOf(principals, [['token', 'cn']]),
    token('cn'),
    'a token is not taken for a certificate',
  );
});

test('principals are cached by request head and by token', () => {
  const principals = new Principals({ tokens: undefined, commonNames: true });
  const { call, looks } = callOf([['token', 'a.1']]);
  const first = principals.of(call);
  const once = looks.count;
  assert.equal(principals.of(call), first);
  assert.equal(principals.of(call), first);
  assert.equal(looks.count, once, 'a cached head needs no lookup');
  assert.equal(principals.of(callOf([['authorization', 'a.1']]).call), first, 'the same token in another head');
  const anonymous = callOf([]);
  assert.equal(principals.of(anonymous.call), undefined);
  const looked = anonymous.looks.count;
  principals.of(anonymous.call);
  assert.equal(anonymous.looks.count, looked);
});

test('the principal cache evicts the least recently used entry', () => {
  const principals = new Principals({ tokens: undefined, commonNames: true });
  const kept = principals.of(callOf([['token', 'kept']]).call);
  const first = principals.of(callOf([['token', 'first']]).call);
  for (let i = 0; i < PRINCIPALS_MAX - 1; i++) {
    principals.of(callOf([['token', `t${i}`]]).call);
    assert.equal(principals.of(callOf([['token', 'kept']]).call), kept);
  }
  assert.notEqual(principals.of(callOf([['token', 'first']]).call), first);
});

test('a JWT is verified once and cached until it expires', async t => {
  followGlobalTimers(t);
  t.mock.timers.enable({ apis: ['Date'], now: Date.now() });
  const verify = t.mock.method(tokens, 'verify');
  const principals = new Principals({ tokens, commonNames: true });
  const token = await tokens.sign('alice', 7);
  const claims: Principal = { kind: 'claims', text: 'alice', revision: 7 };
  const { call } = callOf([['token', token]]);
  const encoded = await principals.of(call);
  assert.deepEqual(decodePrincipal(encoded as Uint8Array), claims);
  assert.equal(principals.of(call), encoded, 'cached, so returned synchronously');
  assert.equal(principals.of(callOf([['authorization', `Bearer ${token}`]]).call), encoded);
  assert.equal(verify.mock.callCount(), 1);
  t.mock.timers.tick(61_000);
  assert.deepEqual(decodePrincipal((await principals.of(call)) as Uint8Array), {
    kind: 'token',
    text: token,
    revision: 0,
  });
  assert.equal(verify.mock.callCount(), 2);
});

test('an invalid token is passed to the member and not remembered', async t => {
  const verify = t.mock.method(tokens, 'verify');
  const principals = new Principals({ tokens, commonNames: true });
  const { call } = callOf([['token', 'abc.7']]);
  for (let i = 1; i <= 2; i++) {
    const principal = decodePrincipal((await principals.of(call)) as Uint8Array);
    assert.deepEqual(principal, { kind: 'token', text: 'abc.7', revision: 0 });
    assert.equal(verify.mock.callCount(), i);
  }
});
