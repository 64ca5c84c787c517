/**
 * `kvorum dashboards --up`: runs Prometheus and Grafana until the command is interrupted.
 *
 *     browser ──> Grafana ──> Prometheus ──> relay, in this process ──> members, and the user's services
 */
import { parse } from 'yaml';
import { StartError } from '../../base/start-error.js';
import { freePorts } from '../../host/endpoint/ports.js';
import type { Exit, Subprocess } from '../../host/workspace/subprocess.js';
import { Workspace } from '../../host/workspace/workspace.js';
import { whenAborted } from '../../runtime/signals.js';
import type { Printer } from '../terminal/printer.js';
import { reportWait } from '../terminal/waiting.js';
import { type Discovery, instanceOf, type ScrapedCluster } from './discovery.js';
import { describeRequestError, getText } from './http.js';
import { describeJob, listUserJobs, type UserJob } from './jobs.js';
import { waitForGrafana, waitForPrometheus } from './readiness.js';
import { Relay } from './relay.js';
import type { Program, Row, RunPlan, RunSettings, Runtime } from './runtime.js';
import { createPassword, DATA_SOURCE, type Texts } from './templates.js';

const TLS_CHECK_TIMEOUT_MS = 10_000;
const REMEDY = 'see its output above, or try another --runtime';

interface Server {
  readonly program: Program;
  readonly subprocess: Subprocess;
}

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
  const jobs = listUserJobs(texts);
  const services = jobs.flatMap(({ addresses, canBeRelayed }) => (canBeRelayed ? addresses : []));
  const relay = new Relay(discover, services, line => print.error(`${line}\n`));
  const workspace = new Workspace('dashboards');
  try {
    const ports = { relay: relayPort, prometheus, grafana };
    const settings = { directory: workspace.directory, ports, password: createPassword() };
    print.error(`starting ${runtime.description}\n`);
    const servers = await startServers(runtime.plan(texts, settings), workspace, relay, ending, print);
    const subprocesses = servers.map(({ subprocess }) => subprocess);
    await reportWait('Prometheus to start', waitForPrometheus(settings, subprocesses, relay, ending.signal));
    const [{ uid }] = parse(texts.get(DATA_SOURCE) as string).datasources as [{ uid: string }];
    const grafanaRows = runtime.advice ?? [await checkGrafana(settings, uid, servers, ending, print)];
    print.out(describeServers(await discover(), jobs, settings, grafanaRows));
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

/** Aborts `ending` when a server exits, except for a Grafana that downloads its plugin. */
async function startServers(
  { files, relay: address, preparation, servers, removal }: RunPlan,
  workspace: Workspace,
  relay: Relay,
  ending: AbortController,
  print: Printer,
): Promise<Server[]> {
  const run = ({ command, env, input }: Program, onLine?: (line: string) => void): Subprocess =>
    workspace.run(command, { cwd: workspace.directory, env, input, onLine });
  for (const [name, text] of files) workspace.write(name, text);
  await relay.listen(address);
  if (removal !== undefined) workspace.runOnClose(removal, 'remove the containers');
  if (preparation !== undefined) {
    const { exited } = run(preparation, line => print.error(`${line}\n`));
    const exit = await Promise.race([exited, whenAborted(ending.signal)]);
    if (exit !== undefined && exit.code !== 0) fail(preparation, { ...exit, lastLines: [] }, ending, print);
  }
  ending.signal.throwIfAborted();
  return servers.map(program => {
    const subprocess = run(program);
    if (!program.downloadsPlugin) void subprocess.exited.then(exit => fail(program, exit, ending, print));
    return { program, subprocess };
  });
}

function fail({ name }: Program, { description, lastLines }: Exit, ending: AbortController, print: Printer): void {
  if (ending.signal.aborted) return;
  for (const line of lastLines) print.error(`${line}\n`);
  ending.abort(new StartError('KVORUM_COMMAND_FAILED', `${name} ${description}; ${REMEDY}`));
}

/**
 * Waits for Grafana, and returns its row of the output. A failed download or data source does not end the command,
 * because Prometheus is useful by itself.
 */
async function checkGrafana(
  settings: RunSettings,
  uid: string,
  servers: readonly Server[],
  ending: AbortController,
  print: Printer,
): Promise<Row> {
  const downloader = servers.find(({ program }) => program.downloadsPlugin);
  const exited = new AbortController();
  void downloader?.subprocess.exited.then(exit => exited.abort(exit));
  // Like the download of an image, that of the plugin has no timeout.
  const timeoutMs = downloader && Number.POSITIVE_INFINITY;
  const signal = AbortSignal.any([ending.signal, exited.signal]);
  try {
    if (!(await reportWait('Grafana to start', waitForGrafana(settings, uid, signal, timeoutMs)))) {
      print.error(
        'kvorum: warning: Grafana cannot query Prometheus; if the panels stay empty, try another --runtime\n',
      );
    }
  } catch (error) {
    if (ending.signal.aborted || !exited.signal.aborted) throw error;
    const { description, lastLines } = exited.signal.reason as Exit;
    for (const line of lastLines) print.error(`${line}\n`);
    return ['Grafana', `${description}, and needs grafana.com for its Prometheus plugin; ${REMEDY}`];
  }
  void downloader?.subprocess.exited.then(exit => fail(downloader.program, exit, ending, print));
  return ['Grafana', `http://127.0.0.1:${settings.ports.grafana}  (to edit: admin, ${settings.password})`];
}

function describeServers(
  { name, targets }: ScrapedCluster,
  jobs: readonly UserJob[],
  { ports }: RunSettings,
  grafana: readonly Row[],
): string {
  const rows: Row[] = [
    ...grafana,
    ['Prometheus', `http://127.0.0.1:${ports.prometheus}`],
    ['Cluster', `${name} (${targets.map(({ member }) => member).join(', ')}), scraped every second`],
    ...jobs.map((job): Row => ['Job', describeJob(job)]),
  ];
  return `${rows.map(([label, text]) => `${label.padEnd(12)}${text}\n`).join('')}Press Ctrl-C to stop.\n`;
}
