/** kvorumpb.Cluster/Trace, for `kvorum trace` on a cluster without a lab, and kvorumpb.Cluster/Top. */

import { StartError } from '../../base/start-error.js';
import { EtcdError } from '../../client/channel.js';
import { lazyImport } from '../../runtime/lazy-import.js';
import { GrpcCode } from '../../wire/errors.js';
import { type Method, TRACE } from '../../wire/methods.js';
import { decode, encode } from '../../wire/schema.js';
import type { Call, CallListener } from '../grpc/call.js';
import { OneRequest } from '../grpc/one-request.js';
import type { Interceptor } from '../intercept/interceptor.js';
import type { RequestMethod } from '../intercept/types.js';
import { type FeedOptions, followTrace, type TraceReader } from './trace-feed.js';

/** Each trace costs memory, and time for every request of the cluster. */
const TRACES_MAX = 8;

const loadTop = lazyImport(() => import('./top-feed.js'));

/** Yields the encoded responses to a request, until `signal` aborts. */
type Feed = (request: Uint8Array, signal: AbortSignal) => AsyncIterable<Uint8Array>;

/**
 * Returns the function that serves the Trace and Top calls of one endpoint. `onlyMember` names the endpoint's member if
 * the others run in other processes.
 */
export function createTraceService(interceptor: Interceptor, onlyMember: string | undefined) {
  const running = new Set<TraceCall>();
  return (call: Call, method: Method, reader: TraceReader): CallListener => {
    const trace: Feed = async function* (request, signal) {
      for await (const batch of followTrace(
        options => interceptor.trace(options),
        decodeOptions(request),
        reader,
        signal,
      )) {
        yield encode('kvorumpb.TraceResponse', { json: JSON.stringify(batch) });
      }
    };
    const top: Feed = async function* (request, signal) {
      const { followTop } = await loadTop();
      for await (const sample of followTop(interceptor, decode('kvorumpb.TopRequest', request), reader, signal)) {
        yield encode('kvorumpb.TopResponse', { json: sample ? JSON.stringify({ ...sample, onlyMember }) : '' });
      }
    };
    return new TraceCall(call, method === TRACE ? trace : top, running);
  };
}

class TraceCall extends OneRequest {
  readonly #feed: Feed;
  readonly #running: Set<TraceCall>;
  readonly #canceled = new AbortController();
  #wake = (): void => {};

  constructor(call: Call, feed: Feed, running: Set<TraceCall>) {
    super(call);
    this.#feed = feed;
    this.#running = running;
  }

  protected override request(bytes: Uint8Array): void {
    this.#follow(Buffer.from(bytes))
      .catch((error: Error) => {
        const code = error instanceof StartError ? GrpcCode.InvalidArgument : GrpcCode.Internal;
        if (!this.#canceled.signal.aborted)
          this.call.end(error instanceof EtcdError ? error.code : code, error.message);
      })
      .finally(() => this.#running.delete(this));
  }

  protected override abandon(): void {
    this.#canceled.abort();
    this.#wake();
  }

  override cancel(): void {
    this.abandon();
    this.call.end(GrpcCode.Canceled, '');
  }

  drain(): void {
    this.#wake();
  }

  async #follow(request: Uint8Array): Promise<void> {
    if (this.#running.size >= TRACES_MAX) {
      throw new EtcdError(GrpcCode.ResourceExhausted, `this member already serves ${TRACES_MAX} traces; stop one`);
    }
    this.#running.add(this);
    const { signal } = this.#canceled;
    for await (const response of this.#feed(request, signal)) {
      if (signal.aborted) return;
      const drained = new Promise<void>(resolve => {
        this.#wake = resolve;
      });
      if (!this.call.sendMessage(response)) await drained;
    }
  }
}

function decodeOptions(bytes: Uint8Array): FeedOptions {
  const request = decode('kvorumpb.TraceRequest', bytes);
  const { methods, key, prefix, proxy } = request;
  return {
    // Starting the trace checks the names.
    method: methods.length > 0 ? (methods as RequestMethod[]) : undefined,
    key: key.length > 0 ? key : undefined,
    prefix: prefix.length > 0 ? prefix : undefined,
    proxy: proxy || undefined,
    watchEvents: request.watch_events,
    keepAlives: request.keep_alives || undefined,
    failuresOnly: request.failures_only,
    rate: Number(request.rate),
    values: request.values,
  };
}
