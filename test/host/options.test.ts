import assert from 'node:assert/strict';
import { test } from 'node:test';
import { StartError } from '../../src/base/start-error.js';
import { nameOf } from '../../src/host/config/option-names.js';
import type { ClusterOptions } from '../../src/host/config/options.js';
import { enableFlagNames } from '../../src/host/config/spelling.js';
import { resolveOptions } from '../../src/host/resolve-options.js';

function rejectionMessage(options: ClusterOptions): string {
  try {
    resolveOptions(options);
  } catch (error) {
    assert.ok(error instanceof StartError);
    assert.equal(error.code, 'KVORUM_INVALID_OPTION');
    assert.ok(!error.message.includes('\n'), 'one line');
    return error.message;
  }
  assert.fail('not rejected');
}

test("resolveOptions applies etcd's defaults", () => {
  const { members, settings, token, listen } = resolveOptions({});
  assert.equal(members, 3);
  assert.equal(token, 'etcd-cluster');
  assert.deepEqual(
    listen,
    [0, 0, 0].map(port => ({ host: '127.0.0.1', port, secure: false, orNextFree: false })),
  );
  assert.deepEqual(settings, {
    heartbeatIntervalMs: 100,
    electionTimeoutMs: 1000,
    snapshotCount: 10_000,
    snapshotCatchUpEntries: 5_000,
    maxTxnOps: 128,
    maxRequestBytes: 1_572_864,
    quotaBackendBytes: 0,
    watchProgressNotifyIntervalMs: 600_000,
    warningApplyDurationMs: 100,
    leaseCheckpointIntervalMs: 0,
    strictReconfigCheck: true,
    autoCompaction: { mode: 'periodic', retention: 0 },
    corruptCheckIntervalMs: 0,
    compactHashCheckIntervalMs: 0,
    stopGrpcServiceOnDefrag: false,
    reportedFeatureGates: ['FastLeaseKeepAlive', 'TxnModeWriteWithSharedBuffer'],
    initialCorruptCheck: false,
    authToken: 'simple',
    authTokenTtlSeconds: 300,
    maxLearners: 1,
    durable: false,
  });
  assert.equal(resolveOptions({ dataDir: 'somewhere' }).settings.durable, true);
});

test('resolveOptions validates authToken, authTokenTtlSeconds and bcryptCost', () => {
  assert.deepEqual(resolveOptions({}).auth, { tokens: undefined, bcryptCost: 10, commonNames: false });
  const { settings, auth } = resolveOptions({ authToken: 'jwt,sign-method=HS256,priv-key=k', bcryptCost: 4 });
  assert.deepEqual([settings.authToken, auth.tokens?.method, auth.bcryptCost], ['jwt', 'HS256', 4]);
  const ttl = (seconds: number): number =>
    resolveOptions({ authTokenTtlSeconds: seconds }).settings.authTokenTtlSeconds;
  assert.deepEqual([ttl(0), ttl(7)], [300, 7]);
  assert.match(
    rejectionMessage({ authTokenTtlSeconds: -1 }),
    /authTokenTtlSeconds must be an integer of at least 1, got -1/,
  );
  assert.match(rejectionMessage({ authToken: 'jwt' }), /authToken: invalid auth signature method/);
  for (const bcryptCost of [3, 32, 4.5]) assert.match(rejectionMessage({ bcryptCost }), /bcryptCost .* from 4 to 31/);
});

test('autoCompactionRetention accepts hours, durations and revisions, as in etcd', () => {
  const retention = (mode: 'periodic' | 'revision', text: string): number =>
    resolveOptions({ autoCompactionMode: mode, autoCompactionRetention: text }).settings.autoCompaction.retention;
  assert.equal(retention('periodic', '2'), 2 * 3_600_000);
  assert.equal(retention('periodic', '90s'), 90_000);
  assert.equal(retention('revision', '1000'), 1_000);
  assert.equal(rejectionMessage({ autoCompactionMode: 'x' as 'periodic' }), 'unknown autoCompactionMode "x"');
  assert.match(
    rejectionMessage({ autoCompactionMode: 'revision', autoCompactionRetention: '1h' }),
    /a number of revisions/,
  );
  assert.match(rejectionMessage({ autoCompactionRetention: '-1' }), /a number of hours or a duration like 30m/);
});

