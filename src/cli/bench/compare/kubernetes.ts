/**
 * Measures the CPU time of a new cluster under a real kube-apiserver with its default watch cache: during the API
 * server's first start, while it has no clients, and under a light load. The API server's own CPU time is not included.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { Workspace } from '../../../host/workspace/workspace.js';
import type { ApiClient } from '../../../kubernetes/api-client.js';
import { launchApiServer } from '../../../kubernetes/api-server.js';
import { findBinary } from '../../../kubernetes/binaries/find.js';
import { issueServingCertificate } from '../../../kubernetes/credentials.js';
import type { Reading } from '../figures.js';
import { waitUntilIdle } from '../settle.js';
import type { Target } from '../target.js';
import { listRequests, REQUEST_TIMEOUT_MS, REQUESTS_PER_SECOND, type Request, sendPaced } from './pace.js';
import { measureUsage } from './usage.js';

const START_TIMEOUT_MS = 300_000;
/** The wait after the start, relative to a measurement. The API server still fills its caches when it is ready. */
const SETTLE_FRACTION = 0.25;
const CONFIG_MAPS = '/api/v1/namespaces/default/configmaps';
const VALUE = 'v'.repeat(2_048);

/** Returns the reason why there is no API server to run, if there is one. */
export function findObstacle(): string | undefined {
  try {
    return void findBinary('kube-apiserver');
  } catch (error) {
    return (error as Error).message;
  }
}

/** The steady state and the load each last `seconds`. */
export async function measureUnderApiServer(target: Target, seconds: number): Promise<Reading[]> {
  const { endpoints, caFile } = target.started;
  const flags = { 'etcd-servers': endpoints.join(','), 'etcd-cafile': caFile };
  const launch = { binary: findBinary('kube-apiserver'), certificate: await issueServingCertificate(), flags };
  await waitUntilIdle(target, seconds, true);
  await using workspace = new Workspace('Kubernetes');
  const signal = AbortSignal.timeout(START_TIMEOUT_MS);
  const start = await measureUsage(target, () => launchApiServer({ ...launch, workspace }, signal));
  const { api, version } = start.result;
  try {
    await delay(seconds * SETTLE_FRACTION * 1_000);
    const steady = await measureUsage(target, () => delay(seconds * 1_000));
    const requests = listRequests(seconds, cycle => createCycle(api, `bench-${cycle}`));
    const load = await measureUsage(target, () => sendPaced(requests));
    const name = `kube-apiserver ${version.replace(/^v/, '')}`;
    return [
      { row: `first start of ${name}`, unit: 'ms', value: start.seconds * 1_000 },
      { row: 'CPU time during that start', unit: 'ms', value: start.cpuMs },
      { row: 'CPU time, steady without API clients', unit: 'ms/s', value: steady.cpuMs / steady.seconds },
      { row: `CPU time per API request, ${REQUESTS_PER_SECOND}/s`, unit: 'ms', value: load.cpuMs / requests.length },
    ];
  } finally {
    api.close();
  }
}

/** Returns the requests that create, read, update, list and delete a ConfigMap. */
function createCycle(api: ApiClient, name: string): Request[] {
  const send = (method: Parameters<ApiClient['request']>[0], path: string, body?: object) =>
    api.request(method, path, { body, signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS) });
  return [
    () => send('POST', CONFIG_MAPS, { metadata: { name }, data: { value: VALUE } }),
    () => send('GET', `${CONFIG_MAPS}/${name}`),
    () => send('PATCH', `${CONFIG_MAPS}/${name}`, { data: { state: 'updated' } }),
    () => send('GET', CONFIG_MAPS),
    () => send('DELETE', `${CONFIG_MAPS}/${name}`),
  ];
}
