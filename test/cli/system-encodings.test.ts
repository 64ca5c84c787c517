/** Text that commands read from standard input and from files, in the encodings of editors and of Windows PowerShell. */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { readEarlierReport } from '../../src/cli/bench/baseline/read.js';
import { ExitCode } from '../../src/cli/control/errors.js';
import { controlCommand } from '../../src/cli/control/subcommands.js';
import { readConfigFile } from '../../src/cli/etcd/config-file.js';
import { readText } from '../../src/kubernetes/manifests/documents.js';
import { signingKeys } from '../auth/signing-keys.js';
import { certificates } from '../support/certificates.js';
import { startTestCluster } from '../support/cluster.js';
import { KVORUM, runCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directory.js';
import { needsPosix } from '../support/platform.js';
import { runSubcommand, withStandardInput } from '../support/subcommand.js';
import { ETCDCTL_TIMEOUT_FLAGS } from '../support/timeouts.js';
import { enableAuth } from './member-support.js';

const { ca, of } = await certificates();

const mark = (text: string): string => `\ufeff${text.replaceAll('\n', '\r\n')}`;
const ENCODINGS: Readonly<Record<string, (text: string) => Buffer>> = {
  'UTF-8': text => Buffer.from(mark(text)),
  'UTF-16LE': text => Buffer.from(mark(text), 'utf16le'),
  'UTF-16BE': text => Buffer.from(mark(text), 'utf16le').swap16(),
};

function run(verb: 'txn' | 'get' | 'put', endpoints: readonly string[], ...args: string[]) {
  return runSubcommand(controlCommand(verb), `--endpoints=${endpoints}`, ...ETCDCTL_TIMEOUT_FLAGS, ...args);
}

function save(t: TestContext, bytes: Uint8Array | string): string {
  const path = join(temporaryDirectory(t), 'file');
  writeFileSync(path, bytes);
  return path;
}

for (const [name, encode] of Object.entries(ENCODINGS)) {
  test(`a password and a transaction on standard input may be ${name} with a byte order mark`, async t => {
    const cluster = await startTestCluster(t, { members: 1, bcryptCost: 4 });
    await enableAuth(cluster);
    // In UTF-16, one byte of U+010A is that of a newline.
    const bytes = encode('secret\nver("é") = "0"\n\nput é Ċ😀\n\n\n');
    for (const chunks of [[bytes], [...bytes].map(byte => Uint8Array.of(byte))]) {
      const { code, error } = await withStandardInput(chunks, () => run('txn', cluster.endpoints, '--user=root'));
      assert.deepEqual([code, error], [0, '']);
      const { previous } = await cluster.client().delete('é', { previous: true });
      assert.equal(previous[0]?.value, 'Ċ😀');
    }
  });

  test(`the PEM files of a server and a command may be ${name} with a byte order mark`, async t => {
    const [caFile, certFile, keyFile, cert, key] = [
      ca.cert,
      of.server.cert,
      of.server.key,
      of.client.cert,
      of.client.key,
    ].map(pem => save(t, encode(pem))) as [string, string, string, string, string];
    const tls = { certFile, keyFile, trustedCaFile: caFile, clientCertAuth: true };
    const { endpoints } = await startTestCluster(t, { members: 1, tls });
    const { code, error } = await run('get', endpoints, 'k', `--cacert=${caFile}`, `--cert=${cert}`, `--key=${key}`);
    assert.deepEqual([code, error], [0, '']);
  });
}

test('the key of JWT tokens may be UTF-16', async t => {
  const { authToken, remove } = await signingKeys();
  t.after(remove);
  const converted = authToken.replace(/(?<=-key=)[^,]+/g, path =>
    save(t, ENCODINGS['UTF-16LE']!(readFileSync(path, 'utf8'))),
  );
  assert.notEqual(converted, authToken);
  const cluster = await startTestCluster(t, { members: 1, bcryptCost: 4, authToken: converted });
  await enableAuth(cluster);
  assert.equal((await cluster.client().auth.authenticate('root', 'secret')).split('.').length, 3);
});

test('a PEM file may have a comment in Latin-1, and the error for a file without PEM names that file', async t => {
  const commented = (pem: string): string => save(t, Buffer.from(`# é\n${pem}`, 'latin1'));
  const tls = { certFile: commented(of.server.cert), keyFile: commented(of.server.key) };
  const { endpoints } = await startTestCluster(t, { members: 1, tls });
  assert.equal((await run('get', endpoints, 'k', `--cacert=${commented(ca.cert)}`)).code, 0);
  for (const path of [
    save(t, ''),
    save(t, Uint8Array.of(0x30, 0x82)),
    save(t, Uint8Array.of(0xff, 0xfe, 0)),
    ca.keyFile,
  ]) {
    const { code, error } = await run('get', endpoints, 'k', `--cacert=${path}`);
    assert.deepEqual([code, error.includes(`--cacert: ${path} `)], [1, true], error);
  }
});

test('put stores a value from standard input unchanged, also one that begins with a byte order mark', async t => {
  const cluster = await startTestCluster(t, { members: 1, bcryptCost: 4 });
  await enableAuth(cluster);
  const value = Buffer.of(0xff, 0xfe, 0x0a, 0x80, 0);
  for (const [user, password] of [
    ['root:secret', ''],
    ['root', 'secret\n'],
  ] as const) {
    await withStandardInput([Buffer.from(password), value], () =>
      run('put', cluster.endpoints, user, `--user=${user}`),
    );
    assert.deepEqual(Buffer.from((await cluster.client().get(user))?.valueBytes ?? []), value);
  }
});

test('a password or a transaction with bytes that its encoding does not allow is rejected, and writes nothing', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  const inputs = [
    ['\xef\xbb\xbf\nput k caf\xe9\n\n\n', []],
    ['caf\xe9\n\nput k v\n\n\n', ['--user=root']],
  ] as const;
  for (const [input, flags] of inputs) {
    const { code, error } = await withStandardInput(Buffer.from(input, 'latin1'), () =>
      run('txn', cluster.endpoints, ...flags),
    );
    assert.deepEqual([code, /standard input is not valid UTF-8/.test(error)], [1, true], error);
  }
  assert.equal(await cluster.client().get('k'), undefined);
});

