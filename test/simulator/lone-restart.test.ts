/** The calls that a member serves after a restart without a quorum (A1). */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { SimulatedMember } from '../../src/simulator/member.js';
import { encodeCommonNamePrincipal, encodeTokenPrincipal } from '../../src/transport/principal.js';
import { EtcdErrorCode } from '../../src/wire/errors.js';
import { Method } from '../../src/wire/methods.js';
import { encode } from '../../src/wire/schema.js';
import { KEY, type LoadFixture, withLoadFixture } from './load-fixture.js';

const READ = encode('etcdserverpb.RangeRequest', { key: KEY, serializable: true });
const GUEST = encodeCommonNamePrincipal('guest');
const ROOT = encodeCommonNamePrincipal('root');

/** Adds root, waits until all members have committed that, and enables authentication. */
function enableAuth(fixture: LoadFixture): void {
  const succeed = (method: Method, request?: Uint8Array) =>
    assert.equal(fixture.request(fixture.leader, method, request), 'ok');
  succeed(Method.UserAdd, encode('etcdserverpb.AuthUserAddRequest', { name: 'root', options: { no_password: true } }));
  succeed(Method.UserGrantRole, encode('etcdserverpb.AuthUserGrantRoleRequest', { user: 'root', role: 'root' }));
  fixture.wait(6_000);
  succeed(Method.AuthEnable);
}

function restartAlone({ cluster }: LoadFixture, member: SimulatedMember): void {
  for (const each of cluster.up) cluster.kill(each);
  cluster.start(member);
}

test('a lone member serves no client while an acknowledged AuthEnable is not known to be committed', () =>
  withLoadFixture(fixture => {
    const { cluster, leader, followers } = fixture;
    enableAuth(fixture);
    restartAlone(fixture, leader);
    assert.equal(fixture.request(leader, Method.KvRange, READ, GUEST), EtcdErrorCode.Timeout);
    assert.equal(leader.running!.permissions(GUEST), undefined);
    const waiting = fixture.send(leader, Method.KvRange, READ, GUEST);
    for (const member of followers) cluster.start(member);
    fixture.until(() => waiting.outcome !== undefined);
    assert.equal(waiting.outcome, EtcdErrorCode.PermissionDenied);
  }));

test('a lone member whose last entry is a put serves serializable reads, with the permissions in its log', () =>
  withLoadFixture(fixture => {
    const { leader } = fixture;
    enableAuth(fixture);
    fixture.puts(1);
    restartAlone(fixture, leader);
    assert.equal(fixture.request(leader, Method.KvRange, READ, GUEST), EtcdErrorCode.PermissionDenied);
    assert.equal(fixture.request(leader, Method.KvRange, READ, ROOT), 'ok');
  }));

for (const hasUsers of [false, true]) {
  test(`a lone member with a torn log ${hasUsers ? 'and users serves no' : 'and no users serves a'} read`, () =>
    withLoadFixture(fixture => {
      const { leader } = fixture;
      if (hasUsers) enableAuth(fixture);
      fixture.puts(1);
      leader.disk.tearNextRecord();
      fixture.request(leader, Method.KvPut, encode('etcdserverpb.PutRequest', { key: KEY }));
      restartAlone(fixture, leader);
      assert.equal(leader.running!.uncertain, true);
      assert.equal(fixture.request(leader, Method.KvRange, READ, ROOT), hasUsers ? EtcdErrorCode.Timeout : 'ok');
    }));
}

test('a new member serves no client before it has caught up', () =>
  withLoadFixture(fixture => {
    const member = fixture.cluster.join({ id: 9n, name: 'new', peerUrls: ['http://new:2380'], clientUrls: [] });
    restartAlone(fixture, member);
    assert.equal(fixture.request(member, Method.KvRange, READ, GUEST), EtcdErrorCode.Timeout);
  }));

test('a login at a starting member waits for the quorum, beyond the request timeout', () =>
  withLoadFixture(fixture => {
    const { cluster, leader, followers } = fixture;
    restartAlone(fixture, leader);
    const login = fixture.send(leader, Method.AuthPassword, Buffer.from('root'));
    fixture.wait(20_000);
    assert.deepEqual({ ...login }, {});
    for (const member of followers) cluster.start(member);
    fixture.until(() => login.outcome !== undefined);
    assert.equal(login.outcome, 'ok');
  }));

test('only a token whose login is not applied yet waits, until the request timeout', () =>
  withLoadFixture(fixture => {
    enableAuth(fixture);
    const { appliedIndex } = fixture.leader.running!.state.store;
    const waitSeconds = (principal: Uint8Array) =>
      Math.round(fixture.measureMs(() => fixture.request(fixture.leader, Method.KvRange, READ, principal)) / 1_000);
    const future = `abc.${appliedIndex + 1}`;
    const tokens = [future, `abc.${appliedIndex}`, 'garbage'].map(token => encodeTokenPrincipal(token));
    assert.deepEqual([...tokens, encodeCommonNamePrincipal(future)].map(waitSeconds), [7, 0, 0, 0]);
  }));
