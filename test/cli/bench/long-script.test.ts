/** `kvorum bench --script` as a user runs it: what it counts, what it leaves, and scripts that cannot be measured. */
import assert from 'node:assert/strict';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { pages } from '../../docs/pages.js';
import { startKvorum } from '../../support/command.js';
import { temporaryDirectory } from '../../support/directory.js';
import { requireEtcd } from '../../support/etcd.js';
import { packageRoot } from '../../support/package-root.js';
import { eventually } from '../../support/wait.js';
import { bench, countCalls, PUT, SHORT_GOAL, startInFolder } from './script-support.js';

const JOBS = join(packageRoot, 'examples', 'workload', 'jobs.mjs');
const ETCD3 = pathToFileURL(join(packageRoot, 'node_modules/etcd3/lib/index.js'));

test('bench --script counts each call, stays in its namespace, ends its workers and cleans up', async t => {
  const { cwd, client, run } = await startInFolder(t);
  await client.put('claim/0', 'mine');
  const { code, report, stderr } = await run(
    `import { appendFileSync } from 'node:fs';
    export async function setup({ client, prefix, signal }) {
      console.log('setup in ' + prefix);
      signal.addEventListener('abort', () => appendFileSync('ended', 'once'));
      return await client.leaseGrant({ ttlSeconds: 600 });
    }
    export default async function ({ client, iteration, data }) {
      const key = 'claim/' + (iteration % 10);
      await client.txn({ compare: [{ key, version: 0 }], success: [{ put: key, value: 'x', lease: data.id }] });
      await client.txn({ success: [{ get: key }] });
      await client.put('lost', 'x', { lease: 1n }).catch(() => {});
    }`,
    ...['--total', '40', '--clients', '4', '--allow-errors'],
  );
  assert.equal(code, 0, stderr);
  assert.deepEqual(countCalls(report), { Txn: [80, 0, 30], Put: [0, 40, undefined] });
  const { requests, seconds, script, stagesMs, serverMicros } = report.outcomes[0]!;
  assert.deepEqual([requests, Math.round(script!.writesPerSecond! * seconds)], [40, 80]);
  assert.ok(stagesMs !== undefined && serverMicros !== undefined);
  assert.match(stderr, /^setup in bench\/\w{4}\/\n$/);
  assert.equal(readFileSync(join(cwd, 'ended'), 'utf8'), 'once');
  const keys = [...(await client.getAll({ prefix: '' }))].map(({ key, value }) => [key, value]);
  assert.deepEqual([keys, await client.leases()], [[['claim/0', 'mine']], []]);
});

test('bench --script --rate gives the verdict of the check, and compares with its own baseline', async t => {
  const { cwd, run } = await startInFolder(t);
  const reached = await run(PUT, ...SHORT_GOAL);
  const { isReached, offered } = reached.report.verdicts![0]!;
  assert.deepEqual([reached.code, offered.started + offered.unsent], [isReached ? 0 : 1, 20]);
  writeFileSync(join(cwd, 'before.json'), reached.stdout);
  const missed = await run(PUT, ...SHORT_GOAL, '--max-p99', '0', '--baseline', 'before.json');
  assert.deepEqual([missed.code, missed.report.verdicts?.[0]?.isReached], [1, false]);
  assert.ok(missed.report.baseline!.figures.length > 0);
  const closed = await run(PUT, '--total', '1', '--baseline', 'before.json');
  assert.deepEqual([closed.code, closed.stdout], [1, '']);
});

test('an iteration that throws fails the run, and the report has the line of the first error', async t => {
  const { run } = await startInFolder(t);
  const source = `export default async function ({ client, iteration }) {
    await client.put('a', 'b');
    if (iteration % 5 === 4) await client.put('a', 'b', { lease: 1n });
  }`;
  const { code, report } = await run(source, '--total', '20', '--clients', '1');
  const { requests, errors, script } = report.outcomes[0]!;
  assert.deepEqual([code, requests, errors.map(({ status, count }) => [status, count])], [1, 16, [[5, 4]]]);
  assert.match(script!.firstError!, /^s\.mjs:3: EtcdError: /);
});

