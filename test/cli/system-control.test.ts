/**
 * The etcdctl-compatible subcommands, and Kubernetes objects as YAML, on a terminal and in a pipe. long-etcdctl-
 * verbs.test.ts compares the output with etcdctl's.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { parse, parseAllDocuments } from 'yaml';
import { quote, unquote } from '../../src/base/escape.js';
import { ExitCode } from '../../src/cli/control/errors.js';
import { controlCommand } from '../../src/cli/control/subcommands.js';
import { memberCommand } from '../../src/cli/member/command.js';
import { samplePod, samplePodYaml } from '../kubernetes/values/samples.js';
import { useTestCluster } from '../support/cluster.js';
import { KVORUM, runKvorum, startKvorum } from '../support/command.js';
import { needsPosix } from '../support/platform.js';
import { runSubcommand, withStandardInput } from '../support/subcommand.js';
import { ETCDCTL_TIMEOUT_FLAGS } from '../support/timeouts.js';
import { eventually } from '../support/wait.js';

const KEY = '/registry/pods/default/web';
let revision: number;
const etcd = useTestCluster({
  members: 1,
  bcryptCost: 4,
  setup: async ({ client }) => {
    ({ revision } = await client.put(KEY, samplePod('nginx')));
    await client.put('other/a\nb: c', '{"a":1}');
    await client.put('other/binary', Uint8Array.of(0xff));
  },
});

const target = () => ['--endpoints', etcd.endpoints.join(), ...ETCDCTL_TIMEOUT_FLAGS];
const run = (verb: string, ...args: string[]) =>
  runSubcommand(controlCommand(verb as Parameters<typeof controlCommand>[0]), ...target(), ...args);

const get = (...args: string[]) => run('get', ...args);
const getOnTerminal = (...args: string[]) =>
  runSubcommand((given, print) => controlCommand('get')(given, { ...print, isTerminal: true }), ...args, ...target());

test('get -w yaml prints a document for each key, and decodes only Kubernetes objects', async () => {
  const others = '---\n# other/a\\nb: c\n\'{"a":1}\'\n---\n# other/binary\n!!binary "/w=="\n';
  assert.equal((await get('--prefix', '', '-w', 'yaml')).out, `# ${KEY}\n${samplePodYaml('nginx', revision)}${others}`);
  assert.match((await get(KEY, '-w', 'yaml', '--show-managed-fields')).out, /manager: kubectl-run/);
  assert.deepEqual(parse((await get('--prefix', 'other/', '--keys-only', '-w', 'yaml')).out), [
    'other/a\nb: c',
    'other/binary',
  ]);
  assert.equal((await get('missing', '-w', 'yaml')).out, '');
});

test('get prints a large range in few writes, waits for its output between them, and loses no key', async () => {
  const keys = Array.from({ length: 512 }, (_, at) => `large/${1000 + at}`);
  const value = 'v'.repeat(1000);
  for (let at = 0; at < keys.length; at += 128) {
    await etcd.client.txn({ success: keys.slice(at, at + 128).map(key => ({ put: key, value })) });
  }
  const listKeys = {
    simple: (out: string) => out.match(/^large.*/gm),
    fields: (out: string) => out.match(/(?<=^"Key" : ")[^"]*/gm),
    json: (out: string) => JSON.parse(out).kvs.map(({ key }: { key: string }) => atob(key)),
    protobuf: (out: string) => out.match(/large\/\d{4}/g),
    yaml: (out: string) => out.match(/(?<=^# ).*/gm),
  };
  for (const [format, list] of Object.entries(listKeys)) {
    let events = '';
    const { out } = await runSubcommand((_, print) => {
      const outBytes = (bytes: Uint8Array): void => {
        events += 'w';
        print.outBytes?.(bytes);
      };
      const drain = async (): Promise<void> => {
        events += 'd';
      };
      return controlCommand('get')(['--prefix', 'large/', '-w', format, ...target()], { ...print, outBytes, drain });
    });
    assert.deepEqual(list(out), keys, format);
    assert.match(events, /^(w{0,2}d){5,12}$/, format);
  }
  await etcd.client.delete({ prefix: 'large/' });
});

