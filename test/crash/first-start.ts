/**
 * Bootstraps one member in a new data directory and exits. Run by long-first-starts.test.ts.
 *
 *   node first-start.js DIRECTORY
 */
import { join } from 'node:path';
import { DataDirectory } from '../../src/host/data/directory.js';
import { type OpenMember, openMember } from '../../src/member/open.js';
import { lmdbDisk } from '../../src/member/store/lmdb-disk.js';
import type { MemberBoot } from '../../src/transport/control.js';
import { bootstrapIds } from '../../src/transport/derived-ids.js';

const peerUrls = ['http://127.0.0.1:12380'];
const token = 'first-start';
// The host checks that the ids in cluster.json derive from the peer URLs and the token.
const { clusterId, memberIds } = bootstrapIds([peerUrls], token);
const identity = { id: memberIds[0]!, name: 'm1', peerUrls, clientUrls: [] };
const SETTINGS = {
  heartbeatIntervalMs: 100,
  electionTimeoutMs: 1_000,
  snapshotCount: 10_000,
  snapshotCatchUpEntries: 5_000,
  maxTxnOps: 128,
  maxRequestBytes: 1_572_864,
  quotaBackendBytes: 0,
  leaseCheckpointIntervalMs: 0,
  durable: true,
};
const description = {
  clusterId: clusterId.toString(16),
  token,
  members: [{ id: identity.id.toString(16), name: identity.name, peerUrls: identity.peerUrls }],
};

/** Bootstraps or reopens in the host's order: record the cluster, create its members, mark it complete. */
export function start(path: string): { readonly directory: DataDirectory; readonly member: OpenMember } {
  const directory = DataDirectory.open(path, { ephemeral: false });
  const known = directory.describe();
  if (known === undefined) directory.record({ ...description, complete: false });
  const boot = { position: 0, clusterId, identity, initialMembers: [identity], settings: SETTINGS, seed: 1 };
  const paths = { directory: join(path, identity.name), mayBootstrap: known?.complete !== true };
  const member = openMember({ ...boot, ...paths } as unknown as MemberBoot, lmdbDisk);
  if (known?.complete !== true) directory.record({ ...description, complete: true });
  return { directory, member };
}

if (process.argv[1] === import.meta.filename) start(process.argv[2]!);