test('a script that only computes is the limit, and the cluster is not', async t => {
  const { run } = await startInFolder(t);
  const source = `export default async function ({ client }) {
    for (const end = performance.now() + 100; performance.now() < end; );
    await client.get('a', { serializable: true });
  }`;
  const { code, report } = await run(source, '--rate', '100', '--seconds', '4', '--warmup', '0');
  const kinds = report.verdicts![0]!.causes.map(({ kind }) => kind).filter(kind => kind !== 'other-programs');
  assert.deepEqual([code, kinds], [1, ['script']]);
});

test('a script that cannot be measured gets one line and no report', { concurrency: 2 }, async t => {
  const cases = {
    'never resolves': ['export default () => new Promise(() => {})', /did not end within 15 s/],
    'has a syntax error': ['export default () => {\n  const = 1;\n}', /s\.mjs:2: SyntaxError/],
    'is UTF-16': [Buffer.from(`\ufeff${PUT}`, 'utf16le'), /not valid UTF-8/],
    'has no default export': ['export function setup() {}', /default export/],
    'throws in setup': [`export function setup() {\n  throw new Error('no');\n}\n${PUT}`, /s\.mjs:2: Error: no/],
    'makes no request': ['export default async () => {}', /made no request/],
    'throws in teardown': [`${PUT}\nexport function teardown() {\n  throw new Error('no');\n}`, /s\.mjs:3: Error: no/],
    'exits in teardown': [`${PUT}\nexport const teardown = () => process.exit(0);`, /process\.exit/],
    'throws in a listener of signal': [
      `export const setup = ({ signal }) => signal.addEventListener('abort', async () => {
        await new Promise(setImmediate);
        throw new Error('no');
      });\n${PUT}`,
      /s\.mjs:3: Error: no/,
    ],
    'has a step for each iteration': [
      "export default ({ step }) => { for (let n = 0; n <= 100; n++) step('key ' + n, () => {}).catch(() => {}); }",
      /'key 100'/,
    ],
    exits: ['export default () => process.exit(0)', /process\.exit/],
    'leaves a rejection unhandled': [
      `export const setup = () => void Promise.reject(new Error('no'));\n${PUT}`,
      /unhandled/,
    ],
  } as const;
  const check = ([name, [source, message]]: [string, readonly [string | Buffer, RegExp]]) =>
    t.test(name, async t => {
      const { client, run } = await startInFolder(t);
      const { code, stdout, stderr } = await run(source, ...SHORT_GOAL);
      assert.deepEqual([code, stdout, (await client.getAll({ prefix: '' })).count], [1, '', 0]);
      assert.match(stderr, /^(Benchmarking .*\n\n)?kvorum: .*\n$/);
      assert.match(stderr, message);
    });
  await Promise.all(Object.entries(cases).map(check));
});

test('a script with a byte order mark and CRLF runs like a clean one', async t => {
  const { run } = await startInFolder(t);
  const { report } = await run(`\ufeff// A comment.\r\n${PUT}\r\n`, '--total', '3');
  assert.deepEqual(countCalls(report), { Put: [3, 0, undefined] });
});

test('a script can use another client, with TLS and a login that may only use bench/', async t => {
  const { client, run } = await startInFolder(t, { tls: true, bcryptCost: 4 });
  await client.user.add('root', 'secret');
  await client.user.grantRole('root', 'root');
  await client.role.add('load');
  await client.role.grantPermission('load', { prefix: 'bench/' }, 'readwrite');
  await client.user.add('alice', 'secret');
  await client.user.grantRole('alice', 'load');
  await client.auth.enable();
  const flags = ['--user', 'alice:secret', '--total', '5'];
  assert.deepEqual(countCalls((await run(PUT, ...flags)).report), { Put: [5, 0, undefined] });
  const source = `import etcd3 from '${ETCD3}';
    export function setup({ endpoints, prefix, tls, username, password, signal }) {
      const credentials = { rootCertificate: Buffer.from(tls.ca) };
      // Node.js 26 rejects the IP address that grpc-js would send as the TLS server name.
      const hosts = endpoints.map(endpoint => endpoint.replace('127.0.0.1', 'localhost'));
      const other = new etcd3.Etcd3({ hosts, credentials, auth: { username, password } });
      signal.addEventListener('abort', () => other.close());
      return other.namespace(prefix);
    }
    export default ({ data, iteration }) => data.put('key/' + iteration).value('x');`;
  const { code, report, stderr } = await run(source, ...flags);
  const { seconds, script } = report.outcomes[0]!;
  assert.deepEqual([code, script?.methods, Math.round(script!.writesPerSecond! * seconds)], [0, [], 5], stderr);
});

