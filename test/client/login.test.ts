/** The shared login of a client. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { EtcdError } from '../../src/client/channel.js';
import { errorFromCode } from '../../src/client/errors.js';
import { Login, NO_TOKEN } from '../../src/client/remote/login.js';
import { EtcdErrorCode } from '../../src/wire/errors.js';

/** Returns a Login whose attempts the test resolves or rejects. */
function createManualLogin() {
  const logins: { resolve(token: string): void; reject(error: Error): void }[] = [];
  const login = new Login(() => new Promise((resolve, reject) => logins.push({ resolve, reject })));
  return { login, logins };
}

const INVALID_TOKEN = errorFromCode(EtcdErrorCode.InvalidAuthToken);

test('concurrent calls wait for one login and share its token', async () => {
  const { login, logins } = createManualLogin();
  const waiting = [login.token(), login.token(), login.token()];
  assert.equal(logins.length, 1);
  logins[0]?.resolve('a.1');
  assert.deepEqual(await Promise.all(waiting), ['a.1', 'a.1', 'a.1']);
  assert.equal(login.token(), 'a.1');
  // Ten calls are rejected together. The first discards the token, and all share the next login.
  for (let i = 0; i < 10; i++) assert.ok(login.isTokenError(INVALID_TOKEN, 'a.1'));
  const again = [login.token(), login.token()];
  assert.equal(logins.length, 2);
  logins[1]?.resolve('b.2');
  assert.deepEqual(await Promise.all(again), ['b.2', 'b.2']);
  assert.ok(login.isTokenError(INVALID_TOKEN, 'a.1'), 'a delayed rejection of the old token is a token error');
  assert.equal(login.token(), 'b.2', 'the new token is kept');
});

test('a failed login rejects all waiting calls, and the next call tries again', async () => {
  const { login, logins } = createManualLogin();
  const waiting = [login.token(), login.token()];
  logins[0]?.reject(errorFromCode(EtcdErrorCode.AuthFailed));
  for (const token of waiting) await assert.rejects(Promise.resolve(token), /authentication failed/);
  const next = login.token();
  logins[1]?.resolve('a.1');
  assert.equal(await next, 'a.1');
});

test('calls have no token while authentication is disabled, and log in once the server requires a user', async () => {
  const { login, logins } = createManualLogin();
  const first = login.token();
  logins[0]?.reject(errorFromCode(EtcdErrorCode.AuthNotEnabled));
  assert.equal(await first, NO_TOKEN);
  assert.equal(login.token(), NO_TOKEN);
  assert.ok(login.isTokenError(errorFromCode(EtcdErrorCode.UserEmpty), NO_TOKEN));
  const second = login.token();
  logins[1]?.resolve('a.1');
  assert.equal(await second, 'a.1');
});

test('isTokenError is true only for errors that a new login can fix', () => {
  const { login } = createManualLogin();
  assert.ok(login.isTokenError(errorFromCode(EtcdErrorCode.AuthOldRevision), ''));
  assert.ok(!login.isTokenError(errorFromCode(EtcdErrorCode.PermissionDenied), 'a.1'));
  assert.ok(
    login.isTokenError(errorFromCode(EtcdErrorCode.PermissionDenied), NO_TOKEN),
    'the user of the client certificate was denied',
  );
  assert.ok(!login.isTokenError(new EtcdError(16, 'something else'), ''));
});
