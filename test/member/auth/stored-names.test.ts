/** Names of users and roles keep their bytes in the store, in snapshot files and in principals. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { utf8Encode } from '../../../src/base/bytes.js';
import { AuthStore } from '../../../src/member/auth/auth-store.js';
import { decodeUser } from '../../../src/member/auth/records.js';
import { createAuthProposal } from '../../../src/member/calls/auth.js';
import { checkTableKeys } from '../../../src/member/table-keys.js';
import { KEY_BYTES_MAX } from '../../../src/snapshot/bbolt/format.js';
import { checkSnapshot } from '../../../src/snapshot/check.js';
import { decodePrincipal, encodeClaimsPrincipal, encodeCommonNamePrincipal } from '../../../src/transport/principal.js';
import { EtcdErrorCode } from '../../../src/wire/errors.js';
import { Method } from '../../../src/wire/methods.js';
import { encode } from '../../../src/wire/schema.js';
import { buildDatabase, MemorySource } from '../../snapshot/bbolt/support.js';
import { exportStore, importStore } from '../../snapshot/conversion.js';
import { openDatabase } from '../../snapshot/random-store.js';
import { MemoryStateStore } from '../../support/memory-state-store.js';

function start(store: MemoryStateStore): AuthStore {
  store.commit();
  checkTableKeys(store);
  return new AuthStore(store, 300);
}

function putUser(store: MemoryStateStore, key: Uint8Array, name = key, roles: string[] = []): void {
  store.put('authUsers', key, encode('authpb.User', { name, roles }));
}

test('names that differ only in a leading U+FEFF stay distinct after a restart', () => {
  const store = new MemoryStateStore();
  const names = ['ann', '\ufeff', '\ufeffann', '\ufeff\ufeffann'];
  const auth = start(store);
  for (const name of names) {
    auth.addRole(name);
    auth.addUser(name, undefined, true);
  }
  assert.deepEqual(start(store).userNames(), names);
  assert.deepEqual(start(store).roleNames(), names);
});

test('a principal keeps a leading U+FEFF, and so does not become root', () => {
  for (const prefix of [encodeClaimsPrincipal('\ufeffroot', 1), encodeCommonNamePrincipal('\ufeffroot')]) {
    assert.equal(decodePrincipal(prefix).text, '\ufeffroot');
  }
});

test('a user that an earlier release stored under two names is repaired, in a state and in its backup', () => {
  const store = new MemoryStateStore();
  putUser(store, utf8Encode('\ufeffann'));
  putUser(store, utf8Encode('ann'), utf8Encode('\ufeffann'), ['readers']);
  const backup = buildDatabase(writer => exportStore(store, writer));
  assert.deepEqual(checkSnapshot(new MemorySource(backup)).problems, []);
  putUser(store, utf8Encode(''), utf8Encode('\ufeff'));
  for (const each of [store, importStore(openDatabase(backup)).store]) {
    const auth = start(each);
    assert.deepEqual(auth.userNames(), ['ann', '\ufeffann']);
    assert.ok(auth.hasRole('ann', 'readers'));
    for (const [key, value] of each.list('authUsers')) assert.deepEqual(decodeUser(value).name, key);
  }
});

test('imported names that are not UTF-8 keep their bytes when their users change', () => {
  const store = new MemoryStateStore();
  const names = [Uint8Array.of(0x61, 0xfe), Uint8Array.of(0x61, 0xff)];
  start(store).addRole('readers');
  for (const name of names) putUser(store, name, name, ['readers']);
  start(store).deleteRole('readers');
  const users = store.list('authUsers').map(([key, value]) => [key, decodeUser(value).roles]);
  assert.deepEqual(
    users,
    names.map(name => [name, []]),
  );
});

test('a new name is rejected if a snapshot file cannot hold it, and an existing one can be deleted', () => {
  const propose = (method: number, name: string) =>
    createAuthProposal(method, encode('etcdserverpb.AuthRoleAddRequest', { name }), undefined);
  const longest = 'é'.repeat(KEY_BYTES_MAX / 2);
  for (const method of [Method.UserAdd, Method.RoleAdd]) {
    assert.equal(typeof propose(method, longest), 'object');
    assert.equal(propose(method, `${longest}x`), EtcdErrorCode.NameTooLong);
  }
  for (const method of [Method.UserDelete, Method.RoleDelete])
    assert.equal(typeof propose(method, `${longest}x`), 'object');
});
