/**
 * A service on the JSON gateway: it registers itself and follows config/. Its argument names the incident whose typical
 * bug it has. Without an argument it is correct.
 */
import { once } from 'node:events';
import { type IncomingMessage, request } from 'node:http';
import { createInterface } from 'node:readline';
import { json } from 'node:stream/consumers';
import { setTimeout as delay } from 'node:timers/promises';

interface Reply {
  readonly header: { readonly revision: string };
  readonly token?: string;
  readonly ID?: string;
  readonly result?: { readonly TTL?: string; readonly canceled?: boolean; readonly compact_revision?: string };
}

const RANGE = { key: btoa('config/'), range_end: btoa('config0') };
const RETRY_MS = 300;
/** Above the interval of the progress notifications, which the test sets. */
const SILENCE_MS = 4_000;

const [bug] = process.argv.slice(2);
const endpoints = (process.env.KVORUM_ENDPOINTS ?? '').split(',');
let token: string | undefined;

async function open(endpoint: string, path: string, body: object): Promise<IncomingMessage> {
  const headers = { ...(token && { authorization: token }), 'grpc-metadata-hasleader': `${bug !== 'isolate-member'}` };
  const call = request(`${endpoint}/v3/${path}`, { method: 'POST', headers, agent: false }).on('error', () => {});
  if (bug !== 'silent-connections') call.setTimeout(SILENCE_MS, () => call.destroy());
  const [response] = (await once(call.end(JSON.stringify(body)), 'response')) as [IncomingMessage];
  if (response.statusCode === 200) return response;
  response.destroy();
  if (response.statusCode === 401 && bug !== 'expire-tokens') token = undefined;
  throw new Error(`${path}: status ${response.statusCode}`);
}

async function post(endpoint: string, path: string, body: object): Promise<Reply> {
  return (await json(await open(endpoint, path, body))) as Reply;
}

async function register(endpoint: string): Promise<void> {
  const { ID } = await post(endpoint, 'lease/grant', { TTL: 5 });
  await post(endpoint, 'kv/put', { key: btoa('services/api/1'), lease: ID });
  for (;;) {
    const { result } = await post(endpoint, 'lease/keepalive', { ID });
    if (result?.TTL === undefined && bug !== 'lose-leases') throw new Error('the lease has ended');
    await delay(RETRY_MS);
  }
}

let next = 0;

async function follow(endpoint: string): Promise<void> {
  const readsOnce = bug === 'compact-watches' || bug === 'restore-backup';
  if (next === 0 || !readsOnce) next = Number((await post(endpoint, 'kv/range', RANGE)).header.revision) + 1;
  const input = await open(endpoint, 'watch', {
    create_request: { ...RANGE, start_revision: next, progress_notify: true },
  });
  for await (const line of createInterface({ input })) {
    const { result } = JSON.parse(line) as Reply;
    next = Number(result?.compact_revision ?? next);
    if (result === undefined || result.canceled) break;
  }
  input.destroy();
  throw new Error('the watch has ended');
}

async function repeat(step: (endpoint: string) => Promise<void>): Promise<void> {
  const attemptsMax = { restart: 1, 'lose-quorum': 3 }[bug ?? ''] ?? Number.POSITIVE_INFINITY;
  for (let attempt = 0; attempt < attemptsMax; attempt++) {
    const endpoint = endpoints[attempt % endpoints.length] as string;
    try {
      if (process.env.LOGS_IN)
        token ??= (await post(endpoint, 'auth/authenticate', { name: 'root', password: 'secret' })).token;
      await step(endpoint);
    } catch (error) {
      console.log((error as Error).message);
    }
    await delay(RETRY_MS);
  }
}

// Stands for the service's other work, which continues after a loop has given up.
setInterval(() => {}, 60_000);
await Promise.all([repeat(register), repeat(follow)]);
