/**
 * Transcript tests for the auth store: every command, its result and the resulting state must follow etcd's rules (the
 * order of checks, which changes increase the revision, and what is stored).
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { AuthStore } from '../../../src/member/auth/auth-store.js';
import { type Permission, PermissionType } from '../../../src/member/auth/records.js';
import { parseLoginIndex } from '../../../src/member/auth/simple-tokens.js';
import { type EtcdErrorCode, etcdErrorName } from '../../../src/wire/errors.js';
import { decode, encode } from '../../../src/wire/schema.js';
import { MemoryStateStore } from '../../support/memory-state-store.js';

const bytes = (text: string): Uint8Array => Buffer.from(text, 'latin1');
const PERMISSION_NAMES = ['READ', 'WRITE', 'READWRITE'];

class Fixture {
  store = new MemoryStateStore();
  auth = new AuthStore(this.store, 300);

  /** Runs one line, which is a command and its arguments, and returns the result. */
  run(line: string): string {
    const [command, ...words] = line.split(' ');
    const [first = '', second = '', third = ''] = words;
    const { auth } = this;
    switch (command) {
      case 'enable':
        return formatResult(auth.enable());
      case 'disable':
        auth.disable();
        return 'ok';
      case 'user+':
        return formatResult(auth.addUser(first, second === 'bad' ? undefined : bytes(second), second === 'none'));
      case 'user-':
        return formatResult(auth.deleteUser(first));
      case 'passwd':
        return formatResult(auth.changePassword(first, second === 'bad' ? undefined : bytes(second)));
      case 'grant':
        return formatResult(auth.grantRole(first, second));
      case 'revoke':
        return formatResult(auth.revokeRole(first, second));
      case 'role+':
        return formatResult(auth.addRole(first));
      case 'role-':
        return formatResult(auth.deleteRole(first));
      case 'allow':
        return formatResult(auth.grantPermission(first, permission(second, third)));
      case 'forbid':
        return formatResult(auth.revokePermission(first, permission('READ', second) as Permission));
      case 'login': {
        const outcome = auth.authenticate(first, second, Number(third));
        return typeof outcome === 'number' ? etcdErrorName(outcome) : `token ${outcome.token}`;
      }
      case 'token':
        return auth.tokens.use(first) ?? 'unknown';
      default:
        throw new Error(`unknown command ${command}`);
    }
  }

  /** Formats everything that the auth store has persisted. */
  state(): string {
    const on = this.store.get('auth', bytes('authEnabled'))?.[0] ?? '-';
    const revision = Buffer.from(this.store.get('auth', bytes('authRevision')) ?? []).readBigUInt64BE();
    const users = this.store.list('authUsers').map(([key, value]) => {
      const { name, password, roles, options } = decode('authpb.User', value);
      assert.deepEqual(Buffer.from(name), Buffer.from(key));
      return `${text(name)}:${text(password)}${options?.no_password === true ? '!' : ''}[${roles.join(',')}]`;
    });
    const roles = this.store.list('authRoles').map(([, value]) => {
      const { name, keyPermission } = decode('authpb.Role', value);
      const permissions = keyPermission.map(
        ({ permType, key, range_end: end }) =>
          `${PERMISSION_NAMES[permType]} ${text(key)}${end.length > 0 ? `..${text(end)}` : ''}`,
      );
      return `${text(name)}(${permissions.join(', ')})`;
    });
    return [`on=${on} rev=${revision}`, ...users, ...roles].join(' ').replaceAll('\0', '0');
  }
}

function formatResult(error: EtcdErrorCode | undefined): string {
  return error === undefined ? 'ok' : etcdErrorName(error);
}

/** Parses a permission for the range `a`, `a..c` or `a..` (from a on). */
function permission(type: string, range: string): Permission | undefined {
  if (range === '') return undefined;
  const [key = '', end] = range.split('..');
  const rangeEnd = end === undefined ? '' : end === '' ? '\0' : end;
  return { permType: PERMISSION_NAMES.indexOf(type), key: bytes(key), range_end: bytes(rangeEnd) };
}

