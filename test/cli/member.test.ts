/** `kvorum member` against a running cluster, and its errors. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { startCluster } from 'kvorum';
import { memberCommand } from '../../src/cli/member.js';
import { StartError } from '../../src/host/start-error.js';
import { runSubcommand } from '../support/subcommand.js';

async function run(...args: string[]): Promise<string> {
  const { code, out, error } = await runSubcommand(memberCommand, ...args);
  assert.equal(code, 0);
  return out + error;
}

test('a learner is added, started, promoted and removed', async () => {
  await using cluster = await startCluster({ members: 1, strictReconfigCheck: false, logLevel: 'silent' });
  const endpoints = `--endpoints=${new URL(cluster.endpoints[0] as string).host}`;
  await cluster.client().put('k', 'v');
  const added = await run('add', '--learner', endpoints);
  const [, id = '', name = '', url = ''] = /^added ([0-9a-f]+) {2}(\S+) {2}(http:\S+) {2}learner\n$/.exec(added) ?? [];
  assert.notEqual(id, '', added);
  assert.equal(await run('list', endpoints).then(text => text.includes(`${id}  ${name}  ${url}  learner`)), true);
  // The leader rejects the promotion until the learner has caught up.
  for (;;) {
    try {
      assert.equal(await run('promote', id, endpoints), `promoted ${id}\n`);
      break;
    } catch (error) {
      assert.match((error as Error).message, /in sync with leader/);
    }
  }
  assert.equal(await run('remove', id, endpoints), `removed ${id}\n`);
  assert.equal((await run('list', endpoints)).split('\n').length, 2);
});

test('member reports invalid arguments and server errors as StartError', async () => {
  const assertRejected = (expected: RegExp, ...args: string[]) =>
    assert.rejects(run(...args), (error: Error) => error instanceof StartError && expected.test(error.message));
  await assertRejected(/^unknown command member grow; there are list, add/, 'grow');
  await assertRejected(/^member remove takes one ID/, 'remove');
  await assertRejected(/invalid member ID xyz/, 'remove', 'xyz');
  await assertRejected(/no connection to 127\.0\.0\.1:1/, 'list', '--endpoints=127.0.0.1:1');
  await using cluster = await startCluster({ members: 1, logLevel: 'silent' });
  const endpoints = `--endpoints=${new URL(cluster.endpoints[0] as string).host}`;
  await assertRejected(/^etcdserver: member not found$/, 'remove', 'abc', endpoints);
});
