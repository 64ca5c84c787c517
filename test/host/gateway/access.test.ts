import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isOriginAllowed } from '../../../src/host/gateway/access.js';
import { resolveOptions } from '../../../src/host/resolve-options.js';

test('a private name in the origin and the host is trusted from the network, but not over loopback', () => {
  const { http } = resolveOptions({ members: 1, advertiseClientUrls: ['http://Own.local:2379'] });
  const clients = ['127.0.0.1', '::1', '::ffff:127.0.0.1', '10.0.0.2'];
  const listAllowed = (name: string) =>
    clients.filter(client => isOriginAllowed(http, `http://${name}:2379`, `${name}:2379`, client));
  for (const name of ['localhost', 'own.local', '10.0.0.1']) assert.deepEqual(listAllowed(name), clients, name);
  for (const name of ['etcd', 'neighbor.local', 'a.internal', 'a.test', 'etcd.default.svc']) {
    assert.deepEqual(listAllowed(name), ['10.0.0.2'], name);
  }
  assert.deepEqual(listAllowed('example.com'), []);
});
