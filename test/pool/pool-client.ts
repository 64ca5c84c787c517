/** Starts `kvorum pool`, and borrows its clusters as the fixtures do. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type IncomingMessage, request } from 'node:http';
import { createInterface } from 'node:readline';
import type { TestContext } from 'node:test';
import { connect } from 'kvorum';
import type { ClusterState } from '../../src/lab/responses.js';
import type { Loan } from '../../src/pool/loan.js';
import { requestLab } from '../lab/lab-request.js';
import { type CommandOptions, startKvorum } from '../support/command.js';
import { withDeadline } from '../support/wait.js';

export interface BorrowedCluster extends Loan {
  /** Returns the cluster to the pool. */
  release(): void;
}

/** The pool ends with `t`. Without `t`, it ends with this process. */
export async function startPool(t: TestContext | undefined, flags: readonly string[] = [], options?: CommandOptions) {
  const command = startKvorum(t, ['pool', ...flags], options);
  return { command, url: await command.waitForLine('http://', 'stdout') };
}

/**
 * Rejects with the pool's error if it lends no cluster. Aborting `signal` closes the request. `options` may be the bytes
 * of the body.
 */
export async function borrow(
  poolUrl: string,
  options: object,
  signal?: AbortSignal,
  query = '',
): Promise<BorrowedCluster> {
  const sent = request(`${poolUrl}/clusters${query}`, { method: 'POST', agent: false, ...(signal && { signal }) });
  sent.on('error', () => {}).end(options instanceof Uint8Array ? options : JSON.stringify(options));
  const [response] = (await withDeadline(once(sent, 'response'), 'a cluster of the pool')) as [IncomingMessage];
  const [line] = await once(
    createInterface(response).on('error', () => {}),
    'line',
  );
  const { error, ...loan } = JSON.parse(line);
  if (error !== undefined) throw Object.assign(new Error(error.message), error, { status: response.statusCode });
  return { ...loan, release: () => void sent.destroy() };
}

export function connectTo(t: TestContext, { endpoints }: Pick<BorrowedCluster, 'endpoints'>) {
  const client = connect({ endpoints: [...endpoints] });
  t.after(() => client.close());
  return client;
}

/** Runs an action of the lab, which must succeed. */
export async function act({ lab }: BorrowedCluster, name: string, post: object = {}): Promise<unknown> {
  const { status, body } = await requestLab(lab, `/lab/${name}`, { post });
  assert.equal(status, 200, JSON.stringify(body));
  return body;
}

export function callPool(url: string, method: string, path: string): Promise<Response> {
  const { origin, password } = new URL(url);
  return fetch(origin + path, { method, headers: { authorization: `Bearer ${password}` } });
}

export const readState = async ({ lab }: BorrowedCluster) => (await requestLab(lab, '/lab/state')).body as ClusterState;
