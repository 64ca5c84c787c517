import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readCredentials } from '../../src/cli/connect/credentials.js';

const prompt = async (): Promise<string> => 'typed';

test('--user and --password are read as etcdctl reads them', async () => {
  const ann = { username: 'ann', password: 'a:b' };
  assert.equal(await readCredentials({}, {}, prompt), undefined);
  assert.deepEqual(await readCredentials({ user: 'ann:a:b' }, {}, prompt), ann);
  assert.deepEqual(await readCredentials({ user: 'ann', password: 'a:b' }, {}, prompt), ann);
  assert.deepEqual(await readCredentials({ user: 'a:b', password: 'c' }, {}, prompt), {
    username: 'a:b',
    password: 'c',
  });
  assert.deepEqual(await readCredentials({ user: 'ann:' }, {}, prompt), { username: 'ann', password: '' });
  assert.deepEqual(await readCredentials({}, { ETCDCTL_USER: 'ann:a:b' }, prompt), ann);
  const variables = { ETCDCTL_USER: 'ann', ETCDCTL_PASSWORD: 'a:b' };
  assert.deepEqual(await readCredentials({}, variables, prompt), ann);
  assert.deepEqual(await readCredentials({ user: 'bo' }, variables, prompt), { username: 'bo', password: 'a:b' });
});

test('readCredentials prompts for a missing password, and rejects if there is no prompt', async () => {
  assert.deepEqual(await readCredentials({ user: 'ann' }, {}, prompt), { username: 'ann', password: 'typed' });
  await assert.rejects(readCredentials({ user: 'ann' }, {}, undefined), /no password for ann: add --password/);
  await assert.rejects(readCredentials({ password: 'x' }, {}, prompt), /--password requires --user/);
});
