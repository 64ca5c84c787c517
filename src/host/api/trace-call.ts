/** kvorumpb.Cluster/Trace, for `kvorum trace` on a cluster without a lab. */

import { StartError } from '../../base/start-error.js';
import { EtcdError } from '../../client/channel.js';
import { GrpcCode } from '../../wire/errors.js';
import { decode, encode } from '../../wire/schema.js';
import type { Call, CallListener } from '../grpc/call.js';
import { OneRequest } from '../grpc/one-request.js';
import type { RequestMethod, Trace, TraceOptions } from '../intercept/types.js';
import { type FeedOptions, followTrace, type TraceReader } from './trace-feed.js';

/** Each trace costs memory, and time for every request of the cluster. */
const TRACES_MAX = 8;

type StartTrace = (options: TraceOptions) => Trace;

/** Returns the function that serves the Trace calls of one endpoint. */
export function createTraceService(startTrace: StartTrace): (call: Call, reader: TraceReader) => CallListener {
  const running = new Set<TraceCall>();
  return (call, reader) => new TraceCall(call, startTrace, reader, running);
}

class TraceCall extends OneRequest {
  readonly #startTrace: StartTrace;
  readonly #reader: TraceReader;
  readonly #running: Set<TraceCall>;
  readonly #canceled = new AbortController();
  #wake = (): void => {};

  constructor(call: Call, startTrace: StartTrace, reader: TraceReader, running: Set<TraceCall>) {
    super(call);
    this.#startTrace = startTrace;
    this.#reader = reader;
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
    for await (const batch of followTrace(this.#startTrace, decodeOptions(request), this.#reader, signal)) {
      if (signal.aborted) return;
      const drained = new Promise<void>(resolve => {
        this.#wake = resolve;
      });
      if (!this.call.sendMessage(encode('kvorumpb.TraceResponse', { json: JSON.stringify(batch) }))) await drained;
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
    rate: Number(request.rate),
    values: request.values,
  };
}
