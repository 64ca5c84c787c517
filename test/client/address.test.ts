/** Endpoint spellings and proxy variables. long-like-etcdctl.test.ts compares them with etcdctl. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseAddress } from '../../src/client/grpc/address.js';
import { findProxy } from '../../src/client/grpc/proxy.js';

test('parseAddress accepts the spellings of Go', () => {
  const expected = {
    ':1234': ['localhost', 1234, undefined],
    'HTTPS://Etcd.Test:01234/v3?a#b': ['Etcd.Test', 1234, true],
    'http://user:secret@:1234': ['localhost', 1234, false],
    '[fe80::1%eth0]:1234': ['fe80::1%eth0', 1234, undefined],
    'http://[fe80::1%25eth0]': ['fe80::1%eth0', 2379, false],
  };
  for (const [text, [host, port, isSecure]] of Object.entries(expected)) {
    const address = parseAddress(text);
    assert.deepEqual([address.target, address.isSecure], [{ host, port }, isSecure], text);
  }
  for (const text of [':', 'http://', 'a:1/path', 'a:65536', '::1']) {
    assert.throws(() => parseAddress(text), { code: 'KVORUM_INVALID_OPTION' }, text);
  }
});

test('the first proxy variable that is set names the proxy, with or without a scheme', () => {
  const address = parseAddress('etcd.test');
  const names = ['grpc_proxy', 'HTTPS_PROXY', 'https_proxy', 'http_proxy'];
  for (const at of names.keys()) {
    const env = Object.fromEntries(names.map((name, port) => [name, port < at ? '' : `proxy.test:${port + 1}`]));
    assert.equal(findProxy(address, env)?.port, at + 1);
  }
  assert.equal(findProxy(address, { HTTP_PROXY: 'proxy.test' }), undefined);
  const proxy = findProxy(address, { https_proxy: 'http://a:b%40@proxy.test' });
  assert.deepEqual(proxy, { host: 'proxy.test', port: 80, isSecure: false, credentials: 'a:b@' });
  assert.equal(findProxy(address, { https_proxy: 'https://tunnel.test' })?.port, 443);
});

test('a proxy with an unknown scheme is an error unless the address bypasses it', () => {
  const env = { HTTPS_PROXY: 'socks5://ann:secret@proxy.test', NO_PROXY: 'inside.test' };
  const namesOnlyVariable = ({ message }: Error) => message.includes('HTTPS_PROXY') && !message.includes('secret');
  assert.throws(() => findProxy(parseAddress('etcd.test'), env), namesOnlyVariable);
  for (const direct of ['inside.test', '127.0.0.1']) assert.equal(findProxy(parseAddress(direct), env), undefined);
});

test('no_proxy matches domains, addresses, subnets and ports as Go does', () => {
  const endpoints = ['inside.test', 'A.Inside.test:1', 'notinside.test', '10.1.2.3', '[fd00::1]:1'];
  const excluded = {
    ' , ': [],
    'other.test,*': endpoints,
    'INSIDE.test': ['inside.test', 'A.Inside.test:1'],
    '.inside.test': ['A.Inside.test:1'],
    '*.inside.test': ['A.Inside.test:1'],
    'inside.test:2379': ['inside.test'],
    '10.0.0.0/8, fd00::/8': ['10.1.2.3', '[fd00::1]:1'],
    '10.1.2.3:1, [fd00:0::1]:1': ['[fd00::1]:1'],
    'fd00::1, 2.3, 10.0.0.0/33, :1': ['[fd00::1]:1'],
  };
  for (const [list, expected] of Object.entries(excluded)) {
    for (const name of ['NO_PROXY', 'no_proxy', 'no_grpc_proxy']) {
      const env = { https_proxy: 'proxy.test', [name]: list };
      assert.deepEqual(
        endpoints.filter(endpoint => findProxy(parseAddress(endpoint), env) === undefined),
        expected,
        list,
      );
    }
  }
});
