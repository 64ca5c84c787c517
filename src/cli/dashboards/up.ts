/**
 * `kvorum dashboards --up`: runs Prometheus and Grafana until the command is interrupted.
 *
 *     browser ──> Grafana ──> Prometheus ──> relay, in this process ──> members
 */
import { randomBytes } from 'node:crypto';
import { parse } from 'yaml';
import { StartError } from '../../base/start-error.js';
import { freePorts } from '../../host/endpoint/ports.js';
import type { Exit, Subprocess } from '../../host/workspace/subprocess.js';
import { Workspace } from '../../host/workspace/workspace.js';
import { realClock } from '../../runtime/real-clock.js';
import { poll } from '../../runtime/retry.js';
import { whenAborted } from '../../runtime/signals.js';
import type { Printer } from '../terminal/printer.js';
import { reportWait } from '../terminal/waiting.js';
import { type Discovery, instanceOf, type ScrapedCluster } from './discovery.js';
import { describeRequestError, getText } from './http.js';
import { Relay } from './relay.js';
import type { Program, Row, RunPlan, RunSettings, Runtime } from './runtime.js';
import { DATA_SOURCE, type Texts } from './templates.js';

/** Grafana creates its database at every start, which can take a minute on a slow disk. */
const READY_TIMEOUT_MS = 180_000;
/** The time for an engine to forward the port of a Prometheus that has logged its readiness. */
const FORWARDING_TIMEOUT_MS = 15_000;
const PROMETHEUS_READY_LINE = /Server is ready to receive web requests/;
const DATA_SOURCE_TIMEOUT_MS = 30_000;
const TLS_CHECK_TIMEOUT_MS = 10_000;
const POLL_INTERVAL_MS = 200;

/** Rejects with StartError if no running member can be scraped for a reason that lies in the TLS settings. */
export async function checkTls({ targets, tls }: ScrapedCluster): Promise<void> {
  const running = targets.filter(({ isDown }) => !isDown);
  if (running.length === 0 || running.some(({ address }) => !address.secure)) return;
  const signal = AbortSignal.timeout(TLS_CHECK_TIMEOUT_MS);
  try {
    const requests = running.map(({ address }) => getText(address, '/version', { signal, tls }));
    await reportWait('a TLS connection to a member', Promise.any(requests));
  } catch (error) {
    // A cluster that is merely slow is worth watching.
    if (signal.aborted) return;
    const cause = `${running.map(instanceOf)[0]}: ${describeRequestError((error as AggregateError).errors[0])}`;
    const remedy = 'pass its CA with --cacert, and a client certificate with --cert and --key if it requires one';
    throw new StartError('KVORUM_INVALID_CERTIFICATE', `cannot scrape the cluster at ${cause}; ${remedy}`);
  }
}

/**
 * Runs the servers with the files in `texts` until `stop` is aborted, and returns the exit code. Rejects with StartError
 * if a server does not become ready or exits. Either way, nothing is left running.
 */
