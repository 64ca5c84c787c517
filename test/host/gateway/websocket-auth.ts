/** Websocket authentication with `Sec-WebSocket-Protocol: Bearer, <token>`, for browsers, which cannot set headers. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { WebSocket } from 'ws';
import { eventually } from '../../support/wait.js';
import { base64 } from './fixture.js';
import type { Gateway, Json } from './requests.js';

async function post(subject: Gateway, path: string, body: Json, token = ''): Promise<Json> {
  const headers = token === '' ? {} : { authorization: token };
  const response = await fetch(`http://${subject.endpoints[0]}/v3/${path}`, {
    method: 'POST',
    headers,
    body: JSON.stringify(body),
  });
  return (await response.json()) as Json;
}

async function logIn(subject: Gateway, name: string): Promise<string> {
  return (await post(subject, 'auth/authenticate', { name, password: name })).token as string;
}

/** Users root and ann, who may read `mine/`; auth is on. */
async function prepare(subject: Gateway): Promise<void> {
  for (const name of ['root', 'ann']) await post(subject, 'auth/user/add', { name, password: name });
  for (const name of ['root', 'reads']) await post(subject, 'auth/role/add', { name });
  const perm = { permType: 'READ', key: base64('mine/'), range_end: base64('mine0') };
  await post(subject, 'auth/role/grant', { name: 'reads', perm });
  await post(subject, 'auth/user/grant', { user: 'root', role: 'root' });
  await post(subject, 'auth/user/grant', { user: 'ann', role: 'reads' });
  await post(subject, 'auth/enable', {});
}

/** A websocket client that records its frames without cluster-specific fields. */
class SocketClient {
  readonly events: Json[] = [];
  readonly socket: WebSocket;
  readonly closed: Promise<unknown>;

  constructor(subject: Gateway, path: string, protocols: readonly string[], headers: Record<string, string> = {}) {
    this.socket = new WebSocket(`ws://${subject.endpoints[0]}/v3/${path}`, [...protocols], { headers });
    this.socket.on('message', data => this.events.push(comparable(JSON.parse(String(data)) as Json)));
    this.closed = new Promise(resolve => this.socket.once('close', resolve).on('error', resolve));
  }

  async send(body: Json): Promise<this> {
    if (this.socket.readyState === WebSocket.CONNECTING) await once(this.socket, 'open');
    this.socket.send(JSON.stringify(body));
    return this;
  }

  /** Returns the frames once there are `count` of them or the socket has closed. */
  async frames(count: number): Promise<Json[]> {
    await eventually(
      () => this.events,
      ({ length }) => length >= count || this.socket.readyState === WebSocket.CLOSED,
    );
    return this.events;
  }
}

function comparable({ result, error }: Json): Json {
  const { header: _, events, ...rest } = (result ?? {}) as Json;
  const { message, grpc_code: code } = (error ?? {}) as Json;
  const keys = (events as { kv: { key: string } }[] | undefined)?.map(({ kv }) => kv.key);
  return error === undefined ? { ...rest, ...(keys && { keys }) } : { message, code };
}

const watch = (key: string): Json => ({ create_request: { key: base64(key), range_end: base64(`${key}\u{7f}`) } });

/** Returns the first frame of a watch for each kind of credentials. */
export async function firstFrames(subject: Gateway): Promise<Record<string, Json | undefined>> {
  await prepare(subject);
  const ann = await logIn(subject, 'ann');
  const seen: Record<string, Json | undefined> = {};
  for (const [name, protocols, key] of [
    ['her own keys', ['Bearer', ann], 'mine/'],
    ['other keys', ['Bearer', ann], 'other/'],
    ['no token', [], 'mine/'],
    ['an unknown token', ['Bearer', 'nobodys.1'], 'mine/'],
    ['a cookie', [], 'mine/'],
  ] as const) {
    const client = new SocketClient(subject, 'watch', protocols, name === 'a cookie' ? { cookie: `token=${ann}` } : {});
    await client.send(watch(key));
    [seen[name]] = await client.frames(1);
    client.socket.terminate();
  }
  return seen;
}

export const denial = (reason: string): Json => ({
  watch_id: '-1',
  created: true,
  canceled: true,
  cancel_reason: reason,
});
export const unknownToken = denial('rpc error: code = Unauthenticated desc = etcdserver: invalid auth token');
export const noUser = denial('rpc error: code = InvalidArgument desc = etcdserver: user name is empty');

/** Checks a socket whose token is invalidated while it is open. */
export async function checkInvalidation(subject: Gateway): Promise<void> {
  const [root, ann] = [await logIn(subject, 'root'), await logIn(subject, 'ann')];
  const put = (key: string) => post(subject, 'kv/put', { key: base64(key), value: base64('v') }, root);
  const client = new SocketClient(subject, 'watch', ['Bearer', ann]);
  await client.send(watch('mine/'));
  await client.frames(1);
  assert.equal(client.socket.protocol, 'Bearer');
  await put('mine/a');
  assert.deepEqual((await client.frames(2))[1], { keys: [base64('mine/a')] });
  // A password change invalidates her tokens, for the running watch and for new requests on the same socket.
  await post(subject, 'auth/user/changepw', { name: 'ann', password: 'ann' }, root);
  const { cancel_reason: reason } = unknownToken;
  assert.deepEqual((await client.frames(3))[2], { canceled: true, cancel_reason: reason });
  await client.send(watch('mine/'));
  assert.deepEqual((await client.frames(4))[3], unknownToken);
  client.socket.terminate();

  const again = new SocketClient(subject, 'watch', ['Bearer', await logIn(subject, 'ann')]);
  await again.send(watch('mine/'));
  assert.deepEqual(await again.frames(1), [{ created: true }]);
  await post(subject, 'auth/user/revoke', { name: 'ann', role: 'reads' }, root);
  const [, cut] = await again.frames(2);
  assert.deepEqual(cut, {
    canceled: true,
    cancel_reason: 'rpc error: code = PermissionDenied desc = etcdserver: permission denied',
  });
  again.socket.terminate();
}
