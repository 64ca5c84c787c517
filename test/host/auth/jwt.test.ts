/**
 * JWTs: every signature method, and every kind of invalid token.
 */
import assert from 'node:assert/strict';
import { createHmac, generateKeyPairSync, type KeyObject } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { JwtTokens } from '../../../src/host/auth/jwt.js';
import { parseTokenOptions, SIGN_METHODS } from '../../../src/host/auth/token-options.js';
import { temporaryDirectory } from '../../support/directory.js';

const directory = temporaryDirectory();

interface KeyFiles {
  readonly privateKey: string;
  readonly publicKey: string;
}

/** Two key pairs of each type. The second serves as the wrong key. */
const pairs = new Map<string, KeyFiles[]>();
for (const { keyType, ...rest } of Object.values(SIGN_METHODS)) {
  const kind = 'curve' in rest ? rest.curve : keyType;
  if (!pairs.has(kind))
    pairs.set(
      kind,
      [1, 2].map(number => keyFiles(kind, number)),
    );
}

function keyFiles(kind: string, number: number): KeyFiles {
  const base = join(directory, `${kind}-${number}`);
  if (kind === 'secret') {
    writeFileSync(base, `secret ${number}`);
    return { privateKey: base, publicKey: base };
  }
  const pair = pairOf(kind);
  writeFileSync(`${base}.key`, pair.privateKey.export({ type: 'pkcs8', format: 'pem' }));
  writeFileSync(`${base}.pub`, pair.publicKey.export({ type: 'spki', format: 'pem' }));
  return { privateKey: `${base}.key`, publicKey: `${base}.pub` };
}

function pairOf(kind: string): { publicKey: KeyObject; privateKey: KeyObject } {
  if (kind === 'rsa') return generateKeyPairSync('rsa', { modulusLength: 2048 });
  if (kind === 'ed25519') return generateKeyPairSync('ed25519');
  return generateKeyPairSync('ec', { namedCurve: kind });
}

function filesOf(method: keyof typeof SIGN_METHODS, number: 0 | 1 = 0): KeyFiles {
  const wanted = SIGN_METHODS[method];
  return pairs.get('curve' in wanted ? wanted.curve : wanted.keyType)?.[number] as KeyFiles;
}

/** Creates JwtTokens from an --auth-token value. */
function tokensOf(spec: string): JwtTokens {
  const options = parseTokenOptions(spec);
  assert.ok(options !== undefined);
  return new JwtTokens(options);
}

for (const method of Object.keys(SIGN_METHODS) as (keyof typeof SIGN_METHODS)[]) {
  test(`${method}: a token verifies with the private or public key, but not with another key`, async () => {
    const { privateKey, publicKey } = filesOf(method);
    const signer = tokensOf(`jwt,sign-method=${method},priv-key=${privateKey},ttl=10m`);
    const beforeMs = Date.now();
    const token = await signer.sign('alice', 7);
    const signedMs = Date.now();
    const read = await signer.verify(token);
    assert.deepEqual([read?.userName, read?.revision], ['alice', 7]);
    const untilMs = read?.validUntilMs ?? 0;
    assert.ok(untilMs > beforeMs + 598_000 && untilMs <= signedMs + 601_000, `${untilMs - beforeMs} ms`);
    assert.deepEqual(JSON.parse(Buffer.from(token.split('.')[0] as string, 'base64url').toString()), {
      alg: method,
      typ: 'JWT',
    });
    const other = tokensOf(`jwt,sign-method=${method},priv-key=${filesOf(method, 1).privateKey}`);
    assert.equal(await other.verify(token), undefined, "another's key");
    if (SIGN_METHODS[method].keyType === 'secret') return;
    const reader = tokensOf(`jwt,sign-method=${method},pub-key=${publicKey}`);
    assert.equal(reader.canSign, false);
    assert.equal((await reader.verify(token))?.userName, 'alice');
  });
}

test('verify rejects expired, tampered, unsigned and wrong-method tokens and invalid claims', async () => {
  const secret = filesOf('HS256').privateKey;
  const tokens = tokensOf(`jwt,sign-method=HS256,priv-key=${secret}`);
  const good = await tokens.sign('root', 3);
  const [head, body, signature] = good.split('.') as [string, string, string];
  const inAnHour = Math.floor(Date.now() / 1000) + 3_600;
  const claims = { username: 'root', revision: 3, exp: inAnHour };
  assert.equal((await tokens.verify(signed({ alg: 'HS256' }, claims)))?.userName, 'root');
  assert.equal(
    (await tokens.verify(signed({ alg: 'HS256' }, { username: 'root', revision: 3 })))?.validUntilMs,
    Infinity,
  );
  const invalid: Record<string, string> = {
    empty: '',
    'a simple token': 'abcdefghijklmnop.42',
    expired: signed({ alg: 'HS256' }, { ...claims, exp: inAnHour - 7_200 }),
    'not yet valid': signed({ alg: 'HS256' }, { ...claims, nbf: inAnHour }),
    'other claims': `${head}.${Buffer.from(JSON.stringify({ ...claims, username: 'eve' })).toString('base64url')}.${signature}`,
    'no signature': `${head}.${body}.`,
    unsigned: `${encoded({ alg: 'none' })}.${body}.`,
    'another method, same secret': signed({ alg: 'HS512' }, claims, 'sha512'),
    'no user': signed({ alg: 'HS256' }, { revision: 3, exp: inAnHour }),
    'a non-string user': signed({ alg: 'HS256' }, { ...claims, username: 7 }),
    'no revision': signed({ alg: 'HS256' }, { username: 'root', exp: inAnHour }),
    'a revision that is text': signed({ alg: 'HS256' }, { ...claims, revision: '3' }),
    'a revision below zero': signed({ alg: 'HS256' }, { ...claims, revision: -1 }),
    'an unsafe revision': signed({ alg: 'HS256' }, { ...claims, revision: 1e300 }),
  };
  for (const [what, token] of Object.entries(invalid)) assert.equal(await tokens.verify(token), undefined, what);

  function encoded(value: unknown): string {
    return Buffer.from(JSON.stringify(value)).toString('base64url');
  }
  function signed(header: object, payload: object, hash = 'sha256'): string {
    const text = `${encoded(header)}.${encoded(payload)}`;
    return `${text}.${createHmac(hash, 'secret 1').update(text).digest('base64url')}`;
  }
});

