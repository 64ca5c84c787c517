/** etcdctl's flags for tokens, message sizes and discovery. */
import assert from 'node:assert/strict';
import dns from 'node:dns/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { controlCommand } from '../../src/cli/control/subcommands.js';
import { memberCommand } from '../../src/cli/member/command.js';
import { snapshotCommand } from '../../src/cli/snapshot/command.js';
import { useTestCluster } from '../support/cluster.js';
import { temporaryDirectory } from '../support/directory.js';
import { runSubcommand } from '../support/subcommand.js';
import { ETCDCTL_TIMEOUT_FLAGS } from '../support/timeouts.js';

const fixture = useTestCluster({ members: 1, bcryptCost: 4 });
const get = controlCommand('get');
const watch = controlCommand('watch');

async function exitCodeOf(command: typeof get, ...args: string[]): Promise<number> {
  return (await runSubcommand(command, ...args, `--endpoints=${fixture.cluster.endpoints}`, ...ETCDCTL_TIMEOUT_FLAGS))
    .code;
}

test('--auth-jwt-token authenticates a command, and an invalid token ends it', async t => {
  const { client, cluster } = fixture;
  await client.user.add('root', 'secret');
  await client.user.grantRole('root', 'root');
  await client.auth.enable();
  const body = JSON.stringify({ name: 'root', password: 'secret' });
  const login = await fetch(`${cluster.endpoints[0]}/v3/auth/authenticate`, { method: 'POST', body });
  const flag = `--auth-jwt-token=${((await login.json()) as { token: string }).token}`;
  assert.equal(await exitCodeOf(get, 'a'), 1);
  assert.equal(await exitCodeOf(get, 'a', flag), 0);
  assert.equal(await exitCodeOf(memberCommand, 'list', flag), 0);
  assert.equal(await exitCodeOf(snapshotCommand, 'save', join(temporaryDirectory(t), 'saved.db'), flag), 0);
  for (const token of ['wrong.1', 'two\nlines'])
    assert.equal(await exitCodeOf(get, 'a', `--auth-jwt-token=${token}`), 1);
  assert.equal(await exitCodeOf(watch, 'a', '--auth-jwt-token=wrong.1'), 5);
  assert.equal(await exitCodeOf(controlCommand('lock'), 'a', '--auth-jwt-token=wrong.1'), 1);
});

test('--max-request-bytes and --max-recv-bytes fail a command with a larger message', async () => {
  const put = controlCommand('put');
  assert.equal(await exitCodeOf(put, 'a', 'v'.repeat(100), '--max-request-bytes=104'), 1);
  assert.equal(await fixture.client.get('a'), undefined);
  assert.equal(await exitCodeOf(put, 'a', 'v'.repeat(100), '--max-request-bytes=105'), 0);
  assert.equal(await exitCodeOf(get, 'a', '--max-recv-bytes=200'), 0);
  assert.equal(await exitCodeOf(get, 'a', '--max-recv-bytes=100'), 1);
  assert.equal(await exitCodeOf(watch, 'a', '--rev=1', '--max-recv-bytes=100'), 5);
});

test('--discovery-srv takes the endpoints from SRV records, and fails without a usable one', async t => {
  const { hostname: name, port } = new URL(fixture.cluster.endpoints[0] as string);
  t.mock.method(dns, 'resolveSrv', async (query: string) => {
    if (query === '_etcd-client-blue._tcp.example.test') return [{ name, port }];
    throw new Error(`querySrv ENOTFOUND ${query}`);
  });
  const flags = ['-d', 'example.test', '--discovery-srv-name=blue'];
  await fixture.client.put('a', 'found');
  assert.equal((await runSubcommand(get, 'a', ...flags, ...ETCDCTL_TIMEOUT_FLAGS)).out, 'a\nfound\n');
  assert.equal(await exitCodeOf(get, 'a', ...flags, '--insecure-discovery=false'), 1);
  assert.equal(await exitCodeOf(get, 'a', '-d', 'example.test'), 1);
  assert.equal(await exitCodeOf(get, 'a', ...flags, '--endpoints=127.0.0.1:1'), 1);
});
