/** Damages the files of members, and checks that a cluster has recovered. */
import assert from 'node:assert/strict';
import { readdirSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import { type Cluster, type ClusterOptions, startCluster } from 'kvorum';
import { readDescription } from '../../../src/host/data/description.js';
import { EntryType } from '../../../src/member/raft/types.js';
import { withLog } from '../../../src/tasks/stored-member.js';
import { encodeInternalRequest, InternalField } from '../../../src/wire/internal.js';
import { encode } from '../../../src/wire/schema.js';
import { waitUntilSettled, withTestDefaults } from '../../support/cluster.js';
import { temporaryDirectory } from '../../support/directory.js';
import { ONE_THREAD } from '../threads.js';

/** Returns a new directory, whose name needs quotes in a shell. It outlives the clusters of a test. */
export function newDirectory(): string {
  return temporaryDirectory(undefined, { prefix: "it's data-" });
}

/** Returns the directory of a stopped cluster in which every member has the key `k` with the value `v`. */
export async function stoppedCluster(options: ClusterOptions = {}): Promise<string> {
  const dataDir = newDirectory();
  await using cluster = await startCluster(
    withTestDefaults({ ...ONE_THREAD, dataDir, logLevel: 'silent', ...options }),
  );
  await cluster.client().put('k', 'v');
  await waitUntilSettled(cluster);
  return dataDir;
}

/** Empties a WAL file of each of the members. */
export function damage(dataDir: string, ...names: string[]): void {
  for (const name of names) truncateSync(join(dataDir, name, 'wal-0'), 0);
}

/** A request of a type that no release knows. A member that applies it dies. */
export const UNKNOWN_REQUEST = encodeInternalRequest(99 as InternalField, Uint8Array.of(), 0, 0);

export function putRequest(key: string, value: string): Uint8Array {
  const body = encode('etcdserverpb.PutRequest', { key: Buffer.from(key), value: Buffer.from(value) });
  return encodeInternalRequest(InternalField.Put, body, 0, 0);
}

/** Appends requests to the logs of stopped members, `termsLater` after their current term. */
export async function appendRequests(
  dataDir: string,
  names: readonly string[],
  requests: readonly Uint8Array[],
  { isCommitted = false, termsLater = 0 } = {},
): Promise<void> {
  const { clusterId, members } = readDescription(dataDir) ?? assert.fail('no cluster');
  for (const { id, name } of members.filter(member => names.includes(member.name))) {
    const member = { clusterId: BigInt(`0x${clusterId}`), id: BigInt(`0x${id}`), name, directory: join(dataDir, name) };
    await withLog(member, log => {
      const { hardState } = log.initialState();
      const term = hardState.term + termsLater;
      const entries = requests.map((data, at) => ({
        type: EntryType.Normal,
        term,
        index: log.lastIndex() + 1 + at,
        data,
      }));
      const commit = isCommitted ? log.lastIndex() + entries.length : hardState.commit;
      log.append(entries, { ...hardState, term, commit }, true);
    });
  }
}

/** Returns the paths of the files that were set aside for `name`. */
export function previousFiles(dataDir: string, name: string): string[] {
  return readdirSync(dataDir).flatMap(each => (each.startsWith(`${name}.damaged-`) ? join(dataDir, each) : []));
}

/** Asserts that every member runs, has `k` = `value`, and has the same hash. */
export async function assertIntact(cluster: Cluster, value = 'v'): Promise<void> {
  for (const member of cluster.members) {
    assert.deepEqual([member.name, member.running, member.damage], [member.name, true, undefined]);
    assert.equal((await cluster.client({ member }).get('k'))?.value, value);
  }
  assert.equal(new Set((await cluster.host.requests.hashes()).values()).size, 1);
}
