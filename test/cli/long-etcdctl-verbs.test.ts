/**
 * Compares the etcdctl-compatible subcommands with etcdctl. On two clusters with identical IDs, the same commands must
 * print the same bytes and exit with the same code. Also `get --snapshot` with etcd's files, and etcdctl under `exec`.
 */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { controlCommand } from '../../src/cli/control/subcommands.js';
import { startTestCluster } from '../support/cluster.js';
import { KVORUM, type RunningCommand, runKvorum, startCommand } from '../support/command.js';
import { requireEtcd, startEtcd } from '../support/etcd.js';
import { requirePeer } from '../support/peers.js';
import { runSubcommand, withStandardInput } from '../support/subcommand.js';
import { ETCDCTL_TIMEOUT_FLAGS } from '../support/timeouts.js';
import { compareWithServer, get } from './get-snapshot-support.js';

const FORMATS = ['simple', 'json', 'fields', 'protobuf', 'table'] as const;

/** A program with its first arguments. */
type Tool = readonly [program: string, ...args: string[]];
const kvorum: Tool = [process.execPath, KVORUM];

interface ProcessResult {
  readonly code: number | null;
  readonly out: string;
  readonly error: string;
}

function start(t: TestContext, [program, ...before]: Tool, endpoint: string, args: readonly string[], input?: string) {
  return startCommand(t, program, [...before, ...args], {
    env: { ETCDCTL_ENDPOINTS: endpoint },
    input,
  });
}

/** latin1 maps each byte to one character, because values may be binary. */
function outputOf(command: RunningCommand): string {
  return command.stdoutBytes.toString('latin1');
}

async function ended(command: RunningCommand): Promise<ProcessResult> {
  const { code, stderr } = await command.waitForExit();
  return { code, out: outputOf(command), error: stderr };
}

/** Runs a subcommand in this process. */
async function runInProcess(endpoint: string, [verb, ...args]: readonly string[]): Promise<ProcessResult> {
  const run = controlCommand(verb as Parameters<typeof controlCommand>[0]);
  const { code, bytes, error } = await runSubcommand(run, `--endpoints=${endpoint}`, ...ETCDCTL_TIMEOUT_FLAGS, ...args);
  return { code, out: bytes.toString('latin1'), error };
}

const txn = 'ver("t") = "0"\nval("a") = "1"\n\nput t "x \\"y\\""\nget a --prefix\n\nput f failed\ndel t\nget a\n\n';

/** The commands that run, in this order, for each output format. */
const program: readonly (readonly [args: string, input?: string])[] = [
  ['put a 1'],
  ['put a 2 --prev-kv'],
  ['put a 1 --prev-kv=false'],
  ['put empty', ''],
  ['put bytes', 'line\n\ttab "quoted" ü \u0001 <&>'],
  ['put -- b -1'],
  ['put a --ignore-value --prev-kv'],
  ['put a --ignore-value x'],
  ['get a'],
  ['get a z'],
  ['get a --rev=2'],
  ['get a --rev 99'],
  ['get nothing'],
  ['get --prefix --keys-only --order DESCEND --sort-by=version b'],
  ['get --from-key a --limit 1'],
  ['get a --consistency=s --hex'],
  ['get a --consistency=x'],
  ['get a --sort-by=colour'],
  ['get a b --prefix'],
  ['get --prefix --from-key a'],
  ['get'],
  ['get a --print-value-only'],
  ['get a z --count-only'],
  ['get a z --stream --limit=2'],
  ['get a z --max-mod-rev=-1'],
  ['get a --max-request-bytes=3'],
  ['get a --max-request-bytes=2'],
  ['get a --max-recv-bytes=5'],
  ['get a --stream --max-request-bytes=2'],
  ['lease keep-alive 77'],
  ['txn', txn],
  ['txn', txn],
  ['txn', 'size("t") = "0"\n\n\n\n'],
  ['txn', 'ver("t") = "0"\n'],
  ['lease timetolive 77'],
  ['lease revoke 77'],
  ['lease revoke xyz'],
  ['lease grant x'],
  ['lease list'],
  ['lease keep-alive --once 77'],
  ['del a --prev-kv'],
  ['del nothing'],
  ['del --prefix b'],
  ['put gone', ''],
  ['compact 3'],
  ['watch a --rev=1'],
  ['watch a --rev=-1'],
  ['watch b a'],
];