test('get decodes an object without -w only on a terminal', async () => {
  assert.deepEqual(
    (await get(KEY, '--print-value-only')).bytes,
    Buffer.concat([samplePod('nginx'), Buffer.from('\n')]),
  );
  assert.equal((await getOnTerminal(KEY)).out, `${KEY}\n${samplePodYaml('nginx', revision)}`);
  assert.match((await getOnTerminal(KEY, '-w', 'simple')).out, /k8s\\x00/);
  assert.match((await getOnTerminal(KEY, '--hex')).out, /\\x6b\\x38\\x73\\x00/);
  assert.equal((await getOnTerminal('other/a\nb: c', '--print-value-only')).out, '{"a":1}\n');
});

test('flags that do not apply to the format are rejected, and put rejects yaml before it writes', async () => {
  for (const flags of [
    ['-w', 'yaml', '--hex'],
    ['-w', 'yaml', '--count-only'],
    ['-w', 'json', '--show-managed-fields'],
  ]) {
    assert.equal((await get(KEY, ...flags)).code, ExitCode.BadArguments, flags.join(' '));
  }
  const { code } = await run('put', 'new', 'value', '-w', 'yaml');
  assert.deepEqual([code, await etcd.client.get('new')], [ExitCode.BadFeature, undefined]);
});

test('watch -w yaml prints each event until its output closes, and loads the decoder on demand', async t => {
  const { client } = etcd;
  assert.ok(!readFileSync(join(KVORUM, '..', 'main.bundle.js'), 'utf8').includes('core/v1.Pod='));
  const key = '/registry/pods/default/watched';
  const created = (await client.put(key, samplePod('nginx'))).revision;
  await client.delete(key);
  await client.put(key, 'last');
  const flags = ['-w', 'yaml', '--prev-kv', '--rev', String(created), ...target()];
  const watch = startKvorum(t, ['watch', key, ...flags]);
  await watch.waitForLine('value: last', 'stdout');
  const pod = parse(samplePodYaml('nginx', created));
  assert.deepEqual(
    parseAllDocuments(watch.stdout).map(document => document.toJS()),
    [
      { type: 'PUT', key, revision: created, value: pod },
      { type: 'DELETE', key, revision: created + 1, previous: pod },
      { type: 'PUT', key, revision: created + 2, value: 'last' },
    ],
  );

  // As `| head` does. The command notices it at its next event.
  watch.child.stdout.destroy();
  await eventually(
    () => client.put(key, 'more').then(() => watch.isRunning),
    isRunning => !isRunning,
  );
  assert.equal((await watch.waitForExit()).code, 0);
});

test('put, get, del and txn print their results as etcdctl does', async () => {
  const txn = 'ver("t") = "0"\nval("a") = "2"\n\nput t "x \\"y\\""\nget t\n\ndel t\n\n';
  const steps: readonly (readonly [line: string, output: string, input?: string])[] = [
    ['put a 1', 'OK\n'],
    ['put a 2 --prev-kv', 'OK\na\n1\n'],
    ['put b', 'OK\n', 'from stdin'],
    ['get a c', 'a\n2\nb\nfrom stdin\n'],
    ['get a c --keys-only --order DESCEND', 'b\n\na\n\n'],
    [`get a --rev=${revision + 3} --hex`, '\\x61\n\\x31\n'],
    ['txn', 'SUCCESS\n\nOK\n\nt\nx "y"\n', txn],
    ['txn', 'FAILURE\n\n1\n', txn],
    ['del a --prev-kv', '1\na\n2\n'],
    ['del nothing', '0\n'],
  ];
  for (const [line, output, input = ''] of steps) {
    const [verb = '', ...args] = line.split(' ');
    const { code, out, error } = await withStandardInput(input, () => run(verb, ...args));
    assert.deepEqual([code, out, error], [0, output, ''], line);
  }
  assert.equal(JSON.parse((await get('b', '-w', 'json')).out).kvs[0].value, btoa('from stdin'));
  assert.match((await get('b', '-w', 'fields')).out, /^"Value" : "from stdin"$/m);
  assert.ok((await get('b', '-w', 'protobuf')).bytes.includes('from stdin'));
  const future = await get('b', '--rev=999');
  assert.deepEqual([future.code, future.out], [ExitCode.Error, '']);
  assert.match(future.error, /future revision/);
});

