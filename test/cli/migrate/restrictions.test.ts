/** Every setting of a cluster is a restriction that `migrate` carries over, or is known to be none. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CURRENT_FLAGS } from '../../../src/cli/args/etcd-flags.js';
import { createPlan, listHostFiles } from '../../../src/cli/migrate/plan.js';
import { carryRestrictions, restrictionFlags } from '../../../src/cli/migrate/restrictions.js';
import { listRestrictions } from '../../../src/host/config/restrictions.js';
import { OPTIONS, type OptionSpecs, TLS_OPTIONS } from '../../../src/host/config/schema.js';

/** The settings that `migrate` does not take from the source, by the reason. An option without a flag has its name. */
const NOT_CARRIED = {
  'required by protection.ts': `tls auto-tls cert-file key-file client-cert-auth trusted-ca-file peer-auto-tls
    peer-cert-file peer-key-file peer-client-cert-file peer-client-key-file peer-client-cert-auth peer-trusted-ca-file`,
  "etcd's default is the strictest value": 'strict-reconfig-check max-learners peer-skip-client-san-verification',
  'the members and their addresses': `members name data-dir port nextFreePorts listen-client-urls listen-client-http-urls
    advertise-client-urls listen-peer-urls initial-advertise-peer-urls listen-metrics-urls initialMembers
    initial-cluster initial-cluster-state initial-cluster-token`,
  'the start of the process': `reuse ephemeral from allow-stale fromSnapshot initial-keys threads keepProcessAlive tuneV8
    lab start-added-members config-file version force-new-cluster self-signed-cert-validity`,
  'tuning and maintenance': `unsafe-no-fsync heartbeat-interval election-timeout snapshot-count snapshot-catchup-entries
    watch-progress-notify-interval auto-compaction-mode auto-compaction-retention corrupt-check-time
    compact-hash-check-time grpc-keepalive-interval grpc-keepalive-timeout backup-dir backup-interval backup-retention
    feature-gates leaseCheckpoint initialCorruptCheck compactHashCheck stopGrpcServiceOnDefrag reportedFeatureGates`,
  'metrics and logs': `metrics metricsRegistry logger log-level log-format log-outputs warning-apply-duration
    warning-unary-request-duration`,
};

const tls = (ca: string) => ({ cert: '/tls/cert', key: '/tls/key', ca, clientAuth: true });
const PLAN = createPlan({
  hosts: 'a=10.0.0.1',
  token: 'token',
  dataDir: '/data',
  clientPort: 2379,
  peerPort: 2380,
  clientTls: tls('/tls/clients'),
  peerTls: tls('/tls/peers'),
});

test('every option and every effective flag of kvorum-etcd is classified for migrate', () => {
  const specs: OptionSpecs = { ...OPTIONS, ...TLS_OPTIONS };
  const settings = new Set([
    ...Object.entries(specs).map(([name, { flag }]) => flag ?? name),
    ...CURRENT_FLAGS.filter(({ handling }) => handling === 'honor').map(({ name }) => name),
  ]);
  const others = Object.values(NOT_CARRIED).flatMap(names => names.split(/\s+/));
  assert.deepEqual([...Object.keys(restrictionFlags), ...others].sort(), [...settings].sort());
});

test('each restriction of a source is copied, or is required until its flag is given', () => {
  const given = {
    hostWhitelist: ['old'],
    enableGrpcGateway: false,
    authToken: 'jwt,pub-key=old.pem',
    authTokenTtlSeconds: 5,
    bcryptCost: 12,
    maxTxnOps: 1,
    maxRequestBytes: 2,
    quotaBackendBytes: 3,
    maxConcurrentStreams: 4,
    grpcKeepaliveMinTimeMs: 60_000,
  };
  const protocol = { cipherSuites: ['A', 'B'], tlsMinVersion: 'TLS1.3', tlsMaxVersion: 'TLS1.2' } as const;
  const source = listRestrictions(
    { given, tls: { clientCrlFile: 'old', clientCertAllowedHostname: ['app'], ...protocol } },
    { crlFile: 'old', allowedCommonNames: ['old'], allowedHostnames: ['old'] },
  );
  assert.deepEqual(Object.keys(source).sort(), Object.keys(restrictionFlags).sort());
  for (const [name, value] of Object.entries(source)) {
    const carry = (flags = {}) => carryRestrictions(PLAN, flags, { [name]: value });
    if (/\bold\b/.test(value)) assert.throws(carry, { code: 'KVORUM_INVALID_OPTION' }, name);
    else assert.deepEqual(carry(), { [name]: value });
    assert.deepEqual(carry({ [name]: '' }), {});
  }
});

test('a source with default options restricts only web origins', () => {
  assert.deepEqual(Object.keys(listRestrictions({ given: { bcryptCost: 4 }, tls: undefined }, undefined)), ['cors']);
  assert.deepEqual(listRestrictions({ given: { cors: ['*'] }, tls: undefined }, undefined), {});
});

test('the keys of tokens are files of the new hosts, and need absolute paths', () => {
  const carry = (path: string) => carryRestrictions(PLAN, { 'auth-token': `jwt,pub-key=${path},ttl=5m` }, {});
  assert.ok(listHostFiles({ ...PLAN, restrictions: carry('/jwt/key') }).includes('/jwt/key'));
  assert.throws(() => carry('key'), { code: 'KVORUM_INVALID_OPTION' });
});