test('the subcommands print the same output and exit with the same code as etcdctl', async t => {
  const binaries = await requireEtcd(t);
  if (binaries === undefined) return;
  const first = await startTestCluster(t, { members: 1 });
  const second = await startTestCluster(t, { members: 1 });
  const differences: object[] = [];
  for (const format of FORMATS) {
    for (const [line, input = ''] of program) {
      // kvorum keeps its decimal IDs, and fails a watch only when it has an event to print as a table.
      if ((format === 'fields' && line.includes('--hex')) || (format === 'table' && line.startsWith('watch'))) continue;
      const words = line.split(' ');
      const args = [words[0] as string, ...ETCDCTL_TIMEOUT_FLAGS, '-w', format, ...words.slice(1)];
      const [theirs, ours]: [ProcessResult, ProcessResult] = await Promise.all([
        ended(start(t, [binaries.control], first.endpoints[0] as string, args, input)),
        withStandardInput(input, () => runInProcess(second.endpoints[0] as string, args)),
      ]);
      const isSame = ours.out === theirs.out && ours.code === theirs.code;
      // The error text on stderr may differ from etcdctl's.
      if (!isSame || (ours.error === '') !== (ours.code === 0)) differences.push({ line, format, theirs, ours });
    }
  }
  assert.deepEqual(differences, []);
});

test('lease and watch print the same output as etcdctl', async t => {
  const binaries = await requireEtcd(t);
  if (binaries === undefined) return;
  const cluster = await startTestCluster(t, { members: 1 });
  const client = cluster.client();
  const [endpoint = ''] = cluster.endpoints;
  const run = (...args: string[]): Promise<ProcessResult> => runInProcess(endpoint, args);

  const lease = await client.leaseGrant({ ttlSeconds: 500 });
  await client.put('leased', 'v', { lease });
  const id = lease.id.toString(16);
  for (const format of FORMATS) {
    for (const words of [['timetolive', id, '--keys'], ['list'], ['keep-alive', id, '--once']]) {
      const args = ['lease', ...words, '-w', format];
      const theirs: ProcessResult = await ended(
        start(t, [binaries.control], endpoint, [...args, ...ETCDCTL_TIMEOUT_FLAGS]),
      );
      // The remaining TTL may drop by a second between the two commands.
      const steady = (text: string): string => text.replace(/remaining\(\d+s\)|"(ttl|TTL)" ?: ?\d+/, 'LEFT');
      assert.equal(steady((await run(...args)).out), steady(theirs.out), args.join(' '));
    }
  }

  for (const format of ['simple', 'json', 'fields', 'protobuf']) {
    const { revision } = await client.put('watched/a', '1');
    await client.put('watched/a', '2');
    await client.delete('watched/a');
    const args = [
      'watch',
      '--prefix',
      'watched/',
      '--rev',
      String(revision),
      '--prev-kv',
      '-w',
      format,
      ...ETCDCTL_TIMEOUT_FLAGS,
    ];
    const watching = [[binaries.control] as const, kvorum].map(tool =>
      untilDeleted(start(t, tool, endpoint, args), format),
    );
    const shown: string[] = await Promise.all(watching);
    assert.equal(shown[1], shown[0], format);
  }
});

