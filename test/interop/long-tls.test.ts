/**
 * Gives the same certificates to etcd and to kvorum, and compares whether each accepts etcdctl.
 *
 * When etcdctl rejects a server's certificate, its message is compared exactly. When a server rejects etcdctl, only the
 * rejection and the exit code are compared, because the message varies even between runs against the same etcd: Go's
 * server sends an alert and closes, and the client may read the alert, fail to write first, or see EOF. OpenSSL's
 * server closes the connection, and sends an alert only if there was no certificate at all.
 */
import assert from 'node:assert/strict';
import { copyFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { Etcd3 } from 'etcd3';
import { connect } from 'kvorum';
import { issueRevocationList } from '../../src/tasks/certificates.js';
import { type CertificateName, type Certificates, certificates, withServerName } from '../support/certificates.js';
import { startTestCluster } from '../support/cluster.js';
import { runCommand } from '../support/command.js';
import type { Family } from '../support/differential.js';
import { temporaryDirectory } from '../support/directory.js';
import { requireEtcd } from '../support/etcd.js';
import { type Subject, startSubject } from '../support/subject.js';
import { ETCDCTL_TIMEOUT_FLAGS, NO_ELECTIONS_FLAGS } from '../support/timeouts.js';
import { withDeadline } from '../support/wait.js';

interface Outcome {
  readonly code: number | string | null;
  readonly output: string;
}

const REJECTED: Outcome = { code: 1, output: 'rejected by the server' };
const FAMILIES: readonly Family[] = ['etcd', 'kvorum'];
/** For the cases that must fail, because etcdctl retries a rejected connection until its timeout. */
const SHORT_TIMEOUTS = ['--dial-timeout=5s', '--command-timeout=5s'];

/** Runs etcdctl and returns its output, or the reason why the TLS connection failed. */
async function control(
  endpoints: readonly string[],
  flags: readonly string[],
  timeouts = ETCDCTL_TIMEOUT_FLAGS,
): Promise<Outcome> {
  const args = ['--endpoints', endpoints.join(','), ...timeouts, ...flags];
  const { code, stdout, stderr } = await runCommand('etcdctl', args);
  return { code, output: code === 0 ? stdout.trim() : (/x509: [^"\\]*/.exec(stderr)?.[0] ?? REJECTED.output) };
}

async function startAll(t: TestContext, tls: readonly string[]): Promise<Subject[]> {
  const subjects = await Promise.all(
    FAMILIES.map(family =>
      startSubject(family, { members: family === 'kvorum' ? 3 : 1, tls, kvorumFlags: NO_ELECTIONS_FLAGS }),
    ),
  );
  t.after(() => Promise.all(subjects.map(subject => subject.stop())));
  return subjects;
}

function as({ of }: Certificates, name: CertificateName): string[] {
  return ['--cert', of[name].certFile, '--key', of[name].keyFile];
}

function serverFlags({ of }: Certificates, name: CertificateName = 'server'): string[] {
  return ['--cert-file', of[name].certFile, '--key-file', of[name].keyFile];
}

/** Runs each case against every server, and asserts that the outcomes agree. */
async function compare(
  subjects: readonly Subject[],
  cases: Readonly<Record<string, readonly string[]>>,
  timeouts = ETCDCTL_TIMEOUT_FLAGS,
): Promise<Record<string, Outcome>> {
  const results: Record<string, Outcome> = {};
  const remaining = Object.entries(cases);
  const next = async (): Promise<void> => {
    const one = remaining.shift();
    if (one === undefined) return;
    const [name, flags] = one;
    const scheme = flags.includes('--insecure-transport=true') ? 'http' : 'https';
    const [theirs, ours] = await Promise.all(
      subjects.map(({ endpoints }) =>
        control([`${scheme}://${endpoints[0]}`], [...flags, 'put', 'greeting', 'hello'], timeouts),
      ),
    );
    assert.deepEqual(ours, theirs, name);
    results[name] = ours as Outcome;
    await next();
  };
  // A rejected client retries idly until its timeout, so run several cases concurrently.
  await Promise.all(Array.from({ length: 3 }, next));
  return results;
}

test('kvorum accepts and rejects the same client certificates as etcd', async t => {
  if ((await requireEtcd(t)) === undefined) return;
  const certs = await certificates();
  const { ca, otherCa, directory, of } = certs;
  // Serial numbers are unique only per issuer, so the CA's may equal that of a revoked client.
  const crlFile = join(directory, 'revoked-and-authority.der');
  writeFileSync(crlFile, await issueRevocationList(ca, [of.other.cert, ca.cert]));
  const clientAuthFlags = ['--client-cert-auth', '--trusted-ca-file', ca.certFile, '--client-crl-file', crlFile];
  const subjects = await startAll(t, [...serverFlags(certs), ...clientAuthFlags]);
  const trustFlags = ['--cacert', ca.certFile];
  const accepted = await compare(subjects, {
    good: [...trustFlags, ...as(certs, 'client')],
    'no key usage': [...trustFlags, ...as(certs, 'anyUsage')],
    'skipped server verification': ['--insecure-skip-tls-verify', ...as(certs, 'client')],
  });
  const invalid = {
    'no certificate': trustFlags,
    'certificate of another authority': [...trustFlags, ...as(certs, 'stranger')],
    expired: [...trustFlags, ...as(certs, 'expired')],
    'not valid yet': [...trustFlags, ...as(certs, 'early')],
    revoked: [...trustFlags, ...as(certs, 'other')],
    'certificate for servers': [...trustFlags, ...as(certs, 'serverOnly')],
    'without an authority': as(certs, 'client'),
    'server of another authority': ['--cacert', otherCa.certFile, ...as(certs, 'client')],
    plaintext: ['--insecure-transport=true'],
  };
  const results = { ...accepted, ...(await compare(subjects, invalid, SHORT_TIMEOUTS)) };
  const ok = { code: 0, output: 'OK' };
  const unknown = { code: 1, output: 'x509: certificate signed by unknown authority' };
  assert.deepEqual(results, {
    good: ok,
    'no key usage': ok,
    'skipped server verification': ok,
    'no certificate': REJECTED,
    'certificate of another authority': REJECTED,
    expired: REJECTED,
    'not valid yet': REJECTED,
    revoked: REJECTED,
    'certificate for servers': REJECTED,
    'without an authority': unknown,
    'server of another authority': unknown,
    plaintext: REJECTED,
  });
  // Use all three members, together and individually.
  const { endpoints } = subjects[1] as Subject;
  const urls = endpoints.map(endpoint => `https://${endpoint}`);
  const flags = [...trustFlags, ...as(certs, 'client')];
  for (const some of [urls, ...urls.map(url => [url])]) {
    assert.deepEqual(await control(some, [...flags, 'get', 'greeting']), {
      code: 0,
      output: 'greeting\nhello',
    });
  }
  const listed = await control(urls, [...flags, 'member', 'list']);
  for (const url of urls) assert.ok(listed.output.includes(url), listed.output);
});

test('a trusted CA alone makes client certificates mandatory, and the server certificate is reloaded', async t => {
  if ((await requireEtcd(t)) === undefined) return;
  const certs = await certificates();
  const directory = temporaryDirectory(t);
  const [certFile, keyFile] = [join(directory, 'cert.pem'), join(directory, 'key.pem')];
  const serve = (name: CertificateName): void => {
    copyFileSync(certs.of[name].certFile, certFile);
    copyFileSync(certs.of[name].keyFile, keyFile);
  };
  serve('server');
  const files = ['--cert-file', certFile, '--key-file', keyFile, '--trusted-ca-file', certs.ca.certFile];
  const subjects = await startAll(t, files);
  const trustFlags = ['--cacert', certs.ca.certFile];
  const good = { good: [...trustFlags, ...as(certs, 'client')] };
  const first = {
    ...(await compare(subjects, good)),
    ...(await compare(subjects, { 'no certificate': trustFlags }, SHORT_TIMEOUTS)),
  };
  assert.deepEqual(first, { good: { code: 0, output: 'OK' }, 'no certificate': REJECTED });
  serve('elsewhere');
  const wrong = await compare(subjects, good, SHORT_TIMEOUTS);
  assert.equal(wrong.good?.code, 1);
  assert.match(wrong.good?.output ?? '', /x509: cannot validate certificate for 127\.0\.0\.1/);
  serve('successor');
  assert.deepEqual(await compare(subjects, good), { good: { code: 0, output: 'OK' } });
});

test("npm's etcd3 and kvorum's client connect with a client certificate", async t => {
  const { ca, of } = await certificates();
  const { certFile, keyFile } = of.server;
  const cluster = await startTestCluster(t, {
    tls: { certFile, keyFile, trustedCaFile: ca.certFile },
  });
  assert.equal(cluster.tls, undefined, 'user-provided certificates are not exposed as cluster.tls');
  const { cert, key } = of.client;
  const credentials = {
    rootCertificate: Buffer.from(ca.cert),
    privateKey: Buffer.from(key),
    certChain: Buffer.from(cert),
  };
  const client = new Etcd3({ hosts: cluster.endpoints.map(withServerName), credentials });
  const { header } = await client.put('greeting').value('hello');
  assert.equal(await client.get('greeting').string(), 'hello');
  // etcd3 picks a random member for the watch. Without a start revision, a member that lags would send the first put.
  const start = `${BigInt(header.revision) + 1n}`;
  const watcher = await client.watch().key('greeting').startRevision(start).create();
  const changed = new Promise(resolve => watcher.on('put', event => resolve(event.value.toString())));
  await client.put('greeting').value('again');
  assert.equal(await withDeadline(changed, 'a watch event'), 'again');
  await watcher.cancel();
  client.close();
  using own = connect({ endpoints: cluster.endpoints, tls: { ca: ca.cert, cert, key } });
  assert.equal((await own.get('greeting'))?.value.toString(), 'again');
  using withoutCertificate = connect({ endpoints: cluster.endpoints, tls: { ca: ca.cert }, connectTimeoutMs: 500 });
  await assert.rejects(withoutCertificate.get('greeting'), { code: 14 });
  using insecure = connect({ endpoints: cluster.endpoints, tls: { cert, key, insecureSkipVerify: true } });
  assert.equal((await insecure.get('greeting'))?.value.toString(), 'again');
});

test('a cluster serves http and https endpoints at the same time', async t => {
  if ((await requireEtcd(t)) === undefined) return;
  const { ca, of } = await certificates();
  const listenClientUrls = ['http://127.0.0.1:0', 'https://127.0.0.1:0', 'https://localhost:0'];
  const { certFile, keyFile } = of.server;
  const cluster = await startTestCluster(t, { listenClientUrls, tls: { certFile, keyFile } });
  const schemes = cluster.endpoints.map(url => url.split(':')[0]);
  assert.deepEqual(schemes, ['http', 'https', 'https']);
  for (const url of cluster.endpoints) {
    const written = await control([url], ['--cacert', ca.certFile, 'put', 'from', url]);
    assert.deepEqual(written, { code: 0, output: 'OK' }, url);
  }
  using client = connect({ endpoints: cluster.endpoints, tls: { ca: ca.cert } });
  assert.equal((await client.get('from'))?.value.toString(), cluster.endpoints[2]);
});
