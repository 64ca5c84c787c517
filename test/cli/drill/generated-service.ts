/**
 * A service from a few choices. It records in a file when it last did its job, which the test compares with the verdict.
 *
 *     node generated-service.js BUG KIND START_MS STATE_FILE
 */
import { once } from 'node:events';
import { renameSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { setTimeout as delay } from 'node:timers/promises';
import { follow, keepLease, type Loop, post, RETRY_MS, register, repeat } from './gateway.js';

export type Kind = keyof typeof KINDS;

export interface ServiceState {
  /** The member at which the service has done its job in the last seconds. */
  readonly member: string | undefined;
}

/** Above the interval of the progress notifications. */
const RECENT_MS = 4_000;

const [, kind, startMs, stateFile = ''] = process.argv.slice(2);
let last: { readonly member: string; readonly atMs: number } | undefined;
let session: string | undefined;
/** Unless the service is driven by requests, its probe tells only that it has started. The drill must find the bug. */
let serve = async (): Promise<boolean> => last !== undefined;

const read = (endpoint: string) => post(endpoint, 'kv/range', { key: btoa('orders') });

/** A watch gets progress notifications only after the store has reached its start revision. */
const watch: Loop = (endpoint, onWork) => {
  let hasWritten = false;
  return follow(endpoint, () => {
    if (!hasWritten) post(endpoint, 'kv/put', { key: btoa('config/a') }).catch(() => {});
    hasWritten = true;
    onWork();
  });
};

const poll: Loop = async (endpoint, onWork) => {
  for (; ; await delay(RETRY_MS)) await read(endpoint).then(onWork);
};

const runJobs: Loop = async (endpoint, onWork) => {
  for (let job = 0; ; await delay(RETRY_MS)) {
    if (session === undefined) continue;
    const key = btoa(`locks/job-${job++}`);
    const compare = [{ key, target: 'CREATE', create_revision: 0 }];
    await post(endpoint, 'kv/txn', { compare, success: [{ request_put: { key, lease: session } }] });
    await delay(RETRY_MS);
    await post(endpoint, 'kv/deleterange', { key }).then(onWork);
  }
};

/** Sends one read at a time, as over a single connection. */
const serveReads: Loop = async (endpoint, onWork) => {
  let queue = Promise.resolve();
  const error = await new Promise(fail => {
    serve = async () => {
      queue = queue.then(() => read(endpoint)).then(onWork);
      return (await queue.then(() => true, fail)) === true;
    };
  });
  serve = async () => false;
  throw error;
};

const keepSession: Loop = (endpoint, onWork) => keepLease(endpoint, onWork, lease => (session = lease));

const KINDS = {
  watcher: () => repeat(watch, noteWork),
  registration: () => repeat(register, noteWork),
  // The jobs continue for as long as the lease lasts after its last renewal.
  'lock per job': () => Promise.all([repeat(keepSession), repeat(runJobs, noteWork, false)]),
  poller: () => repeat(poll, noteWork),
  'request-driven server': () => repeat(serveReads, noteWork),
};

function noteWork(member: string): void {
  last = { member, atMs: performance.now() };
}

function saveState(): void {
  const member = last && performance.now() - last.atMs < RECENT_MS ? last.member : undefined;
  const state: ServiceState = { member };
  writeFileSync(`${stateFile}.new`, JSON.stringify(state));
  renameSync(`${stateFile}.new`, stateFile);
}

const server = createServer(async (_request, response) => response.writeHead((await serve()) ? 200 : 503).end());
await once(server.listen(Number(process.env.KVORUM_DRILL_PORT), '127.0.0.1'), 'listening');
setInterval(saveState, RETRY_MS);
// A first request starts the drill's wait for a steady program.
await post(process.env.KVORUM_ENDPOINTS?.split(',')[0] ?? '', 'cluster/member/list', {}).catch(() => {});
await delay(Number(startMs));
await KINDS[kind as Kind]();
