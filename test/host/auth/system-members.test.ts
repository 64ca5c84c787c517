/**
 * Auth on three real members, called through their ports: every member decides the same way, also after restarts and
 * snapshots. Password hashing and metadata belong to the host and are tested separately.
 */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { EtcdError } from '../../../src/client/channel.js';
import type { MemberSupervisor } from '../../../src/host/cluster/supervisor.js';
import { type CallContext, callMember, SERVER_CONTEXT } from '../../../src/host/member/call.js';
import type { MemberPort, StreamWaiter } from '../../../src/host/member/port.js';
import type { Cluster, ClusterMember, ClusterOptions } from '../../../src/index.js';
import { decodeAuthenticated, decodePasswordInfo, encodeAuthenticate } from '../../../src/transport/authentication.js';
import {
  encodeClaimsPrincipal,
  encodeCommonNamePrincipal,
  encodeTokenPrincipal,
} from '../../../src/transport/principal.js';
import { Method } from '../../../src/wire/methods.js';
import { decode, encode, type Message, type MessageInput, type MessageName } from '../../../src/wire/schema.js';
import { startTestCluster, waitUntilSettled } from '../../support/cluster.js';
import { temporaryDirectory } from '../../support/directory.js';
import { HANG_TIMEOUT_MS } from '../../support/timeouts.js';
import { eventually } from '../../support/wait.js';
import { ONE_THREAD } from '../threads.js';

const bytes = (text: string): Uint8Array => Buffer.from(text, 'latin1');
const HASH_TEXT = '$2a$04$not.a.hash.that.anybody.compares';
const hashedPassword = Buffer.from(HASH_TEXT).toString('base64');
const anonymous: CallContext = {};
const named = (name: string): CallContext => ({ principal: encodeCommonNamePrincipal(name) });
const withToken = (token: string): CallContext => ({ principal: encodeTokenPrincipal(token) });
const DENIED = 'etcdserver: permission denied';
const EMPTY = 'etcdserver: user name is empty';
const UNKNOWN_TOKEN = 'etcdserver: invalid auth token';

class Fixture {
  readonly cluster: Cluster;

  constructor(cluster: Cluster) {
    this.cluster = cluster;
  }

  static async start(t: TestContext, options: ClusterOptions = {}): Promise<Fixture> {
    const cluster = await startTestCluster(t, { ...ONE_THREAD, keepProcessAlive: true, ...options });
    return new Fixture(cluster);
  }

  get ports(): MemberPort[] {
    return this.cluster.members.map(member => (member as MemberSupervisor).handle.port);
  }

  /** Calls member `at` and returns the response or the error text. */
  async call(at: number, context: CallContext, method: Method, request: Uint8Array): Promise<Uint8Array | string> {
    try {
      return await callMember(this.ports[at] as MemberPort, method, request, { timeoutMs: HANG_TIMEOUT_MS }, context);
    } catch (error) {
      if (!(error instanceof EtcdError)) throw error;
      return error.message;
    }
  }

  /** `ok`, or the error's text. */
  async outcome<Name extends MessageName>(
    context: CallContext,
    method: Method,
    message: Name,
    request: MessageInput<Name> = {} as MessageInput<Name>,
    at = 0,
  ): Promise<string> {
    const reply = await this.call(at, context, method, encode(message, request));
    return typeof reply === 'string' ? reply : 'ok';
  }

  get(context: CallContext, key: string, at = 0, serializable = false): Promise<string> {
    return this.outcome(context, Method.KvRange, 'etcdserverpb.RangeRequest', { key: bytes(key), serializable }, at);
  }

  put(context: CallContext, key: string, at = 0, lease = 0n): Promise<string> {
    const request = { key: bytes(key), value: bytes('v'), lease };
    return this.outcome(context, Method.KvPut, 'etcdserverpb.PutRequest', request, at);
  }