test('a script stops before it fills the quota', async t => {
  const { client, run } = await startInFolder(t, { quotaBackendBytes: 16 * 2 ** 20 });
  const source = "export default ({ client }) => client.put('a', Buffer.alloc(100_000))";
  const { code, report } = await run(source, '--total', '1000', '--clients', '4');
  assert.deepEqual([code, report.limits?.[0]?.kind, report.outcomes[0]?.errors], [1, 'quota', []]);
  assert.deepEqual(await client.alarms(), []);
});

test('Ctrl-C tears a script down, and deletes its keys and leases', async t => {
  const { cwd, client, save } = await startInFolder(t);
  const source = `import { writeFileSync } from 'node:fs';
    export async function setup({ client, signal }) {
      await client.lease({ ttlSeconds: 600 });
      return signal;
    }
    export const teardown = ({ data: signal }) => signal.aborted && writeFileSync('ended', '');
    ${PUT}`;
  const command = startKvorum(t, ['bench', ...save(source), '--seconds', '600', '--clients', '4'], { cwd });
  const countKeys = async () => (await client.getAll({ prefix: '' }, { countOnly: true })).count;
  await eventually(countKeys, count => count > 0);
  const { code } = await command.stop('SIGINT');
  assert.deepEqual(
    [code, await countKeys(), await client.leases(), existsSync(join(cwd, 'ended'))],
    [130, 0, [], true],
  );
});

test('the job queue makes the same calls and writes on kvorum and on etcd', async t => {
  const etcd = await requireEtcd(t);
  if (etcd === undefined) return;
  const flags = ['--script', JOBS, '--vs', etcd.server, '--members', '1', '--pairs', '2', '--total', '20'];
  const { code, report, stderr } = await bench(temporaryDirectory(t), flags);
  assert.equal(code, 0, stderr);
  const counts = report.cells[0]!.pairs.flat().map(({ script, seconds }) => [
    script!.earlierIterations,
    script!.methods.find(({ method }) => method === 'Txn')?.calls,
    Math.round(script!.writesPerSecond! * seconds),
  ]);
  assert.deepEqual(
    counts,
    [0, 0, 20, 20].map(earlier => [earlier, 40, 60]),
  );
});

test('the scripts in the text of the guide write, and leave no key', async t => {
  const { client, run } = await startInFolder(t);
  const { blocks } = pages.find(({ path }) => path === 'docs/workload.md')!;
  const writes: number[] = [];
  for (const { text } of blocks.filter(({ language }) => language === 'js')) {
    const { code, stderr, report } = await run(text.replace("'etcd3'", `'${ETCD3}'`), '--total', '5');
    assert.equal(code, 0, stderr);
    const { script, seconds } = report.outcomes[0]!;
    writes.push(Math.round(script!.writesPerSecond! * seconds));
  }
  assert.deepEqual([writes, (await client.getAll({ prefix: '' })).count], [[10, 5], 0]);
});

test("the job queue's hot key is named as contention", async t => {
  const { cwd } = await startInFolder(t);
  const flags = ['--script', JOBS, '--running', '--total', '60', '--clients', '30'];
  const { report } = await bench(cwd, flags, { MISTAKE: 'hot-key' });
  assert.equal(report.limits?.[0]?.kind, 'contention');
});
