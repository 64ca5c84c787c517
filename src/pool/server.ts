/**
 * The HTTP server of `kvorum pool`, which lends clusters to test processes. It has the lab's access control and errors.
 *
 *     POST /clusters             responds with one line, and lends the cluster until the caller closes the response
 *     GET /clusters/ID/report    the log and the last requests of that loan, as text
 *     POST /clusters/ID/check    its rules that have never fired and its requests that etcd cannot serve, as text, once
 *     DELETE /clusters/ID        ends the loan, and responds with its report
 *
 * A caller that names its test, as in `POST /clusters?test=NAME`, promises to end the loan with DELETE. If the loan ends
 * otherwise, the test process has crashed or timed out, and cannot print the report. The pool then does.
 */
import type { IncomingMessage, ServerResponse } from 'node:http';
import { escapeLine } from '../base/escape.js';
import { checkCredentials } from '../lab/access.js';
import { LabError } from '../lab/error.js';
import { type LocalServer, parseBody, readText, sendBody, serveLocally } from '../lab/local-server.js';
import { realClock } from '../runtime/real-clock.js';
import type { RunningCluster } from '../testing/core/running-cluster.js';
import { Clusters, type PoolLimits } from './clusters.js';
import { withExactInitialKeys } from './initial-keys.js';
import { openLoan } from './loan.js';
import { checkClusterOptions, parseLoanOptions } from './options.js';
import { type PooledCluster, startPooledCluster } from './pooled-cluster.js';
import { MACHINE_RESOURCES } from './resources.js';
import { UsedPorts } from './used-ports.js';

const ROUTES = 'POST /clusters, GET /clusters/ID/report, POST /clusters/ID/check or DELETE /clusters/ID';

interface OpenLoan {
  /** The name of the test, if the caller has given one. */
  readonly test: string | null;
  readonly running: RunningCluster;
  /** Closes the loan's addresses and its response, and returns the cluster to the pool. */
  end(): void;
}

/**
 * Starts the server on a free port, or rejects with StartError. `close` ends the loans; clusters end with the process.
 * `print` gets the reports of the tests that have not finished.
 */
export async function openPool(limits: PoolLimits, print: (text: string) => void): Promise<LocalServer> {
  const clusters = new Clusters<PooledCluster>(limits, realClock, MACHINE_RESOURCES);
  const usedPorts = new UsedPorts();
  /** By the id of the loan. */
  const loans = new Map<string, OpenLoan>();

  async function lend(request: IncomingMessage, response: ServerResponse, test: string | null): Promise<void> {
    const closed = new AbortController();
    response.once('close', () => closed.abort());
    const json = await readText(request);
    const options = parseLoanOptions(withExactInitialKeys(parseBody(json), json));
    const key = JSON.stringify(options);
    if (!clusters.has(key)) checkClusterOptions(options);
    const pooled = await clusters.acquire(key, () => startPooledCluster(options), closed.signal);
    const { running } = pooled;
    const scope = running.beginTest();
    const release = (): void => {
      running.closeScope(scope);
      clusters.release(pooled);
    };
    const loan = await openLoan(running, scope, usedPorts).catch(error => {
      release();
      throw error;
    });
    if (closed.signal.aborted) return release();
    const end = (): void => {
      loans.delete(loan.id);
      release();
      response.end();
    };
    loans.set(loan.id, { test, running, end });
    response.once('close', () => abandon(loan.id));
    response.writeHead(200, { 'Content-Type': 'application/x-ndjson', 'Cache-Control': 'no-store' });
    response.write(`${JSON.stringify(loan)}\n`);
  }

  function abandon(id: string): void {
    const loan = loans.get(id);
    const report = loan?.test ? loan.running.reportWithRules() : '';
    if (report !== '') print(`\nkvorum: the test ${escapeLine(loan?.test ?? '')} did not finish\n\n${report}`);
    loan?.end();
  }

  function sendText(id: string, response: ServerResponse, read: (running: RunningCluster) => string): OpenLoan {
    const loan = loans.get(id);
    if (loan === undefined) {
      throw new LabError(404, 'cluster', `unknown cluster ${id}; read the report before you close the response`);
    }
    sendBody(response, 200, read(loan.running), { 'Content-Type': 'text/plain; charset=utf-8' });
    return loan;
  }

  const server: LocalServer = await serveLocally(async (request, response, { pathname, searchParams }) => {
    checkCredentials(request.headers, server.token);
    const route = `${request.method} ${pathname}`;
    const [, , id = ''] = pathname.split('/');
    if (route === 'POST /clusters') await lend(request, response, searchParams.get('test'));
    else if (route === `GET /clusters/${id}/report`) sendText(id, response, running => running.report());
    else if (route === `POST /clusters/${id}/check`)
      sendText(id, response, running => takeProblems(running, parseRuleIds(searchParams)));
    else if (route === `DELETE /clusters/${id}`) sendText(id, response, running => running.report()).end();
    else throw new LabError(404, 'path', `unknown route ${route}; use ${ROUTES}`);
  });
  const close = async (): Promise<void> => {
    for (const id of loans.keys()) abandon(id);
    await server.close();
  };
  return { ...server, close };
}

/** Returns why a test that has passed must fail, or an empty string. A test that names its rules shares the cluster. */
function takeProblems(running: RunningCluster, rules: ReadonlySet<number> | undefined): string {
  // On a shared cluster, another test may have met the feature that etcd lacks, so the message waits for the last check.
  const unsupported = rules === undefined ? running.takeUnsupported() : [];
  return [...unsupported, running.takeUnfiredRules(rules)].filter(Boolean).join('\n');
}

/** Reads `?rules=1,2`. Returns undefined without that parameter. */
function parseRuleIds(query: URLSearchParams): Set<number> | undefined {
  const list = query.get('rules');
  if (list === null) return undefined;
  const ids = list === '' ? [] : list.split(',');
  if (ids.every(id => /^\d+$/.test(id))) return new Set(ids.map(Number));
  throw new LabError(400, 'value', `invalid rules ${escapeLine(list)}; separate the IDs with commas, as in rules=1,2`);
}