function text(value: Uint8Array): string {
  return Buffer.from(value).toString('latin1');
}

/** Each step is [line, expected result, new state if it changes]. */
type Transcript = readonly (readonly [line: string, expected: string, state?: string])[];

function runTranscript(transcript: Transcript): Fixture {
  const fixture = new Fixture();
  let state = fixture.state();
  assert.equal(state, 'on=- rev=1');
  for (const [line, expected, after] of transcript) {
    assert.equal(fixture.run(line), expected, line);
    assert.equal(fixture.state(), after ?? state, `the state after ${line}`);
    state = after ?? state;
    // The persisted state must equal the in-memory state.
    const reopened = new AuthStore(fixture.store, 300);
    assert.equal(reopened.revision, fixture.auth.revision);
    assert.equal(reopened.enabled, fixture.auth.enabled);
    assert.deepEqual(reopened.userNames(), fixture.auth.userNames());
    for (const name of reopened.userNames()) assert.deepEqual(reopened.user(name), fixture.auth.user(name));
    for (const role of reopened.roleNames())
      assert.deepEqual(reopened.permissionsOf(role), fixture.auth.permissionsOf(role));
  }
  return fixture;
}

test("AuthStore returns etcd's results and stores etcd's state for user, role and permission changes", () => {
  const fixture = runTranscript([
    ['enable', 'RootUserNotExist'],
    ['user+  p', 'UserEmpty'],
    ['user+ bob bad', 'NoPasswordUser'],
    ['user+ bob p1', 'ok', 'on=- rev=2 bob:p1[]'],
    ['user+ bob p2', 'UserAlreadyExist'],
    ['user+ bob bad', 'UserAlreadyExist'],
    ['user+ cert none', 'ok', 'on=- rev=3 bob:p1[] cert:![]'],
    ['user- eve', 'UserNotFound'],
    ['passwd eve p', 'UserNotFound'],
    ['passwd bob bad', 'NoPasswordUser'],
    ['passwd bob p2', 'ok', 'on=- rev=4 bob:p2[] cert:![]'],
    ['passwd cert p2', 'ok', 'on=- rev=5 bob:p2[] cert:![]'],
    ['grant eve x', 'UserNotFound'],
    ['grant bob x', 'RoleNotFound'],
    ['role+ ', 'RoleEmpty'],
    ['role+ z', 'ok', 'on=- rev=6 bob:p2[] cert:![] z()'],
    ['role+ a', 'ok', 'on=- rev=7 bob:p2[] cert:![] a() z()'],
    ['role+ a', 'RoleAlreadyExist'],
    ['grant bob z', 'ok', 'on=- rev=8 bob:p2[z] cert:![] a() z()'],
    ['grant bob a', 'ok', 'on=- rev=9 bob:p2[a,z] cert:![] a() z()'],
    ['grant bob a', 'ok'],
    ['grant bob root', 'ok', 'on=- rev=10 bob:p2[a,root,z] cert:![] a() z()'],
    ['revoke eve a', 'UserNotFound'],
    ['revoke bob y', 'RoleNotGranted'],
    ['revoke bob root', 'ok', 'on=- rev=11 bob:p2[a,z] cert:![] a() z()'],
    ['allow a READ', 'PermissionNotGiven'],
    ['allow y READ', 'PermissionNotGiven'],
    ['allow y READ k', 'RoleNotFound'],
    ['allow y READ k..b', 'InvalidAuthMgmt'],
    ['allow a READ ..b', 'InvalidAuthMgmt'],
    ['allow a READ k..k', 'InvalidAuthMgmt'],
    ['allow a READ k..p', 'ok', 'on=- rev=12 bob:p2[a,z] cert:![] a(READ k..p) z()'],
    ['allow a WRITE b', 'ok', 'on=- rev=13 bob:p2[a,z] cert:![] a(WRITE b, READ k..p) z()'],
    ['allow a READWRITE k..p', 'ok', 'on=- rev=14 bob:p2[a,z] cert:![] a(WRITE b, READWRITE k..p) z()'],
    ['allow a READ k..', 'ok', 'on=- rev=15 bob:p2[a,z] cert:![] a(WRITE b, READWRITE k..p, READ k..0) z()'],
    ['allow a WRITE k..', 'ok', 'on=- rev=16 bob:p2[a,z] cert:![] a(WRITE b, READWRITE k..p, WRITE k..0) z()'],
    ['forbid a k', 'PermissionNotGranted'],
    ['forbid y k', 'RoleNotFound'],
    ['forbid a k..p', 'ok', 'on=- rev=17 bob:p2[a,z] cert:![] a(WRITE b, WRITE k..0) z()'],
    ['role- y', 'RoleNotFound'],
    ['role- z', 'ok', 'on=- rev=18 bob:p2[a] cert:![] a(WRITE b, WRITE k..0)'],
    ['user- bob', 'ok', 'on=- rev=19 cert:![] a(WRITE b, WRITE k..0)'],
  ]);
  assert.deepEqual(fixture.auth.roleNames(), ['a']);
});

