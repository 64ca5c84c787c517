/** `kvorum export` and `kvorum import` with real etcd, on a terminal, and with many keys. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { connect } from 'kvorum';
import { Prng } from '../../src/base/prng.js';
import { countValueKinds, generateEntries, toHex, VALUE_KINDS } from '../key-file/generate.js';
import { certificates } from '../support/certificates.js';
import { startTestCluster } from '../support/cluster.js';
import { KVORUM, readOutput, runKvorum, startCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directory.js';
import { ETCD_RELEASES, requireEtcd, startEtcd } from '../support/etcd.js';
import { requirePeer } from '../support/peers.js';
import { needsLinux } from '../support/platform.js';
import { requireEvents } from '../support/required-events.js';
import { singleSeed } from '../support/seeds.js';

for (const version of ETCD_RELEASES) {
  test(`export and import work with etcd ${version}: TLS, a user with one prefix, and low limits`, async t => {
    const binaries = await requireEtcd(t, version);
    if (binaries === undefined) return;
    const { ca, of } = await certificates();
    const tls = ['--cert-file', of.successor.certFile, '--key-file', of.successor.keyFile];
    const flags = ['--max-txn-ops=20', '--max-request-bytes=200000', '--bcrypt-cost=4'];
    const etcd = await startEtcd({ members: 1, version, tls, flags });
    t.after(() => etcd.stop());
    const endpoints = `https://${etcd.endpoints[0]}`;
    using admin = connect({ endpoints, tls: { ca: ca.cert } });
    const generated = generateEntries(new Prng(singleSeed(t)), 300);
    countValueKinds(requireEvents(t, VALUE_KINDS), generated);
    const entries = generated.map(({ key, value }) => ({ key: Buffer.concat([Buffer.from('app/'), key]), value }));
    await Promise.all(entries.map(({ key, value }) => admin.put(key, value)));
    await admin.put('app/', 'leased', { lease: await admin.leaseGrant({ ttlSeconds: 600 }) });
    await admin.put('secret', '1');
    for (const name of ['root', 'app']) {
      await admin.role.add(name);
      await admin.user.add(name, 'password');
      await admin.user.grantRole(name, name);
    }
    await admin.role.grantPermission('app', { prefix: 'app/' }, 'readwrite');
    await admin.auth.enable();
    using root = connect({ endpoints, tls: { ca: ca.cert }, username: 'root', password: 'password' });
    const access = [`--endpoints=${endpoints}`, `--cacert=${ca.certFile}`];
    const asApp = [...access, '--user=app:password'];
    const kvorum = (words: string, input?: string) => runKvorum([...words.split(' '), ...asApp], { input });

    const files = [
      (await kvorum('export app/')).stdout,
      (await kvorum('export app/ -w json')).stdout,
      await readOutput(binaries.control, [...asApp, 'get', 'app/', '--prefix', '-w', 'json']),
    ];
    for (const file of files) {
      await root.delete({ from: 'app/\0', to: 'app0' });
      await root.put('app/obsolete', '');
      const { stdout, stderr } = await kvorum('import - --replace --prefix app/ --yes', file);
      assert.equal(stdout, `${entries.length} created, 0 updated, 1 deleted, 0 unchanged\n`, stderr);
      const { kvs } = await root.getAll({ from: 'app/\0', to: 'app0' });
      assert.deepEqual(toHex(kvs.map(kv => ({ key: kv.keyBytes, value: kv.valueBytes }))), toHex(entries));
    }

    const { revision } = await root.status();
    const failures = [
      [await runKvorum(['export', ...access]), /add --user/],
      [await kvorum('export'), /permission denied; name a prefix/],
      [await kvorum('import -', 'app/new: 1\nsecret: 2'), /permission denied; the user must/],
      [await kvorum('import - --replace --yes', 'app/new: 1'), /permission denied; .*--prefix/],
      [await kvorum('import -', `app/new: 1\napp/z: ${'x'.repeat(300_000)}`), /stdin:2: .*--max-request-bytes/],
      [await kvorum('import -', `app/new: 1\napp/z: ${'x'.repeat(3_000_000)}`), /stdin:2: .*--max-request-bytes/],
    ] as const;
    for (const [{ code, stdout, stderr }, cause] of failures) {
      assert.match(stderr, cause);
      assert.deepEqual([code, stdout], [1, '']);
    }
    assert.equal((await root.status()).revision, revision);
    const withPassword = await runKvorum(['import', '-', ...access, '--user=app'], { input: 'password\napp/new: 1' });
    assert.equal(withPassword.stdout, '1 created, 0 updated, 0 deleted, 0 unchanged\n');
  });
}

test(
  'on a terminal, import shows its progress, and --replace deletes only after a yes',
  needsLinux('uses a pty'),
  async t => {
    const python = requirePeer(t, '/usr/bin/python3');
    if (python === undefined) return;
    const cluster = await startTestCluster(t, { members: 1, initialKeys: { old: '1' } });
    const file = join(temporaryDirectory(t), 'keys.yaml');
    writeFileSync(file, 'new: 1\n');
    const script = 'import os, pty, sys; sys.exit(os.waitstatus_to_exitcode(pty.spawn(sys.argv[1:])))';
    const words = [process.execPath, KVORUM, 'import', file, '--replace', `--endpoints=${cluster.endpoints[0]}`];
    for (const [typed, code, key] of [
      ['\n', 1, 'old'],
      ['\x04', 1, 'old'],
      ['y\n', 0, 'new'],
    ] as const) {
      const command = startCommand(t, python, ['-c', script, ...words]);
      await command.waitFor('the question', () => command.stdout.endsWith('[y/N] '));
      assert.match(command.stdout, /comparing.*deletes 1 key .*"old"/s);
      command.child.stdin.write(typed);
      assert.equal((await command.waitForExit()).code, code);
      assert.deepEqual(
        (await cluster.client().getAll({ prefix: '' })).kvs.map(kv => kv.key),
        [key],
      );
    }
  },
);

test('100,000 keys are imported, exported unchanged, and compared with new values, within a heap of 128 MB', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  const input = Array.from({ length: 100_000 }, (_, at) => `users/${100_000 + at}: ${'name '.repeat(10)}${at}\n`).join(
    '',
  );
  const env = { ETCDCTL_ENDPOINTS: cluster.endpoints[0], NODE_OPTIONS: '--max-old-space-size=128' };
  assert.match((await runKvorum(['import', '-'], { input, env })).stdout, /^100000 created/);
  assert.ok((await runKvorum(['export'], { env })).stdout === input);
  const { stdout } = await runKvorum(['import', '-', '--dry-run'], { input: input.replaceAll('name', 'user'), env });
  assert.equal(stdout.split('\n').indexOf('dry run: 0 to create, 100000 to update, 0 to delete, 0 unchanged'), 100_000);
});
