/**
 * The host's handling of logins and password changes, against a scripted member.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { compareSync, hashSync } from 'bcryptjs';
import { Piscina } from 'piscina';
import { FairLimiter } from '../../../src/host/auth/fair-limiter.js';
import type { HostAuth } from '../../../src/host/auth/host-auth.js';
import { isPasswordMethod, passwordCall } from '../../../src/host/auth/password-calls.js';
import { comparePassword } from '../../../src/host/auth/passwords.js';
import type { RequestPort } from '../../../src/host/member/call.js';
import type { Waiter } from '../../../src/host/member/port.js';
import { realClock } from '../../../src/runtime/real-clock.js';
import {
  encodePasswordInfo,
  type PasswordInfo,
  splitRevision,
  withRevision,
} from '../../../src/transport/authentication.js';
import { EtcdErrorCode } from '../../../src/wire/errors.js';
import { Method } from '../../../src/wire/methods.js';
import { decode, encode } from '../../../src/wire/schema.js';

/** The logged fields and message. */
const logged: unknown[][] = [];
const log = { warn: (...record: unknown[]) => void logged.push(record) };
const SIMPLE: HostAuth = { tokens: undefined, bcryptCost: 4, commonNames: false, log };
const hash = hashSync('secret', 4);
const client = new Uint8Array([3, 0, 1, 65, 66]);

interface RecordedRequest {
  readonly method: Method;
  readonly request: Uint8Array;
  readonly principal: Uint8Array | undefined;
  readonly isInternal: boolean;
}

/** A fake member that returns scripted responses and records its requests. */
class ScriptedPort implements RequestPort {
  readonly clock = realClock;
  readonly asked: RecordedRequest[] = [];
  leaving = false;
  readonly #results: (Uint8Array | EtcdErrorCode)[];

  constructor(...results: (Uint8Array | EtcdErrorCode)[]) {
    this.#results = results;
  }

  open(
    method: Method,
    request: Uint8Array,
    _requireLeader: boolean,
    waiter: Waiter,
    principal?: Uint8Array,
    isInternal = false,
  ): number {
    this.asked.push({ method, request: request.slice(), principal, isInternal });
    const result = this.#results.shift();
    assert.ok(result !== undefined, `unexpected request for method ${method}`);
    queueMicrotask(() => (typeof result === 'number' ? waiter.end(result, '') : waiter.reply(result)));
    return 0;
  }

  cancel(): void {}
}

function passwordInfo(change: Partial<PasswordInfo> = {}): Uint8Array {
  return encodePasswordInfo({ enabled: true, hash, noPassword: false, revision: 5, ...change });
}

function login(port: RequestPort, password: string, auth = SIMPLE, name = 'ann'): Promise<Uint8Array> {
  const request = encode('etcdserverpb.AuthenticateRequest', { name, password });
  return passwordCall(auth, port, Method.Authenticate, request, {}, { principal: client });
}

test('a login compares the password on the host and does not send it to the member', async () => {
  const response = encode('etcdserverpb.AuthenticateResponse', { header: { revision: 9n }, token: 'given.17' });
  const port = new ScriptedPort(passwordInfo(), withRevision(5, response));
  const result = decode('etcdserverpb.AuthenticateResponse', await login(port, 'secret'));
  assert.deepEqual([result.token, result.header?.revision], ['given.17', 9n]);
  const [asked, second] = port.asked as [RecordedRequest, RecordedRequest];
  assert.deepEqual([asked.method, Buffer.from(asked.request).toString()], [Method.AuthPassword, 'ann']);
  assert.equal(second.method, Method.Authenticate);
  const { revision, message } = splitRevision(second.request);
  const entry = decode('etcdserverpb.InternalAuthenticateRequest', message);
  assert.deepEqual([revision, entry.name, entry.password], [5, 'ann', '']);
  assert.match(entry.simple_token, /^[a-zA-Z]{16}$/);
  for (const { principal, isInternal } of port.asked) assert.deepEqual([principal, isInternal], [undefined, true]);
});

