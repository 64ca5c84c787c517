/** One cluster of a pool. The fixtures' reset (testing/core) prepares it for each test, unless it must be replaced. */
import { existsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { bytesToHex, equalBytes, utf8Encode } from '../base/bytes.js';
import { StartError } from '../base/start-error.js';
import { makeDirectories } from '../host/data/files.js';
import { isRegistryKey } from '../kubernetes/registry.js';
import { LabError } from '../lab/error.js';
import { createUnsupportedError } from '../real-etcd/unsupported.js';
import { findEtcdCommand } from '../runtime/etcd-variable.js';
import type { InitialState } from '../testing/core/initial-state.js';
import type { RunningCluster } from '../testing/core/running-cluster.js';
import { RunningKvorum } from '../testing/core/running-kvorum.js';
import { startRunningCluster } from '../testing/core/start.js';
import type { ReusableCluster } from './clusters.js';
import type { LoanOptions } from './options.js';

/** The state of a cluster after its start. */
export const INITIAL: InitialState = {};

/** Any other failure of a start is that of an option, such as the path of a missing file. */
const SYSTEM_FAILURES: readonly StartError['code'][] = [
  'KVORUM_KUBERNETES_EXITED',
  'KVORUM_KUBERNETES_TIMEOUT',
  'KVORUM_LISTEN_FAILED',
  'KVORUM_NO_LEADER',
  'KVORUM_NO_SPACE',
  'KVORUM_START_FAILED',
  'KVORUM_UNSUPPORTED_ENVIRONMENT',
];

/** The API server's only key outside its registry. */
const COMPACTION_KEY = utf8Encode('compact_rev_key');

export interface PooledCluster extends ReusableCluster {
  readonly running: RunningCluster;
}

/** Rejects with LabError or StartError. */
export async function startPooledCluster({ cluster, kubernetes }: LoanOptions): Promise<PooledCluster> {
  // Unlike an option that etcd lacks, this error skips the test.
  if (kubernetes !== undefined && findEtcdCommand() !== undefined) throw createUnsupportedError('Kubernetes');
  // The first test may have set TMPDIR to a directory of its own, which has been removed since.
  makeDirectories(tmpdir());
  const running = await startRunningCluster(cluster, kubernetes, INITIAL).catch(error => {
    const isCausedByOptions = error instanceof StartError && !SYSTEM_FAILURES.includes(error.code);
    throw isCausedByOptions ? new LabError(400, 'value', error.message) : error;
  });
  try {
    await running.recover();
    await running.save(INITIAL, false);
    // The first test sees a restored cluster, like every other test.
    if (running instanceof RunningKvorum && kubernetes === undefined) await running.checkpointOf(INITIAL).restore();
    const unrestored = await describeUnrestoredData(running);
    const reset = async (): Promise<boolean> =>
      // The server in `from` may have other data by now.
      cluster.from === undefined &&
      existsSync(running.cluster.dataDir) &&
      running.inputs.check() === 'unchanged' &&
      (await running.reset(INITIAL)) &&
      (await describeUnrestoredData(running).catch(() => undefined)) === unrestored;
    return { running, reset, close: () => running.close() };
  } catch (error) {
    await running.close();
    throw error;
  }
}

/** Returns a text that changes with the data that a reset leaves alone: under Kubernetes, users and all other keys. */
async function describeUnrestoredData({ cluster, kubernetes }: RunningCluster): Promise<string> {
  if (kubernetes === undefined) return '';
  using client = cluster.host.client();
  const { kvs } = await client.getAll({ prefix: '' }, { keysOnly: true });
  const others = kvs
    .filter(kv => !isRegistryKey(kv) && !equalBytes(kv.keyBytes, COMPACTION_KEY))
    .map(({ keyBytes, modRevision }) => [bytesToHex(keyBytes), modRevision]);
  return JSON.stringify([await client.auth.status(), others]);
}
