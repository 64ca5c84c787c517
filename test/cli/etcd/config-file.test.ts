/** Parsing of etcd's configuration file, in the variants that occur in practice. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseConfig } from '../../../src/cli/etcd/config-file.js';
import { resolveSettings } from '../../../src/cli/etcd/settings.js';

const read = (text: string) => Object.fromEntries(parseConfig(text, 'etcd.yaml').values);
const warnings = (text: string) => parseConfig(text, 'etcd.yaml').warnings;

test('the config file may have quotes, comments, tabs, CRLF and a byte-order mark', () => {
  const text = [
    '\uFEFF# This is the configuration file for the etcd server.',
    '',
    "name: 'infra0'   # a comment",
    'data-dir:\t"/var/lib/etcd"\t',
    'quota-backend-bytes: 0',
    'snapshot-count: 5000\t# after a tab',
    'listen-client-urls: http://localhost:0,http://127.0.0.1:0',
    'initial-cluster-token: 007',
    'strict-reconfig-check: false',
    'wal-dir:',
    'client-transport-security:',
    '\tcert-file: server.crt',
    '  key-file: server.key',
    'log-outputs: [stderr, etcd.log]',
    'cipher-suites:',
    '- A',
    '- B',
  ];
  const expected = {
    name: 'infra0',
    'data-dir': '/var/lib/etcd',
    'quota-backend-bytes': '0',
    'snapshot-count': '5000',
    'listen-client-urls': 'http://localhost:0,http://127.0.0.1:0',
    'initial-cluster-token': '007',
    'strict-reconfig-check': 'false',
    'cert-file': 'server.crt',
    'key-file': 'server.key',
    'log-outputs': 'stderr,etcd.log',
    'cipher-suites': 'A,B',
  };
  assert.deepEqual(read(text.join('\n')), expected);
  assert.deepEqual(read(text.join('\r\n')), expected);
  assert.deepEqual(warnings(text.join('\r\n')), []);
});

test('config file sections map to flags, and durations may be in nanoseconds', () => {
  const text = `
grpc-keepalive-min-time: 5000000000
grpc-keepalive-interval: 1h
peer-transport-security: {cert-file: p.crt, allowed-cn: x}
socket-options: {reuse-port: true}
discovery-config: {secure: {cacert: ca}, auth: {username: u}}
experimental-initial-corrupt-check: true`;
  assert.deepEqual(read(text), {
    'grpc-keepalive-min-time': '5000000000ns',
    'grpc-keepalive-interval': '1h',
    'peer-cert-file': 'p.crt',
    'peer-cert-allowed-cn': 'x',
    'socket-reuse-port': 'true',
    'discovery-cacert': 'ca',
    'discovery-user': 'u',
    'feature-gates': 'InitialCorruptCheck=true',
  });
  const { options } = resolveSettings(parseConfig(text, 'etcd.yaml').values);
  assert.equal(options.grpcKeepaliveMinTimeMs, 5_000);
  assert.equal(options.initialCorruptCheck, true);
});

test('an unknown key or an invalid value in the config file is reported with its line', () => {
  assert.deepEqual(warnings('name: a\n\nlisten-client-url: http://localhost:1\nproxy: off\nname: b\n'), [
    'etcd.yaml:3: unknown key "listen-client-url"; did you mean listen-client-urls?',
    'etcd.yaml:4: unknown key "proxy"',
    'etcd.yaml:5: "name" for the second time; the last one counts',
  ]);
  const refused = (text: string, reason: RegExp) => assert.throws(() => read(text), reason);
  refused(
    'name: a\nsnapshot-count: many',
    /^StartError: etcd.yaml:2: invalid value "many" for snapshot-count: parse error/,
  );
  refused('name: a\n data-dir: b', /^StartError: etcd.yaml:[12]: /);
  refused('name: "a\n', /^StartError: etcd.yaml:\d: /);
  refused('just words', /^StartError: etcd.yaml:1: expected lines like/);
  assert.deepEqual(read(''), {});
  assert.deepEqual(read('# nothing\n---\n'), {});
});