test("an invalid election timeout is rejected with etcd's text", () => {
  assert.equal(
    rejectionMessage({ electionTimeoutMs: 300 }),
    'electionTimeoutMs[300ms] should be at least as 5 times as heartbeatIntervalMs[100ms]',
  );
  assert.equal(
    rejectionMessage({ electionTimeoutMs: 60_000 }),
    'electionTimeoutMs[60000ms] is too long, and should be set less than 50000ms',
  );
});

test('an invalid option is rejected with its name and a remedy', () => {
  assert.match(rejectionMessage({ members: 0 }), /members .*; the default is 3/);
  assert.match(rejectionMessage({ members: 8 }), /members/);
  assert.match(rejectionMessage({ ephemeral: true, dataDir: 'x' }), /ephemeral and dataDir/);
  assert.match(
    rejectionMessage({ members: 3, listenClientUrls: ['http://127.0.0.1:1'] }),
    /names 1 URLs for 3 members/,
  );
  assert.match(rejectionMessage({ listenClientUrls: ['127.0.0.1:2379'] }), /write http:\/\/127\.0\.0\.1:2379/);
  assert.match(rejectionMessage({ listenClientUrls: ['http://127.0.0.1:70000'] }), /no valid port/);
  assert.match(rejectionMessage({ listenClientUrls: ['http://h:1', 'http://h:1', 'http://h:2'] }), /twice/);
  assert.match(rejectionMessage({ snapshotCount: 0 }), /snapshotCount/);
  assert.match(rejectionMessage({ ports: [1, 2], members: 3 }), /names 2 ports for 3 members/);
});

test('an unknown option is rejected with a suggestion', () => {
  const misspelled = (options: object): string => rejectionMessage(options as ClusterOptions);
  assert.equal(misspelled({ member: 1 }), 'unknown option member; did you mean members?');
  assert.equal(misspelled({ 'data-dir': 'x' }), 'unknown option data-dir; did you mean dataDir?');
  assert.equal(misspelled({ tls: { certfile: 'x' } }), 'unknown option tls.certfile; did you mean certFile?');
  assert.match(misspelled({ qqq: 1 }), /^unknown option qqq; expected one of members, /);
  assert.equal(resolveOptions({ member: undefined } as ClusterOptions).members, 3);
});

test('errors of the library name the option and no flag', () => {
  const wrong = {
    members: 0,
    ports: [70_000],
    listenClientUrls: ['x'],
    advertiseClientUrls: ['x'],
    listenMetricsUrls: ['x'],
    backupRetention: 1,
    heartbeatIntervalMs: 0,
    electionTimeoutMs: 0,
    snapshotCount: 0,
    snapshotCatchUpEntries: -1,
    maxTxnOps: 0,
    maxRequestBytes: 0,
    quotaBackendBytes: 0.5,
    watchProgressNotifyIntervalMs: 1,
    maxLearners: 0,
    autoCompactionMode: 'x',
    autoCompactionRetention: 'x',
    corruptCheckIntervalMs: -1,
    bcryptCost: 1,
    compactHashCheckIntervalMs: 0,
    maxConcurrentStreams: -1,
    grpcKeepaliveMinTimeMs: -1,
    metrics: 'x',
    grpcKeepaliveIntervalMs: -1,
    grpcKeepaliveTimeoutMs: -1,
    authToken: 'x',
    authTokenTtlSeconds: -1,
  };
  for (const [name, value] of Object.entries(wrong)) {
    const message = rejectionMessage({ members: 1, [name]: value } as ClusterOptions);
    assert.ok(message.includes(name) && !/--|[a-z]-[a-z]+-/.test(message), `${name}: ${message}`);
  }
});

test('listenClientUrls accepts IPv6 hosts', () => {
  assert.deepEqual(resolveOptions({ listenClientUrls: ['http://[::1]:2379/'] }).listen, [
    { host: '::1', port: 2379, secure: false },
  ]);
});

// This test must be last, because enableFlagNames cannot be undone.
test('messages name flags to users of the command, and options to users of the library', () => {
  const names: string[] = [nameOf('dataDir'), nameOf('certFile'), nameOf('ports')];
  enableFlagNames();
  names.push(nameOf('dataDir'), nameOf('certFile'), nameOf('ports'));
  assert.deepEqual(names, ['dataDir', 'certFile', 'ports', '--data-dir', '--cert-file', '--port']);
  assert.match(rejectionMessage({ snapshotCount: 0 }), /^--snapshot-count must be /);
});
