/** Rules and traces with unmodified clients, with TLS and signed tokens, and in a process that must exit. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Etcd3, GRPCOutOfRangeError } from 'etcd3';
import { connect } from 'kvorum';
import { certificates } from '../../support/certificates.js';
import { startTestCluster } from '../../support/cluster.js';
import { readOutput } from '../../support/command.js';
import { ControlSession } from '../../support/control-session.js';
import { requireEtcd } from '../../support/etcd.js';
import { packageRoot } from '../../support/package-root.js';
import { startSharedCluster } from './support.js';

const cluster = await startSharedCluster({ members: 3, strictReconfigCheck: false });
const writer = cluster.host.client();

test('etcd3 retries an applied put, recognizes injected errors, and a held transaction loses to another write', async t => {
  const client = new Etcd3({ hosts: cluster.endpoints });
  t.after(() => client.close());
  cluster.inject({ method: 'Put', error: 'timeout', when: 'after' });
  await client.put('etcd3').value('applied');
  assert.equal((await writer.get('etcd3'))?.version, 2);
  cluster.inject({ error: 'compacted' });
  await assert.rejects(client.get('etcd3').revision(1).exec(), GRPCOutOfRangeError);

  const gate = cluster.inject({ method: 'Txn', key: 'etcd3', hold: true });
  const swap = client.if('etcd3', 'Value', '==', 'applied').then(client.put('etcd3').value('swapped')).commit();
  const request = await gate.next();
  await writer.put('etcd3', 'changed');
  request.release();
  assert.equal((await swap).succeeded, false);
});

test("etcd3's watcher resumes after disconnect without losing the event", async t => {
  const client = new Etcd3({ hosts: cluster.endpoints });
  t.after(() => client.close());
  const watcher = await client.watch().key('resumed').create();
  const nextValue = () => new Promise(resolve => watcher.once('put', ({ value }) => resolve(String(value))));
  const first = nextValue();
  await writer.put('resumed', '1');
  assert.equal(await first, '1');
  const rule = cluster.inject({ method: 'Watch', error: 'disconnect' });
  const second = nextValue();
  await writer.put('resumed', '2');
  assert.deepEqual([await second, rule.count], ['2', 1]);
  await watcher.cancel();
});

test("etcdctl reports injected errors as etcd's, and its watch ends at an injected compaction", async t => {
  const etcd = await requireEtcd(t);
  if (etcd === undefined) return;
  const run = (...flags: string[]) => new ControlSession(etcd.control, cluster.endpoints[0]!, flags, null).ended();
  cluster.inject({ method: 'Put', error: 'timeout', when: 'after' });
  assert.match((await run('put', 'ctl', 'applied')).stderr, /^Error: etcdserver: request timed out$/m);
  cluster.inject({ error: 'no-space' });
  assert.match((await run('put', 'ctl', 'refused')).stderr, /^Error: etcdserver: mvcc: database space exceeded$/m);

  // Go's client retries reads by itself.
  const rules = [cluster.inject({ error: 'leader-changed' }), cluster.inject({ error: 'disconnect' })];
  assert.equal((await run('get', 'ctl', '--print-value-only')).stdout, 'applied\n');
  assert.deepEqual([rules[0]?.count, rules[1]?.count], [1, 1]);

  cluster.inject({ method: 'Watch', error: 'compacted' });
  const { stdout, stderr } = await run('watch', 'ctl', '--rev', '1');
  assert.doesNotMatch(stdout, /applied/);
  assert.match(stderr, /watch was canceled \(etcdserver: mvcc: required revision has been compacted\)/);
});

for (const [release, ...command] of [
  ['DeleteRange', 'lock', 'go/job'],
  ['Txn', 'elect', 'go/job', 'value'],
] as const) {
  test(`a rule on the name holds the ${release} with which etcdctl ${command[0]} releases its key`, async t => {
    const etcd = await requireEtcd(t);
    if (etcd === undefined) return;
    const session = new ControlSession(etcd.control, cluster.endpoints[0]!, command, null);
    await session.shows(/go\/job\/\w+\n/);
    const gate = cluster.inject({ key: 'go/job', hold: true });
    const ended = session.end();
    const held = await Promise.race([gate.next(), ended.then(() => assert.fail('nothing was held'))]);
    assert.deepEqual([held.method, held.keys.at(-1)?.operation], [release, 'delete']);
    held.release();
    await ended;
    assert.equal((await writer.getAll({ prefix: 'go/job/' })).count, 0);
  });
}

test("the gateway's watch has its events held, and is disconnected", async () => {
  const body = JSON.stringify({ create_request: { key: btoa('json') } });
  const response = await fetch(`${cluster.endpoints[0]}/v3/watch`, { method: 'POST', body });
  const reader = response.body!.pipeThrough(new TextDecoderStream()).getReader();
  assert.match((await reader.read()).value!, /"created":true/);
  const gate = cluster.inject({ hold: true });
  await writer.put('json', '1');
  (await gate.next()).release();
  assert.match((await reader.read()).value!, /"events"/);
  cluster.inject({ error: 'disconnect' });
  await writer.put('json', '2');
  await assert.rejects(reader.read());
});

test('rules and traces apply to a member that is added later', async () => {
  const trace = cluster.trace();
  cluster.inject({ method: 'Status', error: 'no-leader', times: Number.POSITIVE_INFINITY });
  const member = await cluster.addMember({ learner: true });
  await assert.rejects(cluster.client({ member }).status(), /no leader/);
  assert.equal((await fetch(`${member.endpoint}/v3/maintenance/status`, { method: 'POST' })).status, 503);
  await cluster.removeMember(member);
  assert.deepEqual(
    trace.stop().map(record => record.member),
    [member.name, member.name],
  );
});

test('over TLS, a record names the user of a certificate or a signed token, and disconnect works', async t => {
  const { ca, of } = await certificates();
  const { certFile, keyFile } = of.successor;
  const secured = await startTestCluster(t, {
    members: 1,
    bcryptCost: 4,
    authToken: `jwt,priv-key=${keyFile},sign-method=HS256`,
    listenClientUrls: ['https://127.0.0.1:0'],
    tls: { certFile, keyFile, trustedCaFile: ca.certFile, clientCertAuth: true },
  });
  const admin = secured.client();
  await admin.user.add('root', 'secret');
  await admin.user.grantRole('root', 'root');
  await admin.auth.enable();
  const options = { endpoints: secured.endpoints, tls: { ca: ca.cert, cert: of.client.cert, key: of.client.key } };
  using byCertificate = connect(options);
  using byToken = connect({ ...options, username: 'root', password: 'secret' });
  const trace = secured.trace({ method: 'Put' });
  secured.inject({ method: 'Put', error: 'disconnect' });
  await assert.rejects(byCertificate.put('k', ''), { code: 14 });
  // The client logs in again after the first error.
  secured.inject({ method: 'Put', error: 'invalid-token' });
  await byToken.put('k', '');
  assert.deepEqual(
    trace.stop().map(({ user, code }) => [user, code]),
    [
      ['alice', 14],
      ['root', 16],
      ['root', 0],
    ],
  );
});

test('a process exits with rules, a trace and a held request, but not during a delay that it awaits', async () => {
  const program = `
    import { startCluster } from 'kvorum';
    const cluster = await startCluster({ members: 1, logLevel: 'silent' });
    const client = cluster.client();
    cluster.trace();
    cluster.inject({ key: 'delayed', delayMs: 300 });
    await client.put('delayed', '');
    const watch = client.watch('watched');
    await watch.created;
    const delay = cluster.inject({ method: 'Watch', delayMs: 3_600_000 });
    await client.put('watched', '');
    await delay.triggered;
    const gate = cluster.inject({ hold: true });
    void client.put('held', '');
    await gate.next();
    console.log('done');`;
  const stdout = await readOutput(process.execPath, ['--input-type=module', '-e', program], {
    cwd: packageRoot,
  });
  assert.equal(stdout, 'done\n');
});
