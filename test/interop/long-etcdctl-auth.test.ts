/**
 * Compares etcdctl's auth, user and role commands, and its other commands for users with few permissions, between
 * kvorum and a real etcd.
 */
import { test } from 'node:test';
import { compareScenarios, type ScenarioRunner } from '../support/etcdctl-scenarios.js';

const FORMATS = ['simple', 'json', 'fields', 'table'] as const;

async function users(runner: ScenarioRunner): Promise<void> {
  await runner.run('user', 'list');
  await runner.run('user', 'add', 'ann:secret');
  await runner.run('user', 'add', 'ann:secret');
  await runner.run('user', 'add', 'ben', '--new-user-password=secret', '-w', 'json');
  await runner.command({ flags: ['user', 'add', 'cid', '--interactive=false'], input: 'secret\n' });
  await runner.run('user', 'add', 'dan', '--no-password', '-w', 'fields');
  await runner.run('user', 'add', 'eve', '--no-password', '-w', 'table');
  await runner.run('user', 'add', ':secret');
  await runner.run('user', 'add');
  await runner.run('user', 'add', `long:${'x'.repeat(73)}`);
  await runner.run('role', 'add', 'one');
  await runner.run('role', 'add', 'two');
  await runner.run('role', 'grant-permission', 'one', 'read', 'key');
  await runner.run('user', 'grant-role', 'ann', 'two');
  await runner.run('user', 'grant-role', 'ann', 'one', '-w', 'json');
  await runner.run('user', 'grant-role', 'ann', 'one');
  await runner.run('user', 'grant-role', 'ann', 'three');
  await runner.run('user', 'grant-role', 'zoe', 'one');
  await runner.run('user', 'grant-role', 'ann');
  for (const format of FORMATS) {
    await runner.run('user', 'list', '-w', format);
    await runner.run('user', 'get', 'ann', '-w', format);
  }
  await runner.run('user', 'get', 'ann', '--detail');
  await runner.run('user', 'get', 'dan');
  await runner.run('user', 'get', 'zoe');
  await runner.run('user', 'revoke-role', 'ann', 'one');
  await runner.run('user', 'revoke-role', 'ann', 'one', '-w', 'json');
  await runner.run('user', 'revoke-role', 'zoe', 'one');
  await runner.command({ flags: ['user', 'passwd', 'ann', '--interactive=false'], input: 'other\n' });
  await runner.command({ flags: ['user', 'passwd', 'zoe', '--interactive=false'], input: 'other\n' });
  await runner.command({ flags: ['user', 'passwd', 'dan', '--interactive=false', '-w', 'json'], input: 'other\n' });
  for (const name of ['ann', 'ben', 'cid', 'dan', 'eve']) await runner.run('user', 'delete', name);
  await runner.run('user', 'delete', 'ann');
  await runner.run('user', 'delete', 'zoe', '-w', 'json');
  for (const name of ['one', 'two']) await runner.run('role', 'delete', name, '-w', 'json');
}

async function roles(runner: ScenarioRunner): Promise<void> {
  const grants: readonly (readonly string[])[] = [
    ['read', 'foo'],
    ['write', 'foo'],
    ['readwrite', 'foo'],
    ['read', 'a', 'c'],
    ['write', 'pre/', '--prefix=true'],
    ['readwrite', 'x', '--from-key=true'],
    ['read', '', '--prefix=true'],
    ['read', 'a', 'c', '--prefix=true'],
    ['read', 'c', 'a'],
    ['own', 'foo'],
    ['read'],
  ];
  await runner.run('role', 'list');
  await runner.run('role', 'add', 'one');
  await runner.run('role', 'add', 'one');
  await runner.run('role', 'add', 'two', '-w', 'json');
  await runner.run('role', 'add', '');
  await runner.run('role', 'add');
  for (const grant of grants) await runner.run('role', 'grant-permission', 'one', ...grant);
  await runner.run('role', 'grant-permission', 'none', 'read', 'foo');
  await runner.run('role', 'grant-permission', 'two', 'read', 'foo', '-w', 'json');
  for (const format of FORMATS) {
    await runner.run('role', 'list', '-w', format);
    await runner.run('role', 'get', 'one', '-w', format);
  }
  await runner.run('role', 'get', 'none');
  await runner.run('role', 'revoke-permission', 'one', 'foo');
  await runner.run('role', 'revoke-permission', 'one', 'foo');
  await runner.run('role', 'revoke-permission', 'one', 'a', 'c');
  await runner.run('role', 'revoke-permission', 'one', 'pre/', '--prefix=true');
  await runner.run('role', 'revoke-permission', 'one', 'x', '--from-key=true', '-w', 'json');
  await runner.run('role', 'revoke-permission', 'none', 'foo');
  await runner.run('role', 'get', 'one');
  await runner.run('role', 'delete', 'one');
  await runner.run('role', 'delete', 'one');
  await runner.run('role', 'delete', 'two', '-w', 'fields');
}