test('lease grants, inspects, renews, lists and revokes a lease', async () => {
  const [, id = ''] =
    /^lease ([0-9a-f]{16}) granted with TTL\(500s\)\n$/.exec((await run('lease', 'grant', '500')).out) ?? [];
  assert.equal((await run('put', 'leased', 'v', `--lease=${id}`)).out, 'OK\n');
  assert.match((await run('lease', 'timetolive', id, '--keys')).out, /remaining\(\d+s\), attached keys\(\[leased\]\)/);
  assert.equal((await run('lease', 'keep-alive', id, '--once')).out, `lease ${id} keepalived with TTL(500)\n`);
  assert.equal((await run('lease', 'list')).out, `found 1 leases\n${id}\n`);
  const { code, out, error } = await run('lease', 'revoke', id);
  assert.deepEqual([code, out, error], [0, `lease ${id} revoked\n`, '']);
});

test('del deletes the keys between two arguments only with --range, also in a transaction', async () => {
  const count = async () => (await etcd.client.getAll({ prefix: 'other/' })).count;
  assert.equal((await run('del', 'other/', 'other0')).code, ExitCode.BadArguments);
  assert.equal((await withStandardInput('\ndel other/ other0\n\n\n', () => run('txn'))).code, ExitCode.BadArguments);
  assert.equal(await count(), 2);
  assert.deepEqual([(await run('del', 'other/', 'other0', '--range')).out, await count()], ['2\n', 0]);
});

/** A shell whose child prints a line when it is ready, and another one after SIGTERM, which it survives. */
const STUBBORN = `"${process.execPath}" -e "
  process.on('SIGTERM', () => console.log('terminated'));
  console.log('ready');
  setInterval(() => {}, 1000)"; echo continued`;

test(
  'lock stops its command and the children of that command when the lock is lost',
  needsPosix('runs sh'),
  async t => {
    const holder = startKvorum(t, ['lock', 'jobs', ...target(), '--', 'sh', '-c', STUBBORN]);
    await holder.waitForLine('ready', 'stdout');
    await etcd.client.delete({ prefix: 'jobs/' });
    // The output closes only when its last writer has exited.
    const { code, stdout } = await holder.waitForExit();
    assert.deepEqual([code, stdout], [ExitCode.Error, 'ready\nterminated\n']);
  },
);

test('the command of lock ends when lock is killed', needsPosix('sends signals'), async t => {
  const holder = startKvorum(t, [
    'lock',
    'jobs',
    '--ttl=3',
    ...target(),
    '--',
    'sh',
    '-c',
    'echo ready; exec sleep 3600',
  ]);
  await holder.waitForLine('ready', 'stdout');
  // A later renewal shows that the process has finished the step that starts the command.
  using trace = etcd.cluster.trace({ keepAlives: true });
  await eventually(() => trace.read().length > 0);
  holder.kill('SIGKILL');
  assert.equal((await holder.waitForExit()).stdout, 'ready\n');
});

test('lock holds the lock during a command, or until a signal', needsPosix('runs sh and sends signals'), async t => {
  const countHolders = async () => (await etcd.client.getAll({ prefix: 'jobs/' })).count;
  const locked = await runKvorum(['lock', 'jobs', ...target(), '--', 'sh', '-c', 'echo $ETCD_LOCK_KEY; exit 3']);
  assert.deepEqual([locked.code, /^jobs\/[0-9a-f]+\n$/.test(locked.stdout)], [3, true], locked.stderr);
  assert.equal(await countHolders(), 0);

  const holder = startKvorum(t, ['lock', 'jobs', ...target()]);
  await holder.waitForLine('jobs/', 'stdout');
  assert.equal(await countHolders(), 1);
  assert.deepEqual([(await holder.stop('SIGTERM')).code, await countHolders()], [0, 0]);
});

test('without a terminal, the first line of the standard input is the password, as in etcdctl', async () => {
  const { user, auth } = etcd.client;
  await user.add('root', 'sécret');
  await user.grantRole('root', 'root');
  await auth.enable();
  const list = (input: string) =>
    withStandardInput(input, () =>
      runSubcommand(memberCommand, 'list', '--user=root', `--endpoints=${etcd.endpoints}`),
    );
  for (const input of ['sécret\n', 'sécret', 'sécret\r\nmore\n']) {
    const { code, error } = await list(input);
    assert.deepEqual([code, error], [0, '']);
  }
  await assert.rejects(list(''), { name: 'StartError', message: 'no password was given' });
});

