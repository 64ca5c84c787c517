/**
 * npm's etcd3 with users, roles, passwords and client certificates, following its manual, against a real etcd and
 * kvorum. Each call must have the same result or the same kind of error.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Etcd3, Range } from 'etcd3';
import { type Credentials, certificates, withServerName } from '../support/certificates.js';
import type { Family } from '../support/differential.js';
import { requireEtcd } from '../support/etcd.js';
import { RARE_ELECTIONS_FLAGS, startSubject, startSubjects } from '../support/subject.js';

const FAMILIES: readonly Family[] = ['etcd', 'kvorum'];

test("npm's etcd3 behaves the same with etcd and kvorum when it logs in with a password", async t => {
  if ((await requireEtcd(t)) === undefined) return;
  const [reference, ...others] = await Promise.all(FAMILIES.map(transcript));
  for (const one of others) assert.deepEqual(one, reference);
  assert.ok(reference!.includes('read after the token was invalidated "of ann"'));
});

test("npm's etcd3 behaves the same with etcd and kvorum when a client certificate names the user", async t => {
  if ((await requireEtcd(t)) === undefined) return;
  const { ca, of } = await certificates();
  const tls = [
    '--cert-file',
    of.server.certFile,
    '--key-file',
    of.server.keyFile,
    '--client-cert-auth',
    '--trusted-ca-file',
    ca.certFile,
  ];
  const subjects = await startSubjects(FAMILIES, { members: 1, flags: ['--bcrypt-cost=4'], tls });
  t.after(() => Promise.all(subjects.map(({ stop }) => stop())));
  const [reference, ...others] = await Promise.all(
    subjects.map(async ({ endpoints }) => {
      const script = new Script(
        endpoints.map(endpoint => withServerName(`https://${endpoint}`)),
        ca,
      );
      await runCertificateScenario(script, of.client, of.other);
      return script.close();
    }),
  );
  for (const one of others) assert.deepEqual(one, reference);
  assert.ok(reference!.includes('alice, by her certificate "of alice"'), reference!.join('\n'));
});

async function transcript(family: Family): Promise<string[]> {
  const cluster = await startSubject(family, { members: 3, flags: ['--bcrypt-cost=4', ...RARE_ELECTIONS_FLAGS] });
  const script = new Script(cluster.endpoints);
  try {
    await runPasswordScenario(script);
  } finally {
    script.close();
    await cluster.stop();
  }
  return script.close();
}

class Script {
  readonly #hosts: readonly string[];
  readonly #ca: Credentials | undefined;
  readonly #lines: string[] = [];
  readonly #clients: Etcd3[] = [];

  constructor(hosts: readonly string[], ca?: Credentials) {
    this.#hosts = hosts;
    this.#ca = ca;
  }

  as(username?: string, password = username, certificate?: Credentials): Etcd3 {
    const auth = username === undefined ? {} : { auth: { username, password: password ?? '' } };
    const credentials = this.#ca !== undefined && {
      rootCertificate: Buffer.from(this.#ca.cert),
      ...(certificate && { privateKey: Buffer.from(certificate.key), certChain: Buffer.from(certificate.cert) }),
    };
    const client = new Etcd3({ hosts: [...this.#hosts], ...auth, ...(credentials && { credentials }) });
    this.#clients.push(client);
    return client;
  }

  /** Closes the clients and returns the recorded lines. */
  close(): string[] {
    for (const client of this.#clients.splice(0)) client.close();
    return this.#lines;
  }

  /** Records the result or the error of a call. */
  async record(what: string, call: () => Promise<unknown>): Promise<void> {
    try {
      this.#lines.push(`${what} ${JSON.stringify(await call())}`);
    } catch (error) {
      assert.ok(error instanceof Error);
      this.#lines.push(`${what} ${error.constructor.name}: ${error.message}`);
    }
  }
}

async function runPasswordScenario(script: Script): Promise<void> {
  const anonymous = script.as();
  await anonymous.put('ann/1').value('of ann');
  await anonymous.put('ben/1').value('of ben');
  const role = anonymous.role('one');
  await role.create();
  await script.record('a role again', () => role.create());
  await role.grant([
    { permission: 'Readwrite', range: Range.prefix('ann/') },
    { permission: 'Read', key: 'ben/1' },
  ]);
  await script.record('its permissions', () => role.permissions());
  await anonymous.user('root').create('root');
  await anonymous.user('root').addRole('root');
  await anonymous.user('ann').create('ann');
  await script.record('a user again', () => anonymous.user('ann').create('ann'));
  await anonymous.user('ann').addRole(role);
  await script.record('roles of ann', async () => (await anonymous.user('ann').roles()).map(({ name }) => name));
  await script.record('roles of an unknown user', () => anonymous.user('nobody').roles());
  await script.record('a wrong role', () => anonymous.user('ann').removeRole('other'));
  await script.record('a login before auth is enabled', () => script.as('ann').get('ann/1').string());
  await anonymous.auth.authEnable();
  await script.record('an anonymous read', () => anonymous.get('ann/1').string());
  await script.record('a wrong password', () => script.as('ann', 'wrong').get('ann/1').string());
  await script.record('an unknown user', () => script.as('zoe').get('ann/1').string());
  const [root, ann] = [script.as('root'), script.as('ann')];
  await runUserCalls(script, ann);
  await script.record('ann creates a user', () => ann.user('eve').create('eve'));
  await script.record('ann deletes a role', () => ann.role('one').delete());
  await script.record('root lists users', async () => (await root.getUsers()).map(({ name }) => name));
  await script.record('root lists roles', async () => (await root.getRoles()).map(({ name }) => name));
  // Revoking a role takes effect immediately. Changing the password invalidates the token.
  await root.user('ann').removeRole('one');
  await script.record('without the role', () => ann.get('ann/1').string());
  await root.user('ann').addRole('one');
  await script.record('with the role again', () => ann.get('ann/1').string());
  await root.user('ann').setPassword('other');
  await script.record('after a new password, with the old', () => ann.get('ann/1').string());
  await root.user('ann').setPassword('ann');
  await script.record('read after the token was invalidated', () => ann.get('ann/1').string());
  await root.user('ann').delete();
  await script.record('a deleted user', () => ann.get('ann/1').string());
  await root.auth.authDisable();
  await script.record('an anonymous read after auth is disabled', () => script.as().get('ben/1').string());
}

