/**
 * `kvorum dashboards --up`: runs Prometheus and Grafana until the command is interrupted.
 *
 *     browser ──> Grafana ──> Prometheus ──> relay, in this process ──> members
 */
import { randomBytes } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';
import { parse } from 'yaml';
import { freePorts } from '../../host/endpoint/ports.js';
import { invalidOption, StartError } from '../../host/start-error.js';
import { watchNpm } from '../npm-parent.js';
import type { Printer } from '../terminal/printer.js';
import { findBinaries } from './binaries.js';
import { type Discovery, instanceOf, type ScrapedCluster } from './discovery.js';
import { findDocker } from './docker.js';
import { describeRequestError, getText } from './http.js';
import { Relay } from './relay.js';
import type { RunPlan, RunSettings, Runtime } from './runtime.js';
import { DATA_SOURCE, type Texts } from './templates.js';
import { type Exit, type Program, Workspace } from './workspace.js';

const STOP_SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;
/** Grafana creates its database at every start, which can take a minute on a slow disk. */
const READY_TIMEOUT_MS = 180_000;
const DATA_SOURCE_TIMEOUT_MS = 30_000;
const TLS_CHECK_TIMEOUT_MS = 10_000;
const POLL_INTERVAL_MS = 200;

/** Chooses Docker, or else the installed programs. `wanted` is the value of --runtime. Rejects with StartError. */
export async function chooseRuntime(wanted: string | undefined, print: Printer): Promise<Runtime> {
  const finders = Object.entries({ docker: findDocker, binaries: () => findBinaries(print) });
  const candidates = finders.filter(([name]) => wanted === undefined || name === wanted);
  if (candidates.length === 0) throw invalidOption(`--runtime must be docker or binaries, got ${wanted}`);
  const obstacles: string[] = [];
  for (const [, find] of candidates) {
    const found = await find();
    if (typeof found !== 'string') return found;
    obstacles.push(found);
  }
  throw new StartError(
    'KVORUM_UNSUPPORTED_ENVIRONMENT',
    `cannot start Prometheus: ${obstacles.join(', and ')}; run Docker with Compose, or install prometheus and grafana`,
  );
}

/** Rejects with StartError if no running member can be scraped for a reason that lies in the TLS settings. */
export async function checkTls({ targets, tls }: ScrapedCluster): Promise<void> {
  const running = targets.filter(({ isDown }) => !isDown);
  if (running.length === 0 || running.some(({ address }) => !address.secure)) return;
  const signal = AbortSignal.timeout(TLS_CHECK_TIMEOUT_MS);
  try {
    await Promise.any(running.map(({ address }) => getText(address, '/version', { signal, tls })));
  } catch (error) {
    // A cluster that is merely slow is worth watching.
    if (signal.aborted) return;
    const cause = `${running.map(instanceOf)[0]}: ${describeRequestError((error as AggregateError).errors[0])}`;
    const remedy = 'pass its CA with --cacert, and a client certificate with --cert and --key if it requires one';
    throw new StartError('KVORUM_INVALID_CERTIFICATE', `cannot scrape the cluster at ${cause}; ${remedy}`);
  }
}

/**
 * Runs the servers with the files in `texts` until a signal arrives, and returns the exit code. Rejects with StartError
 * if a server does not become ready or exits. Either way, nothing is left running.
 */
export async function runServers(runtime: Runtime, texts: Texts, discover: Discovery, print: Printer): Promise<number> {
  const [relayPort, prometheus, grafana] = (await freePorts(3)) as [number, number, number];
  const ending = new AbortController();
  const interrupt = (): void => ending.abort('interrupted');
  for (const signal of STOP_SIGNALS) process.on(signal, interrupt);
  const stopWatchingNpm = watchNpm(interrupt);
  const relay = new Relay(discover, line => print.error(`${line}\n`));
  let workspace: Workspace | undefined;
  try {
    workspace = new Workspace();
    const ports = { relay: relayPort, prometheus, grafana };
    const settings = { directory: workspace.directory, ports, password: randomBytes(8).toString('hex') };
    print.error(`starting ${runtime.description}\n`);
    await startServers(runtime.plan(texts, settings), workspace, relay, ending, print);
    await waitUntilReady(settings, runtime.hasGrafana, relay, ending.signal);
    print.out(describeServers(await discover(), settings, runtime.hasGrafana));
    const [{ uid }] = parse(texts.get(DATA_SOURCE) as string).datasources as [{ uid: string }];
    if (runtime.hasGrafana) await checkDataSource(settings, uid, ending.signal, print);
    await whenAborted(ending.signal);
  } catch (error) {
    // Keeps the first reason, if an interruption or the exit of a server has caused this error.
    ending.abort(error);
  }
  relay.close();
  const problem = await workspace?.close();
  for (const signal of STOP_SIGNALS) process.off(signal, interrupt);
  stopWatchingNpm();
  if (problem !== undefined) print.error(`kvorum: ${problem}\n`);
  const { reason } = ending.signal;
  if (reason === 'interrupted') return problem === undefined ? 0 : 1;
  if (reason instanceof StartError) throw reason;
  throw new StartError('KVORUM_COMMAND_FAILED', `cannot start Prometheus: ${(reason as Error).message}`);
}