test('a login compares the password again if the auth revision changed', async () => {
  const response = encode('etcdserverpb.AuthenticateResponse', { token: 'given.18' });
  const port = new ScriptedPort(
    passwordInfo({ revision: 5 }),
    EtcdErrorCode.AuthOldRevision,
    passwordInfo({ revision: 6 }),
    withRevision(6, response),
  );
  assert.equal(decode('etcdserverpb.AuthenticateResponse', await login(port, 'secret')).token, 'given.18');
  const logins = port.asked.filter(({ method }) => method === Method.Authenticate);
  assert.deepEqual(
    logins.map(({ request }) => splitRevision(request).revision),
    [5, 6],
  );
  const prefixes = logins.map(
    ({ request }) => decode('etcdserverpb.InternalAuthenticateRequest', splitRevision(request).message).simple_token,
  );
  assert.notEqual(prefixes[0], prefixes[1]);
  const changed = new ScriptedPort(
    passwordInfo(),
    EtcdErrorCode.AuthOldRevision,
    passwordInfo({ hash: hashSync('other', 4) }),
  );
  await assert.rejects(login(changed, 'secret'), /authentication failed, invalid user ID or password/);
});

test('a signed token carries the revision that the login was applied at', async () => {
  const signed: [string, number][] = [];
  const tokens = {
    canSign: true,
    sign: async (name: string, revision: number) => {
      signed.push([name, revision]);
      return 'a.b.c';
    },
  } as unknown as HostAuth['tokens'];
  const response = encode('etcdserverpb.AuthenticateResponse', { token: '' });
  const port = new ScriptedPort(passwordInfo(), withRevision(6, response));
  const result = await login(port, 'secret', { ...SIMPLE, tokens });
  assert.equal(decode('etcdserverpb.AuthenticateResponse', result).token, 'a.b.c');
  assert.deepEqual(signed, [['ann', 6]]);
  const { message } = splitRevision((port.asked[1] as RecordedRequest).request);
  assert.equal(decode('etcdserverpb.InternalAuthenticateRequest', message).simple_token, '');
  const reader = { canSign: false } as unknown as HostAuth['tokens'];
  const refused = login(new ScriptedPort(passwordInfo()), 'secret', { ...SIMPLE, tokens: reader });
  await assert.rejects(refused, { code: 2, message: 'auth: token signing attempted with verify-only key' });
});

test("only failed logins are logged, with etcd's message and without the password", async () => {
  logged.length = 0;
  await assert.rejects(login(new ScriptedPort(passwordInfo()), 'Hidden'));
  await assert.rejects(login(new ScriptedPort(passwordInfo({ hash: '' })), 'Hidden', SIMPLE, 'nobody'.repeat(1_000)));
  await assert.rejects(login(new ScriptedPort(passwordInfo({ hash: '', noPassword: true })), 'Hidden'));
  await assert.rejects(login(new ScriptedPort(passwordInfo({ enabled: false })), 'Hidden'));
  const response = encode('etcdserverpb.AuthenticateResponse', { token: 'given.17' });
  await login(new ScriptedPort(passwordInfo(), withRevision(5, response)), 'secret');
  const message = 'invalid authentication was requested';
  const failed = 'auth: authentication failed, invalid user ID or password';
  assert.deepEqual(logged, [
    [{ user: 'ann', error: failed }, message],
    [{ user: 'nobody'.repeat(50).slice(0, 256), error: failed }, message],
    [{ user: 'ann', error: 'auth: authentication failed, password was given for no password user' }, message],
  ]);
});

