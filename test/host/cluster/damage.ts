/** Damages the files of members, and checks that a cluster has recovered. */
import assert from 'node:assert/strict';
import { readdirSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import { type Cluster, type ClusterOptions, startCluster } from 'kvorum';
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
  assert.equal(new Set((await cluster.internals.hashes()).values()).size, 1);
}
