/** `kvorum get --snapshot FILE` answers as the server that wrote the file: kvorum, or a real etcd. */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { connect } from 'kvorum';
import { Prng } from '../../src/base/prng.js';
import { ExitCode } from '../../src/cli/control/errors.js';
import { controlCommand } from '../../src/cli/control/subcommands.js';
import { snapshotCommand } from '../../src/cli/snapshot.js';
import { samplePod, samplePodYaml } from '../kubernetes/values/samples.js';
import { startTestCluster } from '../support/cluster.js';
import { temporaryDirectory } from '../support/directory.js';
import { requireEtcd, startEtcd } from '../support/etcd.js';
import { isThorough, seeds } from '../support/seeds.js';
import { runSubcommand } from '../support/subcommand.js';

const KEYS = ['a', 'a/1', 'a/2', 'a/é', 'b', 'b/1', 'c'];
const WRITES = 40;
const COMPACT_REVISION = 10;
const TIMEOUTS = ['--dial-timeout=10m', '--command-timeout=10m'];

const get = (...args: string[]) => runSubcommand(controlCommand('get'), ...args);

function randomFlags(random: Prng): string[] {
  const pick = <Item>(...items: Item[]): Item => items[random.nextBelow(items.length)] as Item;
  const sometimes = (...flags: string[]): string[] => (random.nextBelow(4) === 0 ? flags : []);
  const revision = (): number => random.nextBelow(WRITES + 5);
  return [
    ...pick(
      [pick(...KEYS, '')],
      [pick('', 'a', 'a/'), '--prefix'],
      [pick(...KEYS), '--from-key'],
      ['a/', pick(...KEYS)],
    ),
    ...sometimes(`--rev=${revision()}`),
    ...sometimes(`--limit=${random.nextBelow(4)}`),
    // Equal versions have no defined order in etcd, and it sorts without the values if only keys are requested.
    ...sometimes(pick('--keys-only', '--count-only', '--sort-by=VALUE', '--sort-by=MODIFY', '--sort-by=CREATE')),
    ...sometimes(`--order=${pick('ASCEND', 'DESCEND')}`),
    ...sometimes(`--${pick('min', 'max')}-${pick('create', 'mod')}-rev=${revision()}`),
    ...['-w', 'fields'],
  ];
}

async function compareWithServer(t: TestContext, endpoint: string): Promise<void> {
  const client = connect({ endpoints: [endpoint] });
  t.after(() => client.close());
  const history = new Prng(1);
  for (let write = 0; write < WRITES; write++) {
    const key = KEYS[history.nextBelow(KEYS.length)] as string;
    await (history.nextBelow(5) === 0 ? client.delete(key) : client.put(key, String(history.nextUint32())));
  }
  await client.compact(COMPACT_REVISION);
  const path = join(temporaryDirectory(t), 'snapshot.db');
  await runSubcommand(snapshotCommand, 'save', path, '--endpoints', endpoint);
  const run = async (...args: string[]) => {
    const { code, out, error } = await get(...args);
    return {
      code,
      out: out.replace(/^"(ClusterID|MemberID|RaftTerm)".*\n/gm, ''),
      error: error.replace(`${path}: `, ''),
    };
  };
  for (const seed of seeds(30, 300)) {
    const flags = randomFlags(new Prng(seed));
    const expected = await run(...flags, '--endpoints', endpoint, ...TIMEOUTS);
    assert.deepEqual(await run(...flags, '--snapshot', path), expected, `SEEDS=${seed}: ${flags.join(' ')}`);
  }
}

test('get --snapshot answers random requests as the kvorum that wrote the file', async t => {
  await compareWithServer(t, (await startTestCluster(t, { members: 1 })).endpoints[0] as string);
});

if (isThorough) {
  test('get --snapshot answers random requests as the etcd that wrote the file', async t => {
    if ((await requireEtcd(t, '3.5')) === undefined) return;
    const etcd = await startEtcd({ members: 1, version: '3.5' });
    t.after(() => etcd.stop());
    await compareWithServer(t, etcd.endpoints[0] as string);

    // Taking the snapshot has committed every write to the database file.
    const all = ['--prefix', '', '-w', 'yaml'];
    const expected = await get(...all, '--endpoints', etcd.endpoints.join(), ...TIMEOUTS);
    await etcd.kill(0);
    const database = join(etcd.members[0]?.dataDirectory as string, 'member', 'snap', 'db');
    assert.deepEqual(await get(...all, '--snapshot', database), expected);
  });
}

test('get --snapshot decodes objects, and reports an unusable file or flag in one line', async t => {
  const directory = temporaryDirectory(t);
  const cluster = await startTestCluster(t, { members: 1 });
  const { revision } = await cluster.client().put('pod', samplePod('nginx'));
  const path = join(directory, 'snapshot.db');
  await runSubcommand(snapshotCommand, 'save', path, '--endpoints', cluster.endpoints.join());
  await cluster.close();
  assert.equal((await get('pod', '--snapshot', path, '-w', 'yaml')).out, `# pod\n${samplePodYaml('nginx', revision)}`);

  const bytes = readFileSync(path);
  const files = { changed: Buffer.from(bytes).fill(1, 9000, 9001), cut: bytes.subarray(0, 8192), text: 'text' };
  for (const [name, content] of Object.entries(files)) writeFileSync(join(directory, name), content);
  for (const name of [...Object.keys(files), 'missing', '.']) {
    const { code, out, error } = await get('pod', '--snapshot', join(directory, name));
    assert.deepEqual([code, out, error.split('\n').length], [ExitCode.Error, '', 2], name);
    assert.ok(error.includes(join(directory, name)), error);
  }
  assert.equal((await get('pod', '--snapshot', path, '--data-dir', directory)).code, ExitCode.BadArguments);
  assert.equal((await get('pod', '--snapshot')).code, ExitCode.BadArguments);
});