const AS_ROOT = ['--user=root:top'];
const AS_ANN = ['--user=ann', '--password=secret'];

async function enabled(runner: ScenarioRunner): Promise<void> {
  await runner.run('auth', 'status');
  await runner.run('auth', 'enable');
  await runner.run('user', 'add', 'root:top');
  await runner.run('user', 'add', 'ann:secret');
  await runner.run('user', 'add', 'dan', '--no-password');
  await runner.run('role', 'add', 'one');
  await runner.run('role', 'grant-permission', 'one', 'read', 'r/', '--prefix=true');
  await runner.run('role', 'grant-permission', 'one', 'readwrite', 'w/', '--prefix=true');
  await runner.run('user', 'grant-role', 'ann', 'one');
  await runner.run('put', 'r/1', 'readable');
  await runner.run('put', 'secret', 'hidden');
  await runner.run('get', 'r/1', ...AS_ANN);
  await runner.run('auth', 'enable');
  await runner.run('get', 'r/1');
  await runner.run('put', 'r/1', 'v');
  await runner.run('auth', 'enable');
  await runner.run('user', 'list');
  await runner.run('get', 'r/1', '--user=ann:wrong');
  await runner.run('get', 'r/1', '--user=zoe:secret');
  await runner.run('get', 'r/1', '--user=dan:x');
  await asUser(runner);
  await asAdministrator(runner);
  await runner.run('auth', 'disable', ...AS_ANN);
  await runner.run('auth', 'disable', ...AS_ROOT);
  await runner.run('auth', 'disable');
  await runner.run('auth', 'status', '-w', 'json');
  await runner.run('get', 'secret');
}

async function asUser(runner: ScenarioRunner): Promise<void> {
  const ann = (...flags: string[]) => runner.run(...flags, ...AS_ANN);
  await ann('get', 'r/', '--prefix');
  await ann('get', 'r/1', '--consistency=s', '-w', 'json');
  await ann('get', 'secret');
  await ann('get', '', '--prefix');
  await ann('put', 'w/1', 'written', '-w', 'json');
  await ann('put', 'r/1', 'overwritten');
  await ann('del', 'w/1', '--prev-kv');
  await ann('del', 'secret');
  await runner.command({ flags: ['txn', ...AS_ANN], input: 'ver("r/1") = "1"\n\nput w/2 in\n\nget w/2\n\n' });
  await runner.command({ flags: ['txn', ...AS_ANN], input: 'ver("r/1") = "1"\n\nput w/2 in\n\nget secret\n\n' });
  await runner.command({ flags: ['txn', ...AS_ANN], input: 'ver("secret") = "1"\n\nput w/2 in\n\n\n' });
  await ann('auth', 'enable');
  await ann('user', 'list');
  await ann('user', 'get', 'ann');
  await ann('user', 'get', 'root');
  await ann('user', 'add', 'eve:x');
  await runner.command({ flags: ['user', 'passwd', 'ann', '--interactive=false', ...AS_ANN], input: 'other\n' });
  await ann('role', 'get', 'one');
  await ann('role', 'get', 'root');
  await ann('role', 'add', 'mine');
  await ann('member', 'list');
  await ann('member', 'remove', '1234abcd');
  await ann('watch', 'secret');
  await ann('lock', 'secret/lock', 'echo', 'held');
  await ann('lock', 'w/lock', 'echo', 'held');
}

async function asAdministrator(runner: ScenarioRunner): Promise<void> {
  const root = (...flags: string[]) => runner.run(...flags, ...AS_ROOT);
  await root('auth', 'status');
  await root('auth', 'enable');
  await root('user', 'get', 'ann', '--detail');
  await root('get', '', '--prefix');
  await root('put', 'anything', 'goes');
  await root('user', 'delete', 'root');
  await root('user', 'revoke-role', 'root', 'root');
  await root('role', 'delete', 'root');
  await root('user', 'revoke-role', 'ann', 'one');
  await runner.run('get', 'r/1', ...AS_ANN);
  await root('user', 'grant-role', 'ann', 'one');
  await runner.run('get', 'r/1', ...AS_ANN);
  await runner.command({ flags: ['user', 'passwd', 'ann', '--interactive=false', ...AS_ROOT], input: 'other\n' });
  await runner.run('get', 'r/1', ...AS_ANN);
  await runner.run('get', 'r/1', '--user=ann:other');
  await root('role', 'delete', 'one', '-w', 'json');
  await runner.run('get', 'r/1', '--user=ann:other');
  await root('user', 'delete', 'ann', '-w', 'json');
  await runner.run('get', 'r/1', '--user=ann:other');
  await root('alarm', 'list');
  await root('endpoint', 'health');
  await root('member', 'list');
}

test('etcdctl auth, user and role print the same with kvorum as with etcd', t =>
  compareScenarios(t, { users, roles, enabled }, { members: 1, flags: ['--bcrypt-cost=4'] }));
