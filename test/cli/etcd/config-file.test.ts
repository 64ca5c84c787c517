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
  const { options } = resolveSettings(parseConfig(text.replace(/^peer-.*/m, ''), 'etcd.yaml').values);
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

test('a value of the wrong shape, a bad merge or an unknown anchor is an error with its line', () => {
  const invalid = [
    'data-dir: [a, b]',
    'data-dir: {a: b}',
    'log-outputs: [[a]]',
    'listen-client-urls: {url: a}',
    'client-transport-security: server.crt',
    'peer-transport-security: [client-cert-auth]',
    '<<: 5',
    'x: &x {<<: *x}\n<<: *x',
    'data-dir: *nothing',
    'pre-vote: maybe',
  ];
  for (const line of invalid) {
    assert.throws(() => read(`name: a\n${line}`), { code: 'KVORUM_INVALID_OPTION', message: /^etcd.yaml:\d: / }, line);
  }
  assert.throws(() => read('n\0a\0'), /save it as UTF-8/);
});

test('text that YAML could take for a boolean or a number stays as it was written', () => {
  assert.deepEqual(read('name: no\ndata-dir: 1_0\nauto-compaction-retention: 010'), {
    name: 'no',
    'data-dir': '1_0',
    'auto-compaction-retention': '010',
  });
});

test('a second document causes a warning, and overriding a merged key does not', () => {
  assert.deepEqual(warnings('<<: {name: a}\nname: b\n---\n'), []);
  assert.deepEqual(warnings('name: a\n---\nname: b'), [
    'etcd.yaml:2: a second document begins here; only the first one is read',
  ]);
});

test('the error for a pasted config file names the text that came along, with its line', () => {
  const cases = [
    ['```yaml\nname: a\n```\n', /:1: found a Markdown fence/],
    ['name: a\n```\n', /:2: found a Markdown fence/],
    ['Use this:\n\n```yaml\nname: a\n```\n', /:3: found a Markdown fence/],
    ['name: a\n<<<<<<< HEAD\ndata-dir: b\n=======\n', /:2: found a merge conflict marker/],
    ['<!DOCTYPE html>\n<html></html>\n', /:1: found XML or HTML/],
    ['# etcd.conf\nETCD_NAME=a\nETCD_DATA_DIR=b\n', /:2: found a line of the form key=value/],
    ['[member]\nname = a\n', /:\d: found .*(INI|key=value)/],
    ['name:\u00a0a\n', /:1: found U\+00A0/],
    ['name: a\ndata-dir:\u00a0b\nlog-level: info\n', /:2: found U\+00A0/],
    ['snapshot-count: 5\u200b\n', /:1: .*U\+200B/],
  ] as const;
  for (const [text, message] of cases) assert.throws(() => read(text), { code: 'KVORUM_INVALID_OPTION', message });
  assert.match(warnings('client-transport-security:\n\u00a0\u00a0cert-file: a\n').join(), /:2: .*U\+00A0/);
});

test('allowed common names of clients are rejected, because etcd enforces them and kvorum cannot', () => {
  const withNames = (names: string) => `client-transport-security:\n  allowed-cn: ${names}\n`;
  assert.throws(() => read(withNames('[a]')), { code: 'KVORUM_INVALID_OPTION', message: /^etcd.yaml:2/ });
  for (const none of ['', '[]']) assert.deepEqual(read(withNames(none)), {});
});