async function runUserCalls(script: Script, ann: Etcd3): Promise<void> {
  await script.record('ann reads her own', () => ann.get('ann/1').string());
  await script.record('ann reads what she may', () => ann.get('ben/1').string());
  await script.record('ann writes what she may not', async () => void (await ann.put('ben/1').value('mine')));
  await script.record('ann reads all of hers', () => ann.getAll().prefix('ann/').strings());
  await script.record('ann reads everything', () => ann.getAll().strings());
  await script.record('ann deletes her own', async () => (await ann.delete().key('ann/2')).deleted);
  await script.record('a transaction she may do', async () => {
    const { succeeded } = await ann.if('ann/1', 'Version', '>', 0).then(ann.put('ann/3').value('3')).commit();
    return succeeded;
  });
  await script.record('a transaction she may not', async () => {
    const { succeeded } = await ann.if('ann/1', 'Version', '>', 0).then(ann.put('z').value('')).commit();
    return succeeded;
  });
  // Keep the TTL short: if a response is delayed, the client keeps counting down a lease that it has revoked.
  const lease = ann.lease(60, { autoKeepAlive: false });
  await script.record('a key with a lease', async () => (await lease.put('ann/leased').value('x')) !== undefined);
  await lease.revoke();
  await script.record('the key is gone', () => ann.get('ann/leased').string());
  await script.record('a lock of hers', () =>
    ann
      .lock('ann/lock')
      .ttl(10)
      .do(() => 'held'),
  );
  await script.record('a lock elsewhere', () =>
    ann
      .lock('lock')
      .ttl(10)
      .do(() => 'held'),
  );
  await script.record('a watch', async () => {
    // etcd3 picks a random member for the watch. Without a start revision, a member that lags would send earlier puts.
    const { header } = await ann.get('ann/watched').exec();
    const start = `${BigInt(header.revision) + 1n}`;
    const watcher = await ann.watch().prefix('ann/').startRevision(start).create();
    const event = new Promise(resolve => watcher.on('put', ({ key, value }) => resolve(`${key}=${value}`)));
    await ann.put('ann/watched').value('w');
    const seen = await event;
    await watcher.cancel();
    return seen;
  });
}

/** A call without a token has the permissions of the user that the client certificate names. */
async function runCertificateScenario(script: Script, ofAlice: Credentials, ofBob: Credentials): Promise<void> {
  const [alice, bob] = [script.as(undefined, '', ofAlice), script.as(undefined, '', ofBob)];
  await alice.put('alice').value('of alice');
  await alice.put('bob').value('of bob');
  for (const name of ['alice', 'bob']) {
    await alice.role(name).create();
    await alice.role(name).grant({ permission: 'Readwrite', key: name });
  }
  await alice.user('root').create('root');
  await alice.user('root').addRole('root');
  await alice.user('alice').create('alice');
  await alice.user('alice').addRole('alice');
  await alice.auth.authEnable();
  await script.record('alice, by her certificate', () => alice.get('alice').string());
  await script.record("alice reads bob's key", () => alice.get('bob').string());
  await script.record('alice creates a user', () => alice.user('eve').create('eve'));
  await script.record('bob is not a user yet', () => bob.get('bob').string());
  // A login takes precedence over the certificate.
  const root = script.as('root', 'root', ofBob);
  await root.user('bob').create('bob');
  await root.user('bob').addRole('bob');
  await script.record('bob reads his own', () => bob.get('bob').string());
  await script.record('bob logs in as alice', () => script.as('alice', 'alice', ofBob).get('alice').string());
  await root.user('alice').removeRole('alice');
  await script.record('alice without her role', () => alice.get('alice').string());
  await root.user('alice').delete();
  await script.record('alice has been deleted', () => alice.put('alice').value('x').exec());
  await script.record('without a certificate', async () => {
    try {
      return await script.as().get('alice').string();
    } catch {
      return 'rejected';
    }
  });
}
