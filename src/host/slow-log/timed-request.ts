/**
 * A unary request of an application, with what the log needs if it turns out to be slow.
 *
 * Every such request has one, so its cost matters. It decodes nothing, and its caller passes times that were read once
 * for a whole batch. It copies the beginning of the request, because a view would retain the whole read of a socket.
 */
import type { SlowApply } from '../../transport/slow-apply.js';
import type { Method } from '../../wire/methods.js';
import { INTERNAL_METADATA } from '../../wire/request-hints.js';
import type { Call } from '../grpc/call.js';
import type { Origin } from '../intercept/registry.js';
import type { SlowLog } from './slow-log.js';

const HEAD_BYTES_MAX = 8_192;
/** V8 keeps an array up to this size in its heap. A longer one costs far more than a string. */
const HEAP_ARRAY_BYTES_MAX = 64;

/** Identifies the client of a request. It is asked only once the request has been slow. */
export interface Requester {
  findOrigin(): Origin;
}

export class TimedRequest {
  /** Set if the member has reported the request as slow. */
  slowApply: SlowApply | undefined = undefined;
  readonly #log: SlowLog;
  readonly #requester: Requester;
  readonly #call: Call;
  readonly #method: Method;
  readonly #head: Uint8Array | string;
  readonly #requestBytes: number;
  readonly #startMs: number;

  constructor(log: SlowLog, requester: Requester, call: Call, method: Method, request: Uint8Array, startMs: number) {
    this.#log = log;
    this.#requester = requester;
    this.#call = call;
    this.#method = method;
    this.#head = copyHead(request);
    this.#requestBytes = request.length;
    this.#startMs = startMs;
  }

  /** Returns whether `log` has anything to write, if the request ends at `endMs`. */
  isSlow(endMs: number): boolean {
    return endMs - this.#startMs > this.#log.unaryThresholdMs || this.slowApply !== undefined;
  }

  /** Logs the request if it was slow. `outcome` is its response, or the text of its error. */
  log(endMs: number, outcome: readonly Uint8Array[] | string): void {
    if (!this.isSlow(endMs) || this.#call.metadata.get(INTERNAL_METADATA) === 'true') return;
    const log = this.#log;
    const request = {
      method: this.#method,
      head: typeof this.#head === 'string' ? Buffer.from(this.#head, 'latin1') : this.#head,
      requestBytes: this.#requestBytes,
      origin: this.#requester.findOrigin(),
      ...(typeof outcome === 'string' ? { error: outcome } : { response: outcome }),
    };
    const tookMs = endMs - this.#startMs;
    if (this.slowApply !== undefined) log.logApply(this.slowApply, request);
    if (tookMs > log.unaryThresholdMs) log.logCall(tookMs, request);
  }
}

function copyHead(request: Uint8Array): Uint8Array | string {
  if (request.length <= HEAP_ARRAY_BYTES_MAX) return new Uint8Array(request);
  const buffer = Buffer.isBuffer(request) ? request : Buffer.from(request.buffer, request.byteOffset, request.length);
  return buffer.toString('latin1', 0, HEAD_BYTES_MAX);
}