test('get --stream prints the same output as get when the result has several chunks', async () => {
  const keys = Array.from({ length: 40 }, (_, at) => `k${String(at).padStart(2, '0')}`);
  for (const key of keys) await etcd.client.put(key, 'v');
  for (const flags of [[], ['-w=json'], ['-w=fields'], ['--limit=25', '-w=json'], ['--rev=9', '--keys-only']]) {
    const whole = await get('--prefix', 'k', ...flags);
    assert.deepEqual(await get('--prefix', 'k', '--stream', ...flags), whole, flags.join(' '));
    assert.equal(whole.code, 0);
  }
  const { code, error } = await get('--prefix', 'k', '--stream', '--order=DESCEND');
  assert.notEqual(code, 0);
  assert.match(error, /RangeStream does not support custom sort orders/);
});

test('get rejects an unknown flag and suggests the closest one', async () => {
  const { code, error } = await get('--prefx', 'a');
  assert.deepEqual([code, error], [1, 'Error: unknown flag: --prefx; did you mean --prefix?\n']);
});

test("quote and unquote round-trip Go's quote strings", () => {
  const cases: readonly (readonly [Uint8Array, string])[] = [
    [Buffer.from('foo "bar" \\ ü\n\t'), '"foo \\"bar\\" \\\\ ü\\n\\t"'],
    [Uint8Array.of(0, 0x7f, 0xff, 0xc3), '"\\x00\\x7f\\xff\\xc3"'],
    [Buffer.from('\u00a0\u{1f600}\u200b'), '"\\u00a0😀\\u200b"'],
    [Buffer.alloc(0), '""'],
  ];
  for (const [bytes, text] of cases) {
    assert.equal(quote(bytes), text);
    assert.deepEqual([...unquote(text)!], [...bytes], text);
  }
  for (const text of ['foo', '"foo', '"a"b"', '"\\q"', '"\\400"', '"\\ud800"', '"\\U00110000"'])
    assert.equal(unquote(text), undefined, text);
});

test('txn stores the bytes that etcdctl stores, and a quote inside a word does not end it', async () => {
  const txn = (input: string) => withStandardInput(input, () => run('txn'));
  const cases: readonly (readonly [word: string, value: string | number[]])[] = [
    ['{"n":1}', '{"n":1}'],
    ["it's", "it's"],
    ["'a \\n b'", 'a \\n b'],
    ['"\\xff\\200"', [0xff, 0x80]],
    ['x\u3000y\u3000', 'x\u3000y'],
    [`"${'\\x41'.repeat(300_000)}"`, 'A'.repeat(300_000)],
  ];
  for (const [word, value] of cases) {
    assert.equal((await txn(`\r\nput txn/a ${word}\r\n\r\n\r\n`)).code, 0);
    assert.ok(Buffer.from(value).equals((await etcd.client.get('txn/a'))!.valueBytes), word.slice(0, 20));
  }
  await etcd.client.put('txn/p', '1');
  assert.equal((await txn("\ndel txn/o'zed\n\n\n")).out, 'SUCCESS\n\n0\n');
  for (const input of [
    'size("a") = "1"\n',
    'ver(a) = 1\n',
    '\npost a b\n',
    '\nput a "\\q"\n',
    '\nput a b --prev-kv=yes\n',
  ]) {
    assert.equal((await txn(`${input}\n\n\n`)).code, ExitCode.InvalidInput, input);
  }
});

test('--dial-timeout=0 means no timeout, as in etcdctl', async () => {
  assert.equal((await get('missing', '--dial-timeout=0')).code, 0);
});

test('a value may follow the password on standard input', async () => {
  const { user, auth } = etcd.client;
  await user.add('root', 'secret');
  await user.grantRole('root', 'root');
  await auth.enable();
  const { code, stderr } = await runKvorum(['put', 'k', '--user=root', ...target()], { input: 'secret\nvalue' });
  assert.equal(code, 0, stderr);
  assert.equal((await get('k', '--user=root:secret')).out, 'k\nvalue\n');
});
