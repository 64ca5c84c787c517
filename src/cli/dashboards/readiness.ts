/** Waits until Prometheus scrapes the relay, and until Grafana can query Prometheus. */
import { StartError } from '../../base/start-error.js';
import type { Subprocess } from '../../host/workspace/subprocess.js';
import { realClock } from '../../runtime/real-clock.js';
import { poll } from '../../runtime/retry.js';
import { getText } from './http.js';
import type { Relay } from './relay.js';
import type { RunSettings } from './runtime.js';

/** Grafana creates its database at every start, which can take a minute on a slow disk. */
const READY_TIMEOUT_MS = 180_000;
/** The time for an engine to forward the port of a Prometheus that has logged its readiness. */
const FORWARDING_TIMEOUT_MS = 15_000;
const PROMETHEUS_READY_LINE = /Server is ready to receive web requests/;
const DATA_SOURCE_TIMEOUT_MS = 30_000;
const POLL_INTERVAL_MS = 200;
/** Grafana has a health check for Prometheus since release 10. */
const VERSION_WITHOUT_CHECK = /"version":\s*"\d\./;

/** Resolves when Prometheus responds and scrapes. Rejects with StartError after a timeout. */
export async function waitForPrometheus(
  { ports }: RunSettings,
  servers: Subprocess[],
  relay: Relay,
  signal: AbortSignal,
) {
  let readySinceMs = Number.POSITIVE_INFINITY;
  const noteReadiness = (): void => {
    readySinceMs = performance.now();
  };
  for (const server of servers) server.waitForLine(PROMETHEUS_READY_LINE).then(noteReadiness, () => {});
  const isReachable = async (): Promise<boolean> => {
    const isOverdue = performance.now() - readySinceMs > FORWARDING_TIMEOUT_MS;
    if (await tryGet(ports.prometheus, '/-/ready', signal)) return true;
    if (!isOverdue) return false;
    const cause = `Prometheus runs, but not at 127.0.0.1:${ports.prometheus}: the engine is on another machine or network`;
    throw new StartError('KVORUM_COMMAND_FAILED', `${cause}; use an engine on this machine, or --runtime binaries`);
  };
  await expect(isReachable, 'Prometheus does not respond', signal);
  await expect(async () => relay.wasScraped, 'Prometheus has not connected to this process', signal);
}

/**
 * Resolves when Grafana responds and has checked the data source `uid`, with false if the check has failed. Rejects with
 * StartError after `timeoutMs`.
 */
export async function waitForGrafana(
  { ports, password }: RunSettings,
  uid: string,
  signal: AbortSignal,
  timeoutMs = READY_TIMEOUT_MS,
): Promise<boolean> {
  const getHealth = () => tryGet(ports.grafana, '/api/health', signal);
  const { text } = await expect(getHealth, 'Grafana does not respond', signal, timeoutMs);
  if (VERSION_WITHOUT_CHECK.test(text)) return true;
  const check = () => tryGet(ports.grafana, `/api/datasources/uid/${uid}/health`, signal, `admin:${password}`);
  const options = { delayMs: POLL_INTERVAL_MS, timeoutMs: DATA_SOURCE_TIMEOUT_MS, signal };
  return (await poll(realClock, check, options)) !== undefined;
}

/** Resolves with the first truthy result of `check`. Rejects with StartError if there is none in time. */
async function expect<Value>(
  check: () => Promise<Value | false>,
  problem: string,
  signal: AbortSignal,
  timeoutMs = READY_TIMEOUT_MS,
): Promise<Value> {
  const value = await poll(realClock, check, { delayMs: POLL_INTERVAL_MS, timeoutMs, signal });
  if (value) return value;
  throw new StartError('KVORUM_COMMAND_FAILED', `${problem} after ${timeoutMs / 1_000} s; try another --runtime`);
}

/** Resolves with false unless the response has status 200. */
function tryGet(port: number, path: string, signal: AbortSignal, auth?: string): Promise<{ text: string } | false> {
  return getText({ host: '127.0.0.1', port, secure: false }, path, { signal, auth }).then(
    text => ({ text }),
    () => false,
  );
}