test('verify rejects an HMAC token that uses the public key as its secret', async () => {
  const { publicKey, privateKey } = filesOf('RS256');
  const tokens = tokensOf(`jwt,sign-method=RS256,priv-key=${privateKey},pub-key=${publicKey}`);
  const forger = tokensOf(`jwt,sign-method=HS256,priv-key=${publicKey}`);
  assert.equal(await tokens.verify(await forger.sign('root', 1)), undefined);
});

test('JwtTokens reports missing and unsuitable keys', () => {
  const rsa = filesOf('RS256');
  const small = generateKeyPairSync('rsa', { modulusLength: 1024 });
  const smallPath = join(directory, 'small.key');
  writeFileSync(smallPath, small.privateKey.export({ type: 'pkcs1', format: 'pem' }));
  writeFileSync(join(directory, 'empty'), '');
  writeFileSync(join(directory, 'garbage'), 'not a key');
  const errors: Record<string, RegExp> = {
    'jwt,sign-method=RS256': /^StartError: authToken: missing key data: RS256 needs priv-key or pub-key$/,
    'jwt,sign-method=HS256': /missing key data: HS256 needs priv-key$/,
    [`jwt,sign-method=HS256,pub-key=${rsa.publicKey}`]: /missing key data/,
    [`jwt,sign-method=HS256,priv-key=${join(directory, 'empty')}`]: /missing key data: .*empty is empty/,
    [`jwt,sign-method=RS256,priv-key=${join(directory, 'absent')}`]:
      /invalid auth options: cannot read .*absent: ENOENT/,
    [`jwt,sign-method=RS256,priv-key=${join(directory, 'garbage')}`]:
      /garbage contains no rsa key in PEM format, which RS256 requires/,
    [`jwt,sign-method=RS256,priv-key=${rsa.publicKey}`]: /contains no rsa key/,
    [`jwt,sign-method=RS256,priv-key=${filesOf('ES256').privateKey}`]:
      /contains no rsa key in PEM format, which RS256 requires/,
    [`jwt,sign-method=ES256,priv-key=${rsa.privateKey}`]: /contains no ec key on the curve prime256v1/,
    [`jwt,sign-method=ES384,priv-key=${filesOf('ES256').privateKey}`]: /contains no ec key on the curve secp384r1/,
    [`jwt,sign-method=EdDSA,pub-key=${rsa.publicKey}`]: /contains no ed25519 key/,
    [`jwt,sign-method=RS256,priv-key=${smallPath}`]: /has 1024 bits; use one of at least 2048/,
    [`jwt,sign-method=PS256,priv-key=${rsa.privateKey},pub-key=${filesOf('RS256', 1).publicKey}`]:
      /public and private keys don't match/,
  };
  for (const [spec, text] of Object.entries(errors)) assert.throws(() => tokensOf(spec), text, spec);
});

test('parseTokenOptions parses valid values and rejects invalid ones', () => {
  assert.equal(parseTokenOptions('simple'), undefined);
  assert.deepEqual(parseTokenOptions('jwt,sign-method=ES512,pub-key=a,priv-key=b,ttl=1h30m'), {
    method: 'ES512',
    publicKeyPath: 'a',
    privateKeyPath: 'b',
    ttlMs: 5_400_000,
  });
  assert.equal(parseTokenOptions('jwt,sign-method=HS256')?.ttlMs, 300_000);
  const errors: Record<string, RegExp> = {
    '': /^StartError: authToken: invalid auth options: token type must be simple or jwt, got ""$/,
    bearer: /must be simple or jwt, got "bearer"/,
    jwt: /invalid auth signature method: sign-method is missing; use one of RS256, /,
    'jwt,sign-method=none': /invalid auth signature method: unknown sign-method none/,
    'jwt,sign-method=toString': /invalid auth signature method/,
    'jwt,sign-method': /invalid auth options: sign-method is not name=value/,
    'jwt,sign-method=RS256=': /is not name=value/,
    'jwt,ttl=1m,ttl=2m': /invalid auth options: duplicate option ttl/,
    'jwt,sign-method=RS256,ttl=soon': /ttl must be a duration of at least 1s, such as 10m, got soon/,
    'jwt,sign-method=RS256,ttl=0': /ttl must be a duration/,
    'jwt,sign-method=RS256,key=a': /unknown JWT option key; valid options are sign-method, pub-key, priv-key, ttl/,
  };
  for (const [spec, text] of Object.entries(errors)) assert.throws(() => parseTokenOptions(spec), text, spec);
});