export async function runServers(
  runtime: Runtime,
  texts: Texts,
  discover: Discovery,
  print: Printer,
  stop: AbortSignal,
): Promise<number> {
  const [relayPort, prometheus, grafana] = (await freePorts(3)) as [number, number, number];
  const ending = new AbortController();
  void whenAborted(stop).then(() => ending.abort('interrupted'));
  const relay = new Relay(discover, line => print.error(`${line}\n`));
  const workspace = new Workspace('dashboards');
  try {
    const ports = { relay: relayPort, prometheus, grafana };
    const settings = { directory: workspace.directory, ports, password: randomBytes(8).toString('hex') };
    print.error(`starting ${runtime.description}\n`);
    const servers = await startServers(runtime.plan(texts, settings), workspace, relay, ending, print);
    await reportWait('Prometheus to start', waitForPrometheus(settings, servers, relay, ending.signal));
    const isGrafanaReady = () => responds(grafana, '/api/health', ending.signal);
    if (runtime.hasGrafana)
      await reportWait('Grafana to start', expect(isGrafanaReady, 'Grafana does not respond', ending.signal));
    print.out(describeServers(await discover(), settings, runtime));
    const [{ uid }] = parse(texts.get(DATA_SOURCE) as string).datasources as [{ uid: string }];
    if (runtime.hasGrafana) await checkDataSource(settings, uid, ending.signal, print);
    await whenAborted(ending.signal);
  } catch (error) {
    // Keeps the first reason, if an interruption or the exit of a server has caused this error.
    ending.abort(error);
  }
  relay.close();
  const problem = await reportWait('the servers to stop', workspace.close()).catch((error: Error) => error.message);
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
): Promise<Subprocess[]> {
  const run = ({ command, env, input }: Program, onLine?: (line: string) => void): Subprocess =>
    workspace.run(command, { cwd: workspace.directory, env, input, onLine });
  const fail = ({ name }: Program, { description, lastLines }: Exit): void => {
    if (ending.signal.aborted) return;
    for (const line of lastLines) print.error(`${line}\n`);
    const remedy = 'see its output above, or try another --runtime';
    ending.abort(new StartError('KVORUM_COMMAND_FAILED', `${name} ${description}; ${remedy}`));
  };
  for (const [name, text] of files) workspace.write(name, text);
  await relay.listen(address);
  if (removal !== undefined) workspace.runOnClose(removal, 'remove the containers');
  if (preparation !== undefined) {
    const { exited } = run(preparation, line => print.error(`${line}\n`));
    const exit = await Promise.race([exited, whenAborted(ending.signal)]);
    if (exit !== undefined && exit.code !== 0) fail(preparation, { ...exit, lastLines: [] });
  }
  ending.signal.throwIfAborted();
  return servers.map(server => {
    const subprocess = run(server);
    void subprocess.exited.then(exit => fail(server, exit));
    return subprocess;
  });
}

/** Resolves when Prometheus responds and scrapes. Rejects with StartError after a timeout. */
async function waitForPrometheus({ ports }: RunSettings, servers: Subprocess[], relay: Relay, signal: AbortSignal) {
  let readySinceMs = Number.POSITIVE_INFINITY;
  const noteReadiness = (): void => {
    readySinceMs = performance.now();
  };
  for (const server of servers) server.waitForLine(PROMETHEUS_READY_LINE).then(noteReadiness, () => {});
  const isReachable = async (): Promise<boolean> => {
    const isOverdue = performance.now() - readySinceMs > FORWARDING_TIMEOUT_MS;
    if (await responds(ports.prometheus, '/-/ready', signal)) return true;
    if (!isOverdue) return false;
    const cause = `Prometheus runs, but not at 127.0.0.1:${ports.prometheus}: the engine is on another machine or network`;
    throw new StartError('KVORUM_COMMAND_FAILED', `${cause}; use an engine on this machine, or --runtime binaries`);
  };
  await expect(isReachable, 'Prometheus does not respond', signal);
  await expect(async () => relay.wasScraped, 'Prometheus has not connected to this process', signal);
}

/** Rejects with StartError if `check` does not succeed in time. */
async function expect(check: () => Promise<boolean>, problem: string, signal: AbortSignal): Promise<void> {
  if (await poll(realClock, check, { delayMs: POLL_INTERVAL_MS, timeoutMs: READY_TIMEOUT_MS, signal })) return;
  throw new StartError(
    'KVORUM_COMMAND_FAILED',
    `${problem} after ${READY_TIMEOUT_MS / 1_000} s; try another --runtime`,
  );
}

/** Only warns, because Grafana may still be downloading the plugin, and Prometheus is useful by itself. */
async function checkDataSource({ ports, password }: RunSettings, uid: string, signal: AbortSignal, print: Printer) {
  const isHealthy = () => responds(ports.grafana, `/api/datasources/uid/${uid}/health`, signal, `admin:${password}`);
  if (await poll(realClock, isHealthy, { delayMs: POLL_INTERVAL_MS, timeoutMs: DATA_SOURCE_TIMEOUT_MS, signal }))
    return;
  print.error('kvorum: warning: Grafana cannot query Prometheus; if the panels stay empty, try another --runtime\n');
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
  runtime: Runtime,
): string {
  const rows: Row[] = [
    ...(runtime.advice ?? [['Grafana', `http://127.0.0.1:${ports.grafana}  (to edit: admin, ${password})`]]),
    ['Prometheus', `http://127.0.0.1:${ports.prometheus}`],
    ['Cluster', `${name} (${targets.map(({ member }) => member).join(', ')}), scraped every second`],
  ];
  return `${rows.map(([label, text]) => `${label.padEnd(12)}${text}\n`).join('')}Press Ctrl-C to stop.\n`;
}