test('txn stores bytes that are not UTF-8 unchanged, and rejects them in double quotes', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  const put = (words: string) =>
    withStandardInput(Buffer.from(`\nput ${words}\n\n\n`, 'latin1'), () => run('txn', cluster.endpoints));
  for (const words of ['a \xff', "b '\xff'", 'c "\\xff"']) assert.equal((await put(words)).code, 0);
  assert.equal((await put('d "\xff"')).code, ExitCode.InvalidInput);
  const { kvs } = await cluster.client().getAll({ prefix: '' });
  assert.deepEqual(
    kvs.map(({ valueBytes }) => [...valueBytes]),
    [[0xff], [0xff], [0xff]],
  );
});

test(
  'a command rejects an argument or a variable that is not UTF-8, and changes nothing',
  needsPosix('a shell'),
  async t => {
    const cluster = await startTestCluster(t, { members: 1 });
    const { revision } = await cluster.client().put('\ufffd', 'kept');
    const commands = [
      'put $B a',
      'put a $B',
      'get $B',
      'del $B',
      'lock $B true',
      'export $B',
      'import - --replace --prefix=$B',
      'watch',
    ];
    for (const command of commands) {
      // Node.js cannot pass such bytes to a child.
      const script = `B=$(printf '\\377'); ETCDCTL_WATCH_KEY=$B exec "$0" "$1" ${command} --endpoints=${cluster.endpoints}`;
      const { code, stderr } = await runCommand('sh', ['-c', script, process.execPath, KVORUM], { input: '{}' });
      assert.deepEqual([code, /^.*UTF-8.*\n$/.test(stderr)], [1, true], `${command}: ${stderr}`);
    }
    assert.equal((await cluster.client().getAll('a')).revision, revision);
  },
);

test('a configuration file, a manifest or a baseline with invalid bytes is rejected with its path', t => {
  for (const bytes of [Buffer.from('name: café\n', 'latin1'), Buffer.from('\ufeffname: \ud800a\n', 'utf16le')]) {
    const path = save(t, bytes);
    for (const read of [readConfigFile, readText, readEarlierReport]) {
      const namesFile = ({ code, message }: { code: string; message: string }): boolean =>
        code === 'KVORUM_INVALID_OPTION' && message.includes(`${path} is not valid UTF-`);
      assert.throws(() => read(path), namesFile);
    }
  }
});