  /** Users root, alice (READWRITE a..b) and bob (READ a..b), and auth on. */
  async prepare(): Promise<void> {
    const admin = async <Name extends MessageName>(
      method: Method,
      message: Name,
      request: MessageInput<Name>,
    ): Promise<void> => assert.equal(await this.outcome(anonymous, method, message, request), 'ok', message);
    for (const name of ['root', 'alice', 'bob']) {
      await admin(Method.UserAdd, 'etcdserverpb.AuthUserAddRequest', { name, hashedPassword });
    }
    for (const [name, permType] of [['alices', 2] as const, ['bobs', 0] as const]) {
      await admin(Method.RoleAdd, 'etcdserverpb.AuthRoleAddRequest', { name });
      const perm = { permType, key: bytes('a'), range_end: bytes('b') };
      await admin(Method.RoleGrantPermission, 'etcdserverpb.AuthRoleGrantPermissionRequest', { name, perm });
    }
    for (const [user, role] of [['root', 'root'] as const, ['alice', 'alices'] as const, ['bob', 'bobs'] as const]) {
      await admin(Method.UserGrantRole, 'etcdserverpb.AuthUserGrantRoleRequest', { user, role });
    }
    await admin(Method.AuthEnable, 'etcdserverpb.AuthEnableRequest', {});
    // A linearizable read makes every member catch up, so that its local checks are current too.
    for (const at of this.ports.keys()) assert.equal(await this.get(SERVER_CONTEXT, 'a', at), 'ok');
  }

  async passwordInfo(at: number, name: string) {
    const reply = await this.call(at, SERVER_CONTEXT, Method.AuthPassword, bytes(name));
    assert.ok(typeof reply !== 'string', String(reply));
    return decodePasswordInfo(reply);
  }

  async login(at: number, name: string): Promise<string> {
    const { revision } = await this.passwordInfo(at, name);
    const reply = await this.call(
      at,
      SERVER_CONTEXT,
      Method.Authenticate,
      encodeAuthenticate(revision, name, 'sixteenlettersss'),
    );
    assert.ok(typeof reply !== 'string', String(reply));
    return decodeAuthenticated(reply).response.token;
  }

  /** Returns each running member's hash of the whole store, after it has applied all acknowledged writes. */
  async hashes(): Promise<number[]> {
    const hashes: number[] = [];
    for (const [at, { running }] of this.cluster.members.entries()) {
      if (!running) continue;
      assert.equal(await this.get(SERVER_CONTEXT, 'a', at), 'ok');
      const reply = await this.call(at, SERVER_CONTEXT, Method.Hash, new Uint8Array(0));
      assert.ok(typeof reply !== 'string', String(reply));
      hashes.push(decode('etcdserverpb.HashResponse', reply).hash);
    }
    return hashes;
  }

  stream<Name extends MessageName>(context: CallContext, method: Method, response: Name, at = 0): StreamReader<Name> {
    return new StreamReader(this.ports[at] as MemberPort, context, method, response);
  }
}

/** Reads a member's stream one message at a time. */
class StreamReader<Name extends MessageName> implements StreamWaiter {
  readonly #port: MemberPort;
  readonly #id: number;
  readonly #response: Name;
  readonly #messages: (Message<Name> | string)[] = [];

  constructor(port: MemberPort, { principal }: CallContext, method: Method, response: Name) {
    this.#port = port;
    this.#response = response;
    this.#id = port.openStream(method, false, this, principal);
  }

  send<Request extends MessageName>(message: Request, request: MessageInput<Request>): void {
    this.#port.send(this.#id, encode(message, request));
  }

