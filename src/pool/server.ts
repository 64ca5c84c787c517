/**
 * The HTTP server of `kvorum pool`, which lends clusters to test processes. It has the lab's access control and errors.
 *
 *     POST /clusters             responds with one line, and lends the cluster until the caller closes the response
 *     GET /clusters/ID/report    the log and the last requests of that loan, as text
 */
import { once } from 'node:events';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { checkCredentials } from '../lab/access.js';
import { LabError } from '../lab/error.js';
import { type LocalServer, readBody, sendBody, serveLocally } from '../lab/local-server.js';
import type { RunningCluster, Scope } from '../testing/core/running-cluster.js';
import { Clusters, type PoolLimits } from './clusters.js';
import { openLoan } from './loan.js';
import { parseLoanOptions } from './options.js';
import { UsedPorts } from './used-ports.js';

/** Starts the server on a free port, or rejects with StartError. `close` ends the loans; clusters end with the process. */
export async function openPool(limits: PoolLimits): Promise<LocalServer> {
  const clusters = new Clusters(limits);
  const usedPorts = new UsedPorts();
  /** By the id of the loan. */
  const lent = new Map<string, { readonly running: RunningCluster; readonly scope: Scope }>();

  async function lend(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const closed = new AbortController();
    response.once('close', () => closed.abort());
    const pooled = await clusters.acquire(parseLoanOptions(await readBody(request)), closed.signal);
    const { running } = pooled;
    const scope = running.beginTest();
    try {
      const loan = await openLoan(running, scope, usedPorts);
      lent.set(loan.id, { running, scope });
      scope.add(() => lent.delete(loan.id));
      response.writeHead(200, { 'Content-Type': 'application/x-ndjson', 'Cache-Control': 'no-store' });
      response.write(`${JSON.stringify(loan)}\n`);
      if (!closed.signal.aborted) await once(closed.signal, 'abort');
    } finally {
      running.closeScope(scope);
      clusters.release(pooled);
    }
  }

  function sendReport(id: string, response: ServerResponse): void {
    const running = lent.get(id)?.running;
    if (running === undefined) {
      throw new LabError(404, 'cluster', `unknown cluster ${id}; read the report before you close the response`);
    }
    sendBody(response, 200, running.report(), { 'Content-Type': 'text/plain; charset=utf-8' });
  }

  const server: LocalServer = await serveLocally(async (request, response, { pathname }) => {
    checkCredentials(request.headers, server.token);
    const route = `${request.method} ${pathname}`;
    if (route === 'POST /clusters') return await lend(request, response);
    const id = /^GET \/clusters\/([^/]+)\/report$/.exec(route)?.[1];
    if (id !== undefined) return sendReport(id, response);
    throw new LabError(404, 'path', `unknown route ${route}; use POST /clusters or GET /clusters/ID/report`);
  });
  const close = async (): Promise<void> => {
    for (const { running, scope } of lent.values()) running.closeScope(scope);
    await server.close();
  };
  return { ...server, close };
}