/** Returns the output of a watch once it includes the deletion, and kills the process. */
async function untilDeleted(watch: RunningCommand, format: string): Promise<string> {
  const last = {
    simple: /DELETE\n.*\n.*\n.*\n\n$/,
    json: /"type":1.*\n$/,
    fields: /DELETE\n[\s\S]*"Lease" : 0\n$/,
    // An event's type, 1, before its key-value.
    protobuf: { test: (text: string) => text.includes('\b\u0001\u0012') },
  };
  await watch.waitFor('the deletion', () => last[format as keyof typeof last].test(outputOf(watch)));
  await watch.stop();
  return outputOf(watch);
}

test('watch -i starts a watch for each input line, like etcdctl', async t => {
  const binaries = await requireEtcd(t);
  if (binaries === undefined) return;
  const cluster = await startTestCluster(t, { members: 1 });
  const [endpoint = ''] = cluster.endpoints;
  await cluster.client().put('a b', '1');
  const session = async (tool: Tool): Promise<ProcessResult> => {
    const watch = start(t, tool, endpoint, ['watch', '-i', ...ETCDCTL_TIMEOUT_FLAGS]);
    const shows = async (line: string, expected: string): Promise<void> => {
      const from = watch.stdout.length;
      watch.child.stdin.write(`${line}\n`);
      await watch.waitFor(expected, () => watch.stdout.includes(expected, from));
    };
    await shows('watch "a b" --rev 1', 'PUT\na b\n1\n');
    await shows('watch --prefix a --rev=1 -- printenv ETCD_WATCH_KEY', '"a b"\n');
    await shows('progress', 'progress notify: 2\nprogress notify: 2\n');
    watch.child.stdin.end('unwatch\nwatch\nwatch a b --prefix\n');
    return await ended(watch);
  };
  const [theirs, ours] = await Promise.all([session([binaries.control]), session(kvorum)]);
  assert.deepEqual([ours.code, ours.out], [theirs.code, theirs.out]);
  const invalid = (text: string): number => text.match(/^Invalid command /gm)?.length ?? 0;
  assert.deepEqual([invalid(ours.error), invalid(theirs.error)], [3, 3]);
});

test('get --snapshot answers random requests as the etcd that wrote the file', async t => {
  if ((await requireEtcd(t)) === undefined) return;
  const etcd = await startEtcd({ members: 1 });
  t.after(() => etcd.stop());
  await compareWithServer(t, etcd.endpoints[0] as string);

  // Taking the snapshot has committed every write to the database file.
  const all = ['--prefix', '', '-w', 'yaml'];
  const expected = await get(...all, '--endpoints', etcd.endpoints.join(), ...ETCDCTL_TIMEOUT_FLAGS);
  await etcd.kill(0);
  const database = join(etcd.members[0]?.dataDirectory as string, 'member', 'snap', 'db');
  assert.deepEqual(await get(...all, '--snapshot', database), expected);
});

test('etcdctl finds the cluster of exec, whose exit code is that of the command', async t => {
  if (requirePeer(t, 'etcdctl') === undefined) return;
  const etcdctl = `etcdctl ${ETCDCTL_TIMEOUT_FLAGS.join(' ')}`;
  const script = `${etcdctl} put greeting hello && ${etcdctl} get greeting --print-value-only && exit 3`;
  const { code, stdout, stderr } = await runKvorum(['exec', '--members', '1', '--', 'sh', '-c', script]);
  // etcdctl warns about ETCDCTL_API, which older releases need.
  assert.deepEqual([code, stdout, stderr.replace(/.*ETCDCTL_API.*\n/g, '')], [3, 'OK\nhello\n', '']);
});

test('exec --tls passes the certificates to etcdctl', async t => {
  if (requirePeer(t, 'etcdctl') === undefined) return;
  const health = ['etcdctl', ...ETCDCTL_TIMEOUT_FLAGS, 'endpoint', 'health'];
  const { code, stdout, stderr } = await runKvorum(['exec', '--members=1', '--tls', '--', ...health]);
  assert.equal(code, 0, stderr);
  assert.match(stdout + stderr, /https:.*is healthy/);
});