test("failed logins return etcd's codes and texts", async () => {
  const wrong = { code: 3, message: 'etcdserver: authentication failed, invalid user ID or password' };
  await assert.rejects(login(new ScriptedPort(passwordInfo()), 'Secret'), wrong);
  await assert.rejects(login(new ScriptedPort(passwordInfo()), ''), wrong);
  await assert.rejects(login(new ScriptedPort(passwordInfo({ hash: '' })), 'secret'), wrong, 'no such user');
  await assert.rejects(login(new ScriptedPort(passwordInfo({ hash: 'no bcrypt text' })), 'secret'), wrong);
  await assert.rejects(login(new ScriptedPort(passwordInfo({ enabled: false })), 'secret'), {
    code: 9,
    message: 'etcdserver: authentication is not enabled',
  });
  await assert.rejects(login(new ScriptedPort(passwordInfo({ hash: '', noPassword: true })), 'secret'), {
    code: 2,
    message: 'auth: authentication failed, password was given for no password user',
  });
  await assert.rejects(login(new ScriptedPort(EtcdErrorCode.Timeout), 'secret'), {
    code: 14,
    message: 'etcdserver: request timed out',
  });
  const undecodable = passwordCall(SIMPLE, new ScriptedPort(), Method.Authenticate, new Uint8Array([0x0a, 9]), {}, {});
  await assert.rejects(undecodable, /^EtcdError: grpc: error unmarshalling request: /);
});

test('a stopping member returns a retryable error instead of a token', async () => {
  const response = encode('etcdserverpb.AuthenticateResponse', { token: 'given.17' });
  const leaving = new ScriptedPort(passwordInfo(), withRevision(5, response));
  const result = login(leaving, 'secret');
  leaving.leaving = true;
  const again = { code: 14, message: 'kvorum: the server is stopping' };
  await assert.rejects(result, again);
  await assert.rejects(login(new ScriptedPort(EtcdErrorCode.Stopped), 'secret'), again);
});

test("UserAdd sends a bcrypt hash in etcd's format and overwrites the client's hash", async () => {
  assert.ok(isPasswordMethod(Method.UserAdd) && isPasswordMethod(Method.UserChangePassword));
  assert.ok(!isPasswordMethod(Method.UserGet));
  const port = new ScriptedPort(new Uint8Array([7]));
  const given = { name: 'ann', password: 'secret', hashedPassword: 'x', options: { no_password: false } };
  const request = encode('etcdserverpb.AuthUserAddRequest', given);
  const result = await passwordCall(SIMPLE, port, Method.UserAdd, request, {}, { principal: client });
  assert.deepEqual([...result], [7]);
  const [asked] = port.asked as [RecordedRequest];
  assert.deepEqual([asked.method, asked.principal, asked.isInternal], [Method.UserAdd, client, false]);
  const sent = decode('etcdserverpb.AuthUserAddRequest', asked.request);
  assert.deepEqual([sent.name, sent.password, sent.options?.no_password], ['ann', '', false]);
  const text = Buffer.from(sent.hashedPassword, 'base64').toString();
  assert.match(text, /^\$2a\$04\$[./A-Za-z0-9]{53}$/);
  assert.ok(compareSync('secret', text) && !compareSync('Secret', text));
});

test('password calls handle no_password users, password changes and overlong passwords', async () => {
  const bare = new ScriptedPort(new Uint8Array(0));
  const add = { name: 'bo', password: 'ignored', hashedPassword: 'x', options: { no_password: true } };
  await passwordCall(SIMPLE, bare, Method.UserAdd, encode('etcdserverpb.AuthUserAddRequest', add), {}, {});
  const sent = decode('etcdserverpb.AuthUserAddRequest', (bare.asked[0] as RecordedRequest).request);
  assert.deepEqual([sent.password, sent.hashedPassword, sent.options?.no_password], ['', '', true]);

  const port = new ScriptedPort(new Uint8Array(0), new Uint8Array(0));
  for (const change of [
    { name: 'bo', password: 'ß'.repeat(36) },
    { name: 'bo', hashedPassword: 'own' },
  ]) {
    const request = encode('etcdserverpb.AuthUserChangePasswordRequest', change);
    await passwordCall(SIMPLE, port, Method.UserChangePassword, request, {}, { principal: client });
  }
  const [changed, own] = port.asked.map(({ request }) => decode('etcdserverpb.AuthUserChangePasswordRequest', request));
  assert.equal(changed?.password, '');
  assert.ok(compareSync('ß'.repeat(36), Buffer.from(changed?.hashedPassword ?? '', 'base64').toString()));
  assert.deepEqual([own?.password, own?.hashedPassword], ['', 'own'], 'passed through, as in etcd');

  const long = encode('etcdserverpb.AuthUserAddRequest', { name: 'bo', password: 'ß'.repeat(37) });
  await assert.rejects(passwordCall(SIMPLE, new ScriptedPort(EtcdErrorCode.EmptyKey), Method.UserAdd, long, {}, {}), {
    code: 2,
    message: 'bcrypt: password length exceeds 72 bytes',
  });
});

