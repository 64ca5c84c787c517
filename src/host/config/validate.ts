/** The type of each option of a cluster, for callers without a type checker. */

import { checkOptionTypes, describeValue, isOptionsObject, type OptionTypes } from '../option-types.js';
import { StartError } from '../start-error.js';
import type { ClusterOptions, ClusterTlsOptions, Founder } from './options.js';

const CLUSTER_TYPES: OptionTypes<ClusterOptions> = {
  members: 'number',
  threads: 'string',
  dataDir: 'string',
  ephemeral: 'boolean',
  unsafeNoFsync: 'boolean',
  keepProcessAlive: 'boolean',
  fromSnapshot: 'string',
  from: ['string', 'object'],
  backupDir: 'string',
  backupIntervalMs: 'number',
  backupRetention: 'number',
  ports: 'numbers',
  nextFreePorts: 'boolean',
  listenClientUrls: 'strings',
  advertiseClientUrls: 'strings',
  founders: 'objects',
  tls: ['boolean', 'object'],
  token: 'string',
  heartbeatIntervalMs: 'number',
  electionTimeoutMs: 'number',
  snapshotCount: 'number',
  snapshotCatchUpEntries: 'number',
  maxTxnOps: 'number',
  maxRequestBytes: 'number',
  quotaBackendBytes: 'number',
  watchProgressNotifyIntervalMs: 'number',
  leaseCheckpoint: 'boolean',
  strictReconfigCheck: 'boolean',
  maxLearners: 'number',
  startAddedMembers: 'boolean',
  autoCompactionMode: 'string',
  autoCompactionRetention: ['string', 'number'],
  corruptCheckIntervalMs: 'number',
  compactHashCheck: 'boolean',
  compactHashCheckIntervalMs: 'number',
  stopGrpcServiceOnDefrag: 'boolean',
  initialCorruptCheck: 'boolean',
  cors: 'strings',
  hostWhitelist: 'strings',
  metrics: 'string',
  listenMetricsUrls: 'strings',
  enableGrpcGateway: 'boolean',
  authToken: 'string',
  authTokenTtlSeconds: 'number',
  bcryptCost: 'number',
  logLevel: 'string',
  logFormat: 'string',
  logOutputs: 'strings',
  maxConcurrentStreams: 'number',
  grpcKeepaliveMinTimeMs: 'number',
  grpcKeepaliveIntervalMs: 'number',
  grpcKeepaliveTimeoutMs: 'number',
};

const TLS_TYPES: OptionTypes<ClusterTlsOptions> = {
  certFile: 'string',
  keyFile: 'string',
  trustedCaFile: 'string',
  clientCertAuth: 'boolean',
  clientCrlFile: 'string',
  clientCertAllowedHostname: 'strings',
  autoTls: 'boolean',
  selfSignedCertValidity: 'number',
  cipherSuites: 'strings',
  tlsMinVersion: 'string',
  tlsMaxVersion: 'string',
};

const FOUNDER_TYPES: OptionTypes<Founder> = {
  name: 'string',
  peerUrls: 'strings',
  listenClientUrls: 'strings',
  advertiseClientUrls: 'strings',
  listenMetricsUrls: 'strings',
  startsLater: 'boolean',
};

/** Throws StartError for an option that is unknown or has the wrong type. */
export function checkClusterOptionTypes(options: ClusterOptions): void {
  if (!isOptionsObject(options)) {
    const message = `expected options, as in startCluster({ members: 3 }), not ${describeValue(options)}`;
    throw new StartError('KVORUM_INVALID_ARGUMENT', message);
  }
  checkOptionTypes(options, CLUSTER_TYPES);
  if (isOptionsObject(options.tls)) checkOptionTypes(options.tls, TLS_TYPES, 'tls.');
  for (const founder of options.founders ?? []) checkOptionTypes(founder, FOUNDER_TYPES, 'founders.');
}
