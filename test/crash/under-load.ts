/**
 * An in-process cluster under load, for scripts that stop and restart its members.
 *
 * After the script, every remaining member is checked against the responses that the clients received.
 */
import assert from 'node:assert/strict';
import type { TestContext } from 'node:test';
import type { Cluster, ClusterOptions } from 'kvorum';
import { Prng } from '../../src/base/prng.js';
import { startTestCluster } from '../support/cluster.js';
import { GrpcClient } from '../support/grpc-client.js';
import { singleSeed } from '../support/seeds.js';
import { HANG_TIMEOUT_MS } from '../support/timeouts.js';
import { Ledger } from './ledger.js';
import { DEFAULT_LOAD, LedgerClient } from './ledger-client.js';
import { verify } from './verify.js';

interface LoadContext {
  readonly cluster: Cluster;
  readonly load: LedgerClient;
  readonly prng: Prng;
  /** The `host:port` targets of the load. Replace an element to redirect the load. */
  readonly endpoints: string[];
}

/** Runs `script` on a new cluster under load, then stops the load and checks every member against the ledger. */
export async function underLoad(
  t: TestContext,
  options: ClusterOptions,
  script: (scene: LoadContext) => Promise<void>,
): Promise<void> {
  const prng = new Prng(singleSeed(t));
  const cluster = await startTestCluster(t, options);
  const endpoints = addressesOf(cluster);
  const ledger = new Ledger();
  const load = new LedgerClient(ledger, endpoints, prng, { ...DEFAULT_LOAD, writers: 12, readers: 3 });
  const running = load.run();
  try {
    await progress(load, 50);
    await script({ cluster, load, prng, endpoints });
  } finally {
    load.stop();
    await running;
  }
  const unknown = ledger.unknown.size;
  const clients = await Promise.all(addressesOf(cluster).map(endpoint => GrpcClient.connect(endpoint)));
  try {
    const { resolved } = await verify(ledger, clients);
    t.diagnostic(`${ledger.history.size} writes, ${unknown} without a response, ${resolved} of those applied`);
  } finally {
    for (const client of clients) client.close();
  }
}

export async function progress(load: LedgerClient, writes: number): Promise<void> {
  assert(await load.progress(writes, HANG_TIMEOUT_MS), `fewer than ${writes} writes in ${HANG_TIMEOUT_MS} ms`);
}

/** The client address of each member, `host:port`. */
export function addressesOf(cluster: Cluster): string[] {
  return cluster.endpoints.map(url => url.replace('http://', ''));
}
