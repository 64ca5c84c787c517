/** Lets the client's scenarios run through the JSON gateway: a POST for a unary call, and a WebSocket for a stream. */
import { once } from 'node:events';
import { Agent, request } from 'node:http';
import { text } from 'node:stream/consumers';
import { WebSocket } from 'ws';
import { type Channel, type ClientStream, EtcdError, type StreamListener } from '../../src/client/channel.js';
import { messageFromJson, messageToJson } from '../../src/host/gateway/json.js';
import { GrpcCode } from '../../src/wire/errors.js';
import { Method, type MethodInfo, methodByNumber } from '../../src/wire/methods.js';

/** The methods that the scenarios call, and their paths below `/v3/`. */
const PATHS: ReadonlyMap<Method, string> = new Map([
  [Method.KvRange, 'kv/range'],
  [Method.KvPut, 'kv/put'],
  [Method.KvDeleteRange, 'kv/deleterange'],
  [Method.KvTxn, 'kv/txn'],
  [Method.Watch, 'watch'],
  [Method.LeaseGrant, 'lease/grant'],
  [Method.LeaseRevoke, 'lease/revoke'],
  [Method.LeaseKeepAlive, 'lease/keepalive'],
  [Method.LeaseTimeToLive, 'lease/timetolive'],
  [Method.LeaseLeases, 'lease/leases'],
  [Method.Status, 'maintenance/status'],
  [Method.MemberList, 'cluster/member/list'],
  [Method.Lock, 'lock/lock'],
  [Method.Unlock, 'lock/unlock'],
  [Method.Campaign, 'election/campaign'],
  [Method.Resign, 'election/resign'],
]);

export class GatewayChannel implements Channel {
  /** Makes the watches of a client share a stream. */
  readonly isRemote = true;
  readonly #endpoint: string;
  readonly #agent = new Agent({ keepAlive: true });
  readonly #sockets: WebSocket[] = [];

  constructor(endpoint: string) {
    this.#endpoint = endpoint;
  }

  async unary(method: Method, message: Uint8Array): Promise<Uint8Array> {
    const info = methodByNumber(method) as MethodInfo;
    const post = request(this.#urlOf(method), { method: 'POST', agent: this.#agent });
    const [response] = await once(post.end(messageToJson(info.request, message)), 'response');
    const body = await text(response);
    if (response.statusCode !== 200) throw new EtcdError(JSON.parse(body).code, body);
    return messageFromJson(info.response, Buffer.from(body));
  }

  stream(method: Method, listener: StreamListener): ClientStream {
    const info = methodByNumber(method) as MethodInfo;
    const socket = new WebSocket(this.#urlOf(method), { maxPayload: 0, perMessageDeflate: false });
    this.#sockets.push(socket);
    const opened = new Promise(resolve => socket.once('open', resolve));
    let isEnded = false;
    const cancel = (): void => {
      isEnded = true;
      socket.terminate();
    };
    const fail = (reason: unknown): void => {
      if (isEnded) return;
      cancel();
      listener.end(new EtcdError(GrpcCode.Internal, String(reason)));
    };
    socket.on('error', fail).on('message', data => {
      const { result } = JSON.parse(String(data));
      if (result === undefined) fail(data);
      else if (!isEnded) listener.message(messageFromJson(info.response, Buffer.from(JSON.stringify(result))));
    });
    return {
      send: message => {
        const json = messageToJson(info.request, message);
        void opened.then(() => socket.send(json));
      },
      halfClose: () => {},
      cancel,
      pause: () => socket.pause(),
      resume: () => socket.resume(),
    };
  }

  close(): void {
    this.#agent.destroy();
    for (const socket of this.#sockets) socket.terminate();
  }

  #urlOf(method: Method): string {
    return `${this.#endpoint}/v3/${PATHS.get(method)}`;
  }
}