test('FairLimiter limits running and waiting jobs, and a canceled job frees its queue slot', async () => {
  const limiter = new FairLimiter(2, 2);
  const ends: (() => void)[] = [];
  const begun: number[] = [];
  const job = (number: number, signal?: AbortSignal): Promise<number> =>
    limiter.run(() => {
      begun.push(number);
      return new Promise(resolve => ends.push(() => resolve(number)));
    }, signal);
  const round = (): Promise<void> => new Promise(resolve => setImmediate(resolve));
  const aborter = new AbortController();
  const first = job(1);
  const second = job(2);
  const third = job(3, aborter.signal);
  const fourth = job(4);
  await assert.rejects(job(5), { code: 2, message: 'etcdserver: too many requests' });
  await round();
  assert.deepEqual(begun, [1, 2]);
  aborter.abort(new Error('gone'));
  await assert.rejects(third, /gone/);
  const sixth = job(6);
  await assert.rejects(job(7, AbortSignal.abort(new Error('gone before'))), /gone before/);
  for (const wanted of [
    [1, 2, 4],
    [1, 2, 4, 6],
  ]) {
    ends.shift()?.();
    await round();
    assert.deepEqual(begun, wanted);
  }
  for (const end of ends) end();
  assert.deepEqual(await Promise.all([first, second, fourth, sixth]), [1, 2, 4, 6]);
  const failing = limiter.run(() => Promise.reject(new Error('no')), undefined);
  await assert.rejects(failing, /no/);
  assert.equal(await limiter.run(() => Promise.resolve(8), undefined), 8, 'a failed job frees its slot');
});

test('FairLimiter serves sources round-robin regardless of queue length', async () => {
  const limiter = new FairLimiter(1, 100);
  const passed: string[] = [];
  const job = (name: string, source: number): Promise<unknown> =>
    limiter.run(async () => passed.push(name), undefined, source);
  const crowd = Array.from({ length: 5 }, (_, at) => job(`a${at}`, 1));
  await Promise.all([...crowd, job('b0', 2), job('c0', 3), job('b1', 2)]);
  assert.deepEqual(passed, ['a0', 'a1', 'b0', 'c0', 'a2', 'b1', 'a3', 'a4']);
});

test('concurrent logins are not rejected, and equal passwords are compared once', async t => {
  const tasks = t.mock.method(Piscina.prototype, 'run').mock;
  const hashes = Array.from({ length: 10 }, (_, at) => hashSync(`secret-${at}`, 4));
  const right = await Promise.all(
    Array.from({ length: 400 }, (_, at) => comparePassword(`secret-${at % 40}`, hashes[at % 10] as string)),
  );
  assert.deepEqual(
    right.map((isRight, at) => isRight === at % 40 < 10),
    right.map(() => true),
  );
  assert.equal(tasks.callCount(), 40);
  // Canceling one caller does not affect others that share the comparison.
  const aborter = new AbortController();
  const both = [comparePassword('secret-0', hashes[0]!, aborter.signal), comparePassword('secret-0', hashes[0]!)];
  aborter.abort(new Error('gone'));
  const outcomes = await Promise.allSettled(both);
  assert.deepEqual([outcomes[0]?.status, outcomes[1]], ['rejected', { status: 'fulfilled', value: true }]);
});