test('enabling auth requires user root with role root, and neither can be removed while it is enabled', () => {
  const root = 'root:r[root]';
  const fixture = runTranscript([
    ['user+ root r', 'ok', 'on=- rev=2 root:r[]'],
    ['enable', 'RootRoleNotExist'],
    ['grant root root', 'ok', `on=- rev=3 ${root}`],
    ['login root abc 7', 'AuthNotEnabled'],
    ['enable', 'ok', `on=1 rev=3 ${root}`],
    ['enable', 'ok'],
    ['user- root', 'InvalidAuthMgmt'],
    ['revoke root root', 'InvalidAuthMgmt'],
    ['role- root', 'InvalidAuthMgmt'],
    ['role+ root', 'ok', `on=1 rev=4 ${root} root()`],
    ['role- root', 'InvalidAuthMgmt'],
    ['disable', 'ok', `on=0 rev=5 ${root} root()`],
    ['disable', 'ok'],
    ['role- root', 'ok', 'on=0 rev=6 root:r[]'],
    ['user- root', 'ok', 'on=0 rev=7'],
    ['enable', 'RootUserNotExist'],
  ]);
  fixture.run('role+ root');
  const [only] = fixture.auth.permissionsOf('root') ?? [];
  const everything = { permType: PermissionType.ReadWrite, key: new Uint8Array(0), range_end: new Uint8Array(1) };
  assert.deepEqual(only, everything);
});

test('a simple token is invalidated by its TTL, a password change, user deletion or disabling auth', () => {
  const fixture = new Fixture();
  const expectResult = (line: string, expected: string): void => assert.equal(fixture.run(line), expected, line);
  for (const line of ['user+ root r', 'grant root root', 'user+ bob p', 'user+ cert none', 'enable'])
    expectResult(line, 'ok');
  expectResult('login eve abc 10', 'AuthFailed');
  expectResult('login cert abc 10', 'AuthFailed');
  expectResult('login bob abc 11', 'token abc.11');
  expectResult('login bob  12', 'token ');
  expectResult('token abc.11', 'bob');
  expectResult('token abc.12', 'unknown');
  expectResult('role+ r', 'ok');
  expectResult('grant bob r', 'ok');
  expectResult('token abc.11', 'bob');
  expectResult('passwd bob q', 'ok');
  expectResult('token abc.11', 'unknown');

  fixture.auth.tokens.advance(1_000);
  expectResult('login bob abc 20', 'token abc.20');
  fixture.auth.tokens.advance(300_999);
  expectResult('token abc.20', 'bob');
  fixture.auth.tokens.advance(600_998);
  assert.equal(fixture.auth.tokens.size, 1);
  fixture.auth.tokens.advance(600_999);
  expectResult('token abc.20', 'unknown');
  fixture.auth.tokens.advance(602_000);
  assert.equal(fixture.auth.tokens.size, 0);

  expectResult('login bob abc 30', 'token abc.30');
  expectResult('login root abc 31', 'token abc.31');
  expectResult('user- bob', 'ok');
  expectResult('token abc.30', 'unknown');
  expectResult('token abc.31', 'root');
  expectResult('disable', 'ok');
  expectResult('enable', 'ok');
  expectResult('token abc.31', 'unknown');
});

