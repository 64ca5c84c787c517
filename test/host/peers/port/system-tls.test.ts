/** Every restriction of peer TLS admits the member that meets it, and keeps out one that does not. */
import assert from 'node:assert/strict';
import { copyFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import type { PeerTlsOptions } from '../../../../src/host/config/peer-tls-options.js';
import { issue, issueRevocationList } from '../../../../src/tasks/certificates.js';
import { certificates } from '../../../support/certificates.js';
import { connected, introduce, openPort } from './harness.js';

const url = 'https://127.0.0.1:0';
const { directory, ca, otherCa, of } = await certificates();

async function issuePeer(commonName: string, hosts: readonly string[], authority = ca) {
  const request = {
    commonName,
    hosts,
    usages: ['serverAuth', 'clientAuth'],
    untilMs: Date.now() + 86_400_000,
  } as const;
  const { cert, key } = await issue(authority, request);
  const [certFile, keyFile] = [join(directory, `${commonName}.pem`), join(directory, `${commonName}-key.pem`)];
  writeFileSync(certFile, cert);
  writeFileSync(keyFile, key);
  return { cert, certFile, keyFile };
}

const good = await issuePeer('good', ['127.0.0.1', 'good.test']);
const plain = await issuePeer('plain', ['127.0.0.1']);
const named = await issuePeer('named', ['localhost']);
const remote = await issuePeer('remote', ['192.0.2.1']);
const mixed = await issuePeer('mixed', ['192.0.2.1', '::2']);
const wildcard = await issuePeer('wildcard', ['*.a.test', '*.b.test']);
const foreign = await issuePeer('foreign', ['127.0.0.1'], otherCa);
const crlFile = join(directory, 'revoked-peers.der');
writeFileSync(crlFile, await issueRevocationList(ca, [plain.cert]));

const base: PeerTlsOptions = { certFile: good.certFile, keyFile: good.keyFile, trustedCaFile: ca.certFile };
const calling = (pair: { certFile: string; keyFile: string }) => ({
  clientCertFile: pair.certFile,
  clientKeyFile: pair.keyFile,
});
const [AES128, AES256] = ['TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256', 'TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384'];

/** The title, the options of the restricting member, those of the intruder, and the reason in the former's log. */
const RESTRICTIONS: readonly (readonly [string, PeerTlsOptions, PeerTlsOptions, string])[] = [
  ['the trusted CA', {}, calling(foreign), 'unknown authority'],
  ["the certificate's usage", {}, calling(of.serverOnly), 'incompatible key usage'],
  ['the allowed common names', { allowedCommonNames: ['x', 'good'] }, calling(plain), 'authentication failed'],
  ['the allowed host names', { allowedHostnames: ['good.test'] }, calling(plain), 'authentication failed'],
  ['the revocation list', { crlFile }, calling(plain), 'revoked'],
  ["the check of the caller's address", {}, calling(remote), 'does not match any'],
  ['the minimum version', { tlsMinVersion: 'TLS1.3' }, { tlsMaxVersion: 'TLS1.2' }, 'unsupported versions'],
  [
    'the cipher suites',
    { tlsMaxVersion: 'TLS1.2', cipherSuites: [AES128] },
    { cipherSuites: [AES256] },
    'no shared cipher',
  ],
  ["the dialed member's CA", {}, { ...foreign, ...calling(good) }, 'unable to get local issuer'],
  ["the dialed member's host name", {}, { ...remote, ...calling(good) }, 'not valid for 127.0.0.1'],
  ["the dialed member's common name", { allowedCommonNames: ['good'] }, { ...plain, ...calling(good) }, 'not accepted'],
];

for (const [title, own, intruding, reason] of RESTRICTIONS) {
  test(`peer TLS enforces ${title}`, async t => {
    const member = await openPort(t, 'a', { url, tls: { ...base, ...own } });
    const friend = await openPort(t, 'b', { url, tls: base });
    const intruder = await openPort(t, 'c', { url, tls: { ...base, ...intruding } });
    for (const { port } of [member, friend, intruder])
      port.setPeers(port === member.port ? [friend, intruder] : [member]);
    await connected(member, friend);
    await member.logged(reason);
    assert.deepEqual([member.events, intruder.events], [['connect b'], []]);
  });
}

const ONLY_GOOD = { allowedCommonNames: ['good'] };
const NOT_ALLOWED = 'client certificate authentication failed';
const OTHER_ADDRESSES = 'x509: certificate is valid for 192.0.2.1, ::2, not 127.0.0.1';

const WRONG_NAMES: typeof RESTRICTIONS = [
  ["a caller's common name", ONLY_GOOD, calling(plain), NOT_ALLOWED],
  ["a caller's addresses", {}, calling(mixed), OTHER_ADDRESSES],
  ["a caller's DNS names", {}, calling(wildcard), 'does not match any of DNSNames ["*.a.test" "*.b.test"]'],
  ["a dialed member's common name", ONLY_GOOD, { ...plain, ...calling(good) }, NOT_ALLOWED],
  ["a dialed member's addresses", {}, { ...mixed, ...calling(good) }, OTHER_ADDRESSES],
  ['a dialed member without addresses', {}, { ...named, ...calling(good) }, "doesn't contain any IP SANs"],
  ["each other's common names", ONLY_GOOD, { ...plain, allowedCommonNames: ['plain'] }, NOT_ALLOWED],
];

for (const [title, own, other, reason] of WRONG_NAMES) {
  test(`both members log etcd's texts for a rejection of ${title}`, async t => {
    const member = await openPort(t, 'a', { url, tls: { ...base, ...own } });
    const rejected = await openPort(t, 'b', { url, tls: { ...base, ...other } });
    introduce(member, rejected);
    await member.logged(reason.replaceAll('"', '\\"'));
    await rejected.logged('remote error: tls: bad certificate');
    assert.deepEqual([member.events, rejected.events], [[], []]);
  });
}

test('a caller without a certificate gets neither a link nor the member table', async t => {
  const member = await openPort(t, 'a', { url, tls: { ...base, clientCertAuth: true } });
  const intruder = await openPort(t, 'b', { tls: { autoTls: true } });
  introduce(member, intruder);
  await member.logged("client didn't provide a certificate");
  assert.ok('failure' in (await intruder.port.queryMembers(member.url)));
  assert.deepEqual([member.events, intruder.events], [[], []]);
});

test("the check of the caller's address resolves names, passes a certificate without any, and can be skipped", async t => {
  const cases = [
    [named, false],
    [of.anyUsage, false],
    [remote, true],
  ] as const;
  for (const [pair, skipClientSanVerification] of cases) {
    const member = await openPort(t, 'a', { url, tls: { ...base, skipClientSanVerification } });
    const caller = await openPort(t, 'b', { url, tls: { ...base, ...calling(pair) } });
    introduce(member, caller);
    await connected(member, caller);
  }
});

test('a replaced certificate is used for the next connection', async t => {
  const rotating = await issuePeer('rotating', ['127.0.0.1'], otherCa);
  const member = await openPort(t, 'a', { url, tls: base });
  const caller = await openPort(t, 'b', { url, tls: { ...base, ...rotating } });
  introduce(member, caller);
  await member.logged('unknown authority');
  copyFileSync(good.certFile, rotating.certFile);
  copyFileSync(good.keyFile, rotating.keyFile);
  await connected(member, caller);
});

test('members with auto TLS connect, and an exposed one warns that callers are not verified', async t => {
  const [a, b] = [
    await openPort(t, 'a', { url, tls: { autoTls: true } }),
    await openPort(t, 'b', { url, tls: { autoTls: true } }),
  ];
  introduce(a, b);
  await connected(a, b);
  const warns = async (tls: PeerTlsOptions) =>
    (await openPort(t, 'c', { url: 'https://0.0.0.0:0', tls })).log.join().includes('without client certificates');
  assert.deepEqual([await warns({ autoTls: true }), await warns(base)], [true, false]);
});

test('listen rejects a missing certificate, and names the flag of an unreadable file', async t => {
  await assert.rejects(openPort(t, 'a', { url }), { code: 'KVORUM_INVALID_OPTION' });
  const tls = { ...base, crlFile: join(directory, 'missing') };
  await assert.rejects(openPort(t, 'a', { url, tls }), { code: 'KVORUM_FILE_ACCESS', message: /^--peer-crl-file/ });
});
