/**
 * Runs the same random auth programs on a real etcd and on kvorum. Compares every response, including header and auth
 * revisions, and finally the stored state.
 */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { requireEtcd } from '../support/etcd.js';
import { describeMessage } from '../support/messages.js';
import { requireEvents } from '../support/required-events.js';
import { seeds } from '../support/seeds.js';
import { generateProgram, LEASE_IDS, ROLE_NAMES, type Step, USER_NAMES } from './programs.js';
import { ServerGroup } from './server-group.js';
import { signingKeys } from './signing-keys.js';

const SEEDS = seeds(2, 8);
const KEEPER_IS_ROOT = { user: 'keeper', role: 'root' };

const EXPECTED_RESULTS = [
  '0 ',
  '3 etcdserver: user name is empty',
  '7 etcdserver: permission denied',
  '16 etcdserver: invalid auth token',
  '3 etcdserver: authentication failed, invalid user ID or password',
  '3 etcdserver: role name is empty',
  '9 etcdserver: user name already exists',
  '9 etcdserver: user name not found',
  '9 etcdserver: role name already exists',
  '9 etcdserver: role name not found',
  '9 etcdserver: role is not granted to the user',
  '9 etcdserver: permission is not granted to the role',
  '3 etcdserver: invalid auth management',
  '9 etcdserver: authentication is not enabled',
  '9 etcdserver: root user does not exist',
  '9 etcdserver: root user does not have root role',
];

test('kvorum and etcd respond identically to random auth programs', { concurrency: true }, t =>
  Promise.all([
    t.test('simple tokens', subtest => compare(subtest, [], [])),
    t.test('signed tokens', compareSignedTokens),
  ]).then(() => {}),
);

async function compareSignedTokens(t: TestContext): Promise<void> {
  const keys = await signingKeys();
  t.after(keys.remove);
  await compare(t, ['--auth-token', keys.authToken], ['3 etcdserver: revision of auth store is old']);
}

async function compare(t: TestContext, flags: string[], extra: string[]): Promise<void> {
  if ((await requireEtcd(t)) === undefined) return;
  await using servers = await ServerGroup.start(flags);
  for (const [call, request] of [
    ['UserAdd', { name: 'keeper', password: 'keeper' }],
    ['UserGrantRole', KEEPER_IS_ROOT],
  ] as const) {
    await servers.send('', call, request);
  }
  servers.setTokens('forger', 'no.token.of.these');
  for (const seed of SEEDS) {
    const program = generateProgram(seed);
    const run: Step[] = [];
    for (const step of program) {
      run.push(step);
      await runStep(servers, step);
      if (servers.differences.length > 0) break;
    }
    if (servers.differences.length === 0) await compareState(servers);
    if (servers.differences.length > 0) {
      assert.fail(`program seed ${seed}\n${run.map(describeStep).join('\n')}\n${servers.differences.join('\n')}`);
    }
    await cleanUp(servers);
  }
  t.diagnostic(`${servers.requestCount} calls`);
  for (const [name, count] of servers.known) t.diagnostic(`known difference "${name}": ${count} times`);
  requireEvents(t, [], [...EXPECTED_RESULTS, ...extra]).countAll(servers.responses);
}

async function runStep(servers: ServerGroup, { identity, call, request }: Step): Promise<void> {
  if (call === 'Authenticate') return servers.login(String(request.name), String(request.password), identity);
  // etcd can keep reading a user that was changed and deleted in one backend batch. Hash commits the batch.
  if (call === 'UserDelete') await servers.send(identity, 'Hash', {});
  await servers.send(identity, call, request);
  // While auth is disabled, the role root can be deleted, which also revokes it from `keeper`.
  if (call === 'RoleDelete' && request.role === 'root') await servers.send('', 'UserGrantRole', KEEPER_IS_ROOT);
}

/** Reads, and thereby compares, all stored state as `keeper`. */
async function compareState(servers: ServerGroup): Promise<void> {
  await servers.login('keeper');
  const send = (...[call, request]: [Step['call'], Step['request']]) => servers.send('keeper', call, request);
  await send('AuthStatus', {});
  await send('UserList', {});
  await send('RoleList', {});
  for (const name of USER_NAMES) await send('UserGet', { name });
  for (const role of ROLE_NAMES) await send('RoleGet', { role });
  await send('Range', { key: Buffer.from([0]), range_end: Buffer.from([0]) });
}

async function cleanUp(servers: ServerGroup): Promise<void> {
  const send = (call: Step['call'], request: Step['request']) =>
    runStep(servers, { identity: 'keeper', call, request });
  await send('AuthDisable', {});
  for (const name of USER_NAMES) await send('UserDelete', { name });
  for (const role of ROLE_NAMES) await send('RoleDelete', { role });
  for (const ID of LEASE_IDS) await send('LeaseRevoke', { ID });
  await send('DeleteRange', { key: Buffer.from([0]), range_end: Buffer.from([0]) });
  for (const name of [...USER_NAMES, 'nobody', ''])
    for (const form of [name, `${name} before`]) servers.clearTokens(form);
}

function describeStep({ identity, call, request }: Step, index: number): string {
  return `  ${index + 1}. ${identity || 'anonymous'}: ${call} ${describeMessage(request)}`;
}