test('parseLoginIndex returns an index only for a well-formed simple token', () => {
  const indexes = ['abc.17', '.17', 'abc', 'abc.', 'abc.1x', 'a.b.1', 'abc.-1', '', 'abc.0'].map(parseLoginIndex);
  assert.deepEqual(indexes, [17, 17, undefined, undefined, undefined, undefined, undefined, undefined, 0]);
});

test("permission checks validate the identity and merge the user's roles", () => {
  const fixture = new Fixture();
  const read = (username: string, authRevision: number, key: string, end = ''): string =>
    formatResult(fixture.auth.checkRead({ username, authRevision }, bytes(key), bytes(end)));
  const write = (username: string, authRevision: number, key: string, end = ''): string =>
    formatResult(fixture.auth.checkWrite({ username, authRevision }, bytes(key), bytes(end)));
  const admin = (username: string): string => formatResult(fixture.auth.checkAdmin({ username, authRevision: 0 }));
  assert.equal(read('', 0, 'k'), 'ok', 'every check passes while auth is disabled');
  assert.equal(admin(''), 'ok');
  for (const line of ['user+ root r', 'grant root root', 'user+ bob p', 'role+ a', 'role+ b', 'enable']) {
    assert.equal(fixture.run(line), 'ok');
  }
  for (const line of ['allow a READ a..c', 'allow b READWRITE c..f', 'grant bob a', 'grant bob b']) {
    assert.equal(fixture.run(line), 'ok');
  }
  const now = fixture.auth.revision;
  assert.deepEqual(
    [admin(''), admin('eve'), admin('bob'), admin('root')],
    ['UserEmpty', 'UserNotFound', 'PermissionDenied', 'ok'],
  );
  assert.equal(read('', 0, 'a'), 'UserEmpty');
  assert.equal(read('bob', now - 1, 'a'), 'AuthOldRevision');
  assert.equal(read('root', now - 1, 'a'), 'AuthOldRevision');
  assert.equal(read('bob', now + 1, 'a'), 'ok', 'a token may come from a member that is ahead');
  assert.equal(read('eve', now, 'a'), 'PermissionDenied');
  assert.equal(read('root', now, 'zzz', '\0'), 'ok');
  assert.equal(read('bob', now, 'a', 'f'), 'ok', 'adjacent ranges of two roles must merge');
  assert.equal(read('bob', now, 'a', 'g'), 'PermissionDenied');
  assert.equal(write('bob', now, 'b', 'd'), 'PermissionDenied');
  assert.equal(write('bob', now, 'c', 'f'), 'ok');
  fixture.run('revoke bob b');
  assert.equal(read('bob', now + 1, 'a', 'f'), 'PermissionDenied', 'revocation must take effect immediately');
  assert.equal(fixture.auth.hasRole('bob', 'a'), true);
  assert.equal(fixture.auth.hasRole('bob', 'b'), false);
});

test("a grant neither compares nor encodes the role's other permissions, and stores etcd's encoding", () => {
  const { auth, store } = new Fixture();
  auth.addRole('role');
  const keys = Array.from({ length: 256 }, (_, at) => `key${(at * 37) % 256}`);
  const grant = (key: string) => auth.grantPermission('role', permission('READ', key));
  keys.forEach(grant);
  let reads = 0;
  for (const granted of auth.permissionsOf('role') ?? []) {
    const { key } = granted;
    Object.defineProperty(granted, 'key', {
      get: () => {
        reads += 1;
        return key;
      },
    });
  }
  grant('key1000');
  assert.ok(reads < 20, `${reads} keys were read`);
  const keyPermission = [...keys, 'key1000'].sort().map(key => permission('READ', key) as Permission);
  const stored = store.list('authRoles').map(([, value]) => Buffer.from(value));
  assert.deepEqual(stored, [Buffer.from(encode('authpb.Role', { name: bytes('role'), keyPermission }))]);
});
