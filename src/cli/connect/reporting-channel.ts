/** The channel of the commands' clients. It says on a terminal which request has no response. */
import type { ClientStream, StreamListener, StreamOptions } from '../../client/channel.js';
import { type ConnectOptions, endpointsOf } from '../../client/connect-options.js';
import { nodeNetwork } from '../../client/grpc/network.js';
import { RemoteChannel } from '../../client/remote/channel.js';
import type { RequestOptions } from '../../client/retry/attempts.js';
import { Method, methodByNumber } from '../../wire/methods.js';
import { shortenEndpoint } from '../terminal/members.js';
import { beginWait, reportWait } from '../terminal/waiting.js';

/** Any other stream may be silent after its first message. */
const DOWNLOADS: readonly Method[] = [Method.Snapshot, Method.KvRangeStream];

export class ReportingChannel extends RemoteChannel {
  readonly #endpoints: string;

  /** Throws TypeError for an invalid option. Rules and traces do not see the requests of an internal channel. */
  constructor(options: ConnectOptions, isInternal = false) {
    super({ ...options, failsEarly: true }, { ...nodeNetwork, isInternal });
    this.#endpoints = endpointsOf(options).map(shortenEndpoint).join(' or ');
  }

  override unary(method: Method, request: Uint8Array, options?: RequestOptions): Promise<Uint8Array> {
    return reportWait(this.#describe(method), super.unary(method, request, options));
  }

  override stream(method: Method, listener: StreamListener, options?: StreamOptions): ClientStream {
    let endWait = beginWait(this.#describe(method));
    const message = (bytes: Uint8Array): void => {
      endWait();
      if (DOWNLOADS.includes(method)) endWait = beginWait(this.#describe(method));
      listener.message(bytes);
    };
    const stream = super.stream(method, { message, end: error => listener.end(error) }, options);
    // A stream cancels itself when it ends. It is not wrapped, because the channel must recognize it.
    const cancel = stream.cancel.bind(stream);
    stream.cancel = () => {
      endWait();
      cancel();
    };
    return stream;
  }

  #describe(method: Method): string {
    return `${this.#endpoints} to respond to ${methodByNumber(method)?.name}`;
  }
}