  /** The next message, or the error that ended the stream. */
  async next(): Promise<Message<Name> | string> {
    await eventually(() => this.#messages.length);
    return this.#messages.shift() as Message<Name> | string;
  }

  received(message: Uint8Array, _given: boolean, head: Uint8Array | undefined): void {
    this.#messages.push(decode(this.#response, Buffer.concat([head ?? new Uint8Array(0), message])));
  }

  ended(code: number, detail: string): void {
    this.#messages.push(`ended ${code} ${detail}`);
  }
}

test('every member identifies clients by tokens, certificates and claims, or as anonymous', async t => {
  const fixture = await Fixture.start(t);
  assert.deepEqual(await fixture.passwordInfo(0, 'alice'), {
    enabled: false,
    hash: '',
    noPassword: false,
    revision: 1,
  });
  assert.equal(await fixture.get(withToken('any.1'), 'a1'), 'ok', 'tokens are ignored while auth is disabled');
  await fixture.prepare();
  const { revision } = await fixture.passwordInfo(1, 'alice');
  assert.deepEqual(await fixture.passwordInfo(2, 'alice'), {
    enabled: true,
    hash: HASH_TEXT,
    noPassword: false,
    revision,
  });
  const stale = await fixture.call(
    0,
    SERVER_CONTEXT,
    Method.Authenticate,
    encodeAuthenticate(revision - 1, 'alice', 'stale'),
  );
  assert.equal(stale, 'etcdserver: revision of auth store is old');
  for (const method of [Method.AuthPassword, Method.Authenticate]) {
    assert.equal(await fixture.call(0, named('root'), method, bytes('alice')), 'etcdserver: unknown method');
  }

  // A token is valid on every member immediately: a member that has not applied the login waits for it.
  for (let round = 0; round < 9; round += 1) {
    const token = await fixture.login(round % 3, 'alice');
    const responses = await Promise.all([0, 1, 2].map(at => fixture.get(withToken(token), 'a1', at, true)));
    assert.deepEqual(responses, ['ok', 'ok', 'ok']);
  }
  const alice = withToken(await fixture.login(0, 'alice'));
  for (let at = 0; at < 3; at += 1) {
    assert.equal(await fixture.put(alice, 'a1', at), 'ok');
    assert.equal(await fixture.put(alice, 'b1', at), DENIED);
    assert.equal(await fixture.get(alice, 'b1', at), DENIED);
    assert.equal(await fixture.get(withToken('sixteenlettersss.3'), 'a1', at), UNKNOWN_TOKEN);
    assert.equal(await fixture.put(withToken('no-token'), 'a1', at), UNKNOWN_TOKEN);
    assert.equal(await fixture.get(named('bob'), 'a1', at, true), 'ok');
    assert.equal(await fixture.get(named('eve'), 'a1', at), DENIED);
    assert.equal(await fixture.get(anonymous, 'a1', at), EMPTY);
    assert.equal(await fixture.put(anonymous, 'a1', at), EMPTY);
    assert.equal(await fixture.put({ principal: encodeClaimsPrincipal('alice', revision) }, 'a1', at), 'ok');
    const old = { principal: encodeClaimsPrincipal('alice', revision - 1) };
    assert.equal(await fixture.put(old, 'a1', at), 'etcdserver: revision of auth store is old');
    assert.equal(await fixture.put(SERVER_CONTEXT, 'b1', at), 'ok', 'the embedding program is the administrator');
  }
  assert.equal(new Set(await fixture.hashes()).size, 1);
});

test('non-KV calls require a user, root, or permission for the keys involved', async t => {
  const fixture = await Fixture.start(t);
  await fixture.prepare();
  const need = async (method: Method, message: MessageName, request: object = {}): Promise<string[]> =>
    Promise.all(
      [anonymous, withToken('x'), named('bob')].map(caller =>
        fixture.outcome(caller, method, message, request as never, 1),
      ),
    );
  const forUsers = [EMPTY, UNKNOWN_TOKEN, 'ok'];
  const forRoot = [EMPTY, UNKNOWN_TOKEN, DENIED];
  assert.deepEqual(await need(Method.Status, 'etcdserverpb.StatusRequest'), forUsers);
  assert.deepEqual(await need(Method.MemberList, 'etcdserverpb.MemberListRequest'), forUsers);
  assert.deepEqual(await need(Method.MemberList, 'etcdserverpb.MemberListRequest', { linearizable: true }), forUsers);
  assert.deepEqual(await need(Method.Alarm, 'etcdserverpb.AlarmRequest'), forUsers);
  assert.deepEqual(await need(Method.Alarm, 'etcdserverpb.AlarmRequest', { action: 1, alarm: 1 }), forRoot);
  assert.deepEqual(await need(Method.LeaseGrant, 'etcdserverpb.LeaseGrantRequest', { TTL: 600n }), forUsers);
  assert.deepEqual(await need(Method.KvCompact, 'etcdserverpb.CompactionRequest', { revision: 1n }), forRoot);
  assert.deepEqual(await need(Method.HashKv, 'etcdserverpb.HashKVRequest'), forRoot);
  assert.deepEqual(await need(Method.Hash, 'etcdserverpb.HashRequest'), forRoot);
  assert.deepEqual(await need(Method.Defragment, 'etcdserverpb.DefragmentRequest'), forRoot);
  assert.deepEqual(await need(Method.MoveLeader, 'etcdserverpb.MoveLeaderRequest', { targetID: 1n }), forRoot);
  assert.deepEqual(await need(Method.Downgrade, 'etcdserverpb.DowngradeRequest'), forRoot);
  assert.deepEqual(await need(Method.MemberRemove, 'etcdserverpb.MemberRemoveRequest', { ID: 1n }), forRoot);
  assert.deepEqual(await need(Method.UserList, 'etcdserverpb.AuthUserListRequest'), forRoot);
  assert.equal(await fixture.outcome(named('root'), Method.UserList, 'etcdserverpb.AuthUserListRequest'), 'ok');
  assert.equal(
    await fixture.stream(named('bob'), Method.Snapshot, 'etcdserverpb.SnapshotResponse').next(),
    'ended 37 ',
  );

  const [alice, bob] = [named('alice'), named('bob')];
  const ID = 77n;
  assert.equal(
    await fixture.outcome(alice, Method.LeaseGrant, 'etcdserverpb.LeaseGrantRequest', { ID, TTL: 600n }),
    'ok',
  );
  for (let at = 0; at < 3; at += 1) {
    assert.equal(await fixture.put(alice, `a${at}`, at, ID), 'ok');
    const call = (caller: CallContext, keys: boolean): Promise<string> =>
      fixture.outcome(caller, Method.LeaseTimeToLive, 'etcdserverpb.LeaseTimeToLiveRequest', { ID, keys }, at);
    assert.deepEqual(await Promise.all([call(bob, true), call(named('eve'), false), call(anonymous, false)]), [
      'ok',
      'ok',
      EMPTY,
    ]);
    assert.equal(await call(named('eve'), true), DENIED);
    const list = (caller: CallContext): Promise<string> =>
      fixture.outcome(caller, Method.LeaseLeases, 'etcdserverpb.LeaseLeasesRequest', {}, at);
    assert.deepEqual(await Promise.all([list(bob), list(named('eve')), list(anonymous)]), ['ok', DENIED, EMPTY]);
    for (const [caller, expected] of [
      [bob, 'ended 37 '],
      [anonymous, 'ended 30 '],
      [withToken('x'), 'ended 41 '],
    ] as const) {
      const stream = fixture.stream(caller, Method.LeaseKeepAlive, 'etcdserverpb.LeaseKeepAliveResponse', at);
      stream.send('etcdserverpb.LeaseKeepAliveRequest', { ID });
      assert.equal(await stream.next(), expected);
    }
    const stream = fixture.stream(alice, Method.LeaseKeepAlive, 'etcdserverpb.LeaseKeepAliveResponse', at);
    stream.send('etcdserverpb.LeaseKeepAliveRequest', { ID });
    const renewed = await stream.next();
    assert.ok(typeof renewed !== 'string' && renewed.TTL === 600n);
  }
  const revoke = (caller: CallContext): Promise<string> =>
    fixture.outcome(caller, Method.LeaseRevoke, 'etcdserverpb.LeaseRevokeRequest', { ID }, 2);
  assert.deepEqual([await revoke(bob), await revoke(anonymous), await revoke(alice)], [DENIED, EMPTY, 'ok']);
});

test("watches are denied with etcd's reason and canceled when the permission is revoked", async t => {
  const fixture = await Fixture.start(t);
  const early = fixture.stream(anonymous, Method.Watch, 'etcdserverpb.WatchResponse', 2);
  early.send('etcdserverpb.WatchRequest', { create_request: { key: bytes('a') } });
  await early.next();
  await fixture.prepare();
  const reason = (text: string): object => ({ created: true, canceled: true, watch_id: -1n, cancel_reason: text });
  const seen = async (stream: StreamReader<'etcdserverpb.WatchResponse'>): Promise<object> => {
    const message = await stream.next();
    assert.ok(typeof message !== 'string', String(message));
    const { created, canceled, watch_id, cancel_reason, events } = message;
    return {
      created,
      canceled,
      watch_id,
      cancel_reason,
      ...(events.length > 0 && { keys: events.map(({ kv }) => Buffer.from(kv?.key ?? []).toString()) }),
    };
  };
  const denied = 'rpc error: code = PermissionDenied desc = etcdserver: permission denied';
  const userEmpty = 'rpc error: code = InvalidArgument desc = etcdserver: user name is empty';
  const cut = (id: bigint, text: string): object => ({
    created: false,
    canceled: true,
    watch_id: id,
    cancel_reason: text,
  });
  assert.deepEqual(await seen(early), cut(0n, userEmpty), 'a watch created while auth was disabled');

  const watch = (caller: CallContext, key: string, end = ''): StreamReader<'etcdserverpb.WatchResponse'> => {
    const stream = fixture.stream(caller, Method.Watch, 'etcdserverpb.WatchResponse', 2);
    stream.send('etcdserverpb.WatchRequest', { create_request: { key: bytes(key), range_end: bytes(end) } });
    return stream;
  };
  assert.deepEqual(await seen(watch(anonymous, 'a')), reason(userEmpty));
  const invalid = 'rpc error: code = Unauthenticated desc = etcdserver: invalid auth token';
  assert.deepEqual(await seen(watch(withToken('x'), 'a')), reason(invalid));
  assert.deepEqual(await seen(watch(named('bob'), 'b')), reason(denied));
  assert.deepEqual(await seen(watch(named('bob'), 'a', '\0')), reason(denied), 'GHSA-xg4h-6gfc-h4m8');
  const created = { created: true, canceled: false, watch_id: 0n, cancel_reason: '' };
  const [alice, bob] = [watch(named('alice'), 'a', 'b'), watch(named('bob'), 'a', 'b')];
  assert.deepEqual([await seen(alice), await seen(bob)], [created, created]);

  const event = (key: string): object => ({
    created: false,
    canceled: false,
    watch_id: 0n,
    cancel_reason: '',
    keys: [key],
  });
  assert.equal(await fixture.put(named('alice'), 'a1'), 'ok');
  const revoked = { role: 'bobs', key: bytes('a'), range_end: bytes('b') };
  const forbid = fixture.outcome(
    named('root'),
    Method.RoleRevokePermission,
    'etcdserverpb.AuthRoleRevokePermissionRequest',
    revoked,
  );
  assert.equal(await forbid, 'ok');
  assert.equal(await fixture.put(named('alice'), 'a2'), 'ok');
  assert.deepEqual([await seen(bob), await seen(bob)], [event('a1'), cut(0n, denied)]);
  assert.deepEqual([await seen(alice), await seen(alice)], [event('a1'), event('a2')]);
  assert.equal(
    await fixture.outcome(named('root'), Method.UserDelete, 'etcdserverpb.AuthUserDeleteRequest', { name: 'alice' }),
    'ok',
  );
  assert.deepEqual(await seen(alice), cut(0n, denied));
});

test('auth survives restarts, a snapshot between members and a snapshot file', async t => {
  const dataDir = join(temporaryDirectory(t), 'data');
  const options = { snapshotCount: 40, snapshotCatchUpEntries: 5 };
  const fixture = await Fixture.start(t, { dataDir, ...options });
  await fixture.prepare();
  const token = await fixture.login(1, 'alice');
  const [follower] = fixture.cluster.members.flatMap((member, at) => (member === fixture.cluster.leader() ? [] : [at]));
  const stopped = fixture.cluster.members[follower as number];
  const at = (follower as number) === 0 ? 1 : 0;
  assert.ok(stopped !== undefined);

  // While the follower is down, change users and write enough that it needs a snapshot.
  await stopped.stop();
  for (const [user, role] of [['bob', 'alices']] as const) {
    const grant = fixture.outcome(
      named('root'),
      Method.UserGrantRole,
      'etcdserverpb.AuthUserGrantRoleRequest',
      { user, role },
      at,
    );
    assert.equal(await grant, 'ok');
  }
  for (let count = 0; count < 150; count += 1) assert.equal(await fixture.put(named('bob'), `a${count}`, at), 'ok');
  await stopped.start();
  assert.equal(await fixture.put(named('bob'), 'a1', follower), 'ok');
  assert.equal(await fixture.put(named('bob'), 'b1', follower), DENIED);
  assert.equal(await fixture.get(anonymous, 'a1', follower), EMPTY);
  assert.equal(await fixture.get(withToken(token), 'a1', follower, true), UNKNOWN_TOKEN, 'tokens are in memory only');
  assert.equal(new Set(await fixture.hashes()).size, 1);

  for (const member of fixture.cluster.members) {
    await fixture.cluster.moveLeader(fixture.cluster.members.find(other => other !== member) as ClusterMember);
    await waitUntilSettled(fixture.cluster);
    await member.kill();
    await member.start();
  }
  assert.equal(await fixture.get(anonymous, 'a1', 1), EMPTY);
  assert.equal(await fixture.put(named('bob'), 'a1', 2), 'ok');
  const hashes = await fixture.hashes();
  assert.deepEqual([hashes.length, new Set(hashes).size], [3, 1]);

  const file = join(temporaryDirectory(t), 'snapshot.db');
  await fixture.cluster.snapshot(file);
  const { revision } = await fixture.passwordInfo(0, 'bob');
  await fixture.cluster.close();
  const restored = await Fixture.start(t, { fromSnapshot: file });
  assert.deepEqual(await restored.passwordInfo(2, 'bob'), {
    enabled: true,
    hash: HASH_TEXT,
    noPassword: false,
    revision,
  });
  assert.equal(await restored.get(anonymous, 'a1', 1), EMPTY);
  assert.equal(await restored.put(named('bob'), 'a1', 2), 'ok');
  assert.equal(await restored.put(named('bob'), 'b1', 2), DENIED);
  assert.equal(new Set(await restored.hashes()).size, 1);
});
