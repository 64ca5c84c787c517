/**
 * The loops of the test services, on the JSON gateway. The first argument of the process names the incident whose
 * typical bug they have. With any other argument they are correct.
 */
import { once } from 'node:events';
import { Agent, type IncomingMessage, request } from 'node:http';
import { createInterface } from 'node:readline';
import { json } from 'node:stream/consumers';
import { setTimeout as delay } from 'node:timers/promises';

interface Reply {
  readonly header: { readonly revision: string };
  readonly token?: string;
  readonly ID?: string;
  readonly result?: {
    readonly header: Reply['header'];
    readonly TTL?: string;
    readonly canceled?: boolean;
    readonly compact_revision?: string;
  };
}

const RANGE = { key: btoa('config/'), range_end: btoa('config0') };
export const RETRY_MS = 300;
/** Above the interval of the progress notifications, which the test sets. */
const SILENCE_MS = 4_000;

const [bug] = process.argv.slice(2);
const endpoints = (process.env.KVORUM_ENDPOINTS ?? '').split(',');
const agent = new Agent({ keepAlive: true });
let token: string | undefined;

/** A loop at one endpoint, which rejects at its first error. It calls `onWork` whenever it has done its job. */
export type Loop = (endpoint: string, onWork: () => void) => Promise<void>;

async function open(endpoint: string, path: string, body: object): Promise<IncomingMessage> {
  const headers = { ...(token && { authorization: token }), 'grpc-metadata-hasleader': `${bug !== 'isolate-member'}` };
  const call = request(`${endpoint}/v3/${path}`, { method: 'POST', headers, agent }).on('error', () => {});
  if (bug !== 'silent-connections') call.setTimeout(SILENCE_MS, () => call.destroy());
  const [response] = (await once(call.end(JSON.stringify(body)), 'response')) as [IncomingMessage];
  if (response.statusCode === 200) return response;
  response.destroy();
  if (response.statusCode === 401 && bug !== 'expire-tokens') token = undefined;
  throw new Error(`${path}: status ${response.statusCode}`);
}

export async function post(endpoint: string, path: string, body: object): Promise<Reply> {
  return (await json(await open(endpoint, path, body))) as Reply;
}

export function register(endpoint: string, onWork: () => void): Promise<void> {
  return keepLease(endpoint, onWork, lease => post(endpoint, 'kv/put', { key: btoa('services/api/1'), lease }));
}

export async function keepLease(endpoint: string, onWork: () => void, use: (lease?: string) => unknown): Promise<void> {
  const { ID } = await post(endpoint, 'lease/grant', { TTL: 5 });
  await use(ID);
  for (;;) {
    const { result } = await post(endpoint, 'lease/keepalive', { ID });
    if (result?.TTL !== undefined) onWork();
    else if (bug !== 'lose-leases') throw new Error('the lease has ended');
    await delay(RETRY_MS);
  }
}

let next = 0;
let hasGap = false;

export async function follow(endpoint: string, onWork: () => void): Promise<void> {
  const readsOnce = bug === 'compact-watches' || bug === 'restore-backup';
  if (next === 0 || !readsOnce) next = Number((await post(endpoint, 'kv/range', RANGE)).header.revision) + 1;
  const input = await open(endpoint, 'watch', {
    create_request: { ...RANGE, start_revision: next, progress_notify: true },
  });
  for await (const line of createInterface({ input })) {
    const { result } = JSON.parse(line) as Reply;
    next = Number(result?.compact_revision ?? next);
    hasGap ||= readsOnce && result?.compact_revision !== undefined;
    if (result === undefined || result.canceled) break;
    if (!hasGap && Number(result.header.revision) + 1 >= next) onWork();
  }
  input.destroy();
  throw new Error('the watch has ended');
}

export async function repeat(loop: Loop, onWork = (_member: string) => {}, mayGiveUp = true): Promise<void> {
  const attemptsMax = (mayGiveUp && { restart: 1, 'lose-quorum': 3 }[bug ?? '']) || Number.POSITIVE_INFINITY;
  for (let attempt = 0; attempt < attemptsMax; attempt++) {
    const at = bug === 'isolate-member' ? 0 : attempt % endpoints.length;
    const endpoint = endpoints[at] as string;
    try {
      if (process.env.LOGS_IN)
        token ??= (await post(endpoint, 'auth/authenticate', { name: 'root', password: 'secret' })).token;
      await loop(endpoint, () => onWork(`m${at + 1}`));
    } catch (error) {
      console.log((error as Error).message);
    }
    await delay(RETRY_MS);
  }
}

// Stands for the service's other work, which continues after a loop has given up.
setInterval(() => {}, 60_000);
