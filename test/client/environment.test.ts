/** The options that `connect()` reads from etcdctl's variables. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { readConnectOptions } from '../../src/client/environment.js';
import { temporaryDirectory } from '../support/directory.js';

const endpoints = 'a:2379,b:2379';
const read = (variables: NodeJS.ProcessEnv) => readConnectOptions({ ETCDCTL_ENDPOINTS: endpoints, ...variables });

test('the variables of etcdctl give the login, the timeouts and TLS, and empty ones are unset', () => {
  const cases: [NodeJS.ProcessEnv, object][] = [
    [{ ETCDCTL_USER: '', ETCDCTL_CACERT: '', ETCDCTL_DIAL_TIMEOUT: '', ETCDCTL_INSECURE_TRANSPORT: '' }, {}],
    [{ ETCDCTL_USER: 'ann:a:b' }, { username: 'ann', password: 'a:b' }],
    [
      { ETCDCTL_USER: 'ann:a', ETCDCTL_PASSWORD: 'b' },
      { username: 'ann:a', password: 'b' },
    ],
    [{ ETCDCTL_USER: 'ann', ETCDCTL_AUTH_JWT_TOKEN: 'a.b' }, { authToken: 'a.b' }],
    [
      { ETCDCTL_DIAL_TIMEOUT: '2s', ETCDCTL_COMMAND_TIMEOUT: '1m30s' },
      { connectTimeoutMs: 2_000, timeoutMs: 90_000 },
    ],
    [{ ETCDCTL_INSECURE_SKIP_TLS_VERIFY: '1' }, { tls: { insecureSkipVerify: true } }],
    [{ ETCDCTL_INSECURE_SKIP_TLS_VERIFY: 'false' }, {}],
    [{ ETCDCTL_INSECURE_TRANSPORT: 'false' }, { tls: { insecureSkipVerify: false } }],
  ];
  for (const [variables, options] of cases) assert.deepEqual(read(variables), { endpoints, ...options });
});

test('a missing or invalid variable causes an error that names it', t => {
  const notPem = join(temporaryDirectory(t), 'ca.der');
  writeFileSync(notPem, 'binary');
  const cases: [name: string, value: string, code: string][] = [
    ['ETCDCTL_ENDPOINTS', '', 'KVORUM_INVALID_OPTION'],
    ['ETCDCTL_USER', 'ann', 'KVORUM_INVALID_OPTION'],
    ['ETCDCTL_AUTH_JWT_TOKEN', 'a\n', 'KVORUM_INVALID_OPTION'],
    ['ETCDCTL_CERT', notPem, 'KVORUM_INVALID_OPTION'],
    ['ETCDCTL_COMMAND_TIMEOUT', '5', 'KVORUM_INVALID_OPTION'],
    ['ETCDCTL_INSECURE_SKIP_TLS_VERIFY', 'yes', 'KVORUM_INVALID_OPTION'],
    ['ETCDCTL_CACERT', `${notPem}.missing`, 'KVORUM_FILE_ACCESS'],
    ['ETCDCTL_CACERT', notPem, 'KVORUM_INVALID_CERTIFICATE'],
  ];
  for (const [name, value, code] of cases)
    assert.throws(() => read({ [name]: value }), { code, message: new RegExp(name) });
});