/** Aborts `ending` when a server exits. */
async function startServers(
  { files, relay: address, preparation, servers, removal }: RunPlan,
  workspace: Workspace,
  relay: Relay,
  ending: AbortController,
  print: Printer,
): Promise<void> {
  const fail = ({ name }: Program, { status, output }: Exit): void => {
    if (ending.signal.aborted) return;
    if (output !== '') print.error(`${output}\n`);
    const remedy = 'see its output above, or try another --runtime';
    ending.abort(new StartError('KVORUM_COMMAND_FAILED', `${name} has exited (${status}); ${remedy}`));
  };
  workspace.write(files);
  await relay.listen(address);
  if (removal !== undefined) workspace.removeContainersWith(removal);
  if (preparation !== undefined) {
    const exit = await Promise.race([workspace.run(preparation, print.error), whenAborted(ending.signal)]);
    if (exit?.isSuccess === false) fail(preparation, { ...exit, output: '' });
  }
  ending.signal.throwIfAborted();
  for (const server of servers) void workspace.run(server).then(exit => fail(server, exit));
}

/** Rejects with StartError after a timeout. */
async function waitUntilReady({ ports }: RunSettings, hasGrafana: boolean, relay: Relay, signal: AbortSignal) {
  const expect = async (check: () => Promise<boolean>, problem: string): Promise<void> => {
    if (await poll(check, READY_TIMEOUT_MS, signal)) return;
    const message = `${problem} after ${READY_TIMEOUT_MS / 1_000} s; try another --runtime`;
    throw new StartError('KVORUM_COMMAND_FAILED', message);
  };
  await expect(() => responds(ports.prometheus, '/-/ready', signal), 'Prometheus does not respond');
  await expect(async () => relay.wasScraped, 'Prometheus has not connected to this process');
  if (hasGrafana) await expect(() => responds(ports.grafana, '/api/health', signal), 'Grafana does not respond');
}

/** Only warns, because Grafana may still be downloading the plugin, and Prometheus is useful by itself. */
async function checkDataSource({ ports, password }: RunSettings, uid: string, signal: AbortSignal, print: Printer) {
  const isHealthy = () => responds(ports.grafana, `/api/datasources/uid/${uid}/health`, signal, `admin:${password}`);
  if (await poll(isHealthy, DATA_SOURCE_TIMEOUT_MS, signal)) return;
  print.error('kvorum: warning: Grafana cannot query Prometheus; if the panels stay empty, try another --runtime\n');
}

/** Returns whether `check` has succeeded in time. Rejects when the signal is aborted. */
async function poll(check: () => Promise<boolean>, timeoutMs: number, signal: AbortSignal): Promise<boolean> {
  for (const untilMs = performance.now() + timeoutMs; performance.now() < untilMs; ) {
    if (await check()) return true;
    await delay(POLL_INTERVAL_MS, undefined, { signal });
  }
  return false;
}

function responds(port: number, path: string, signal: AbortSignal, auth?: string): Promise<boolean> {
  return getText({ host: '127.0.0.1', port, secure: false }, path, { signal, auth }).then(
    () => true,
    () => false,
  );
}

function describeServers(
  { name, targets }: ScrapedCluster,
  { ports, password }: RunSettings,
  hasGrafana: boolean,
): string {
  const grafana = hasGrafana
    ? `http://127.0.0.1:${ports.grafana}  (to edit: admin, ${password})`
    : 'not found; start Docker or install https://grafana.com/get';
  return [
    `Grafana     ${grafana}`,
    `Prometheus  http://127.0.0.1:${ports.prometheus}`,
    `Cluster     ${name} (${targets.map(({ member }) => member).join(', ')}), scraped every second`,
    'Press Ctrl-C to stop.',
    '',
  ].join('\n');
}

async function whenAborted(signal: AbortSignal): Promise<undefined> {
  if (!signal.aborted) await new Promise(resolve => signal.addEventListener('abort', resolve, { once: true }));
}
