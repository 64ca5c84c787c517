/**
 * Counts calls that do not arrive over gRPC. In etcd, the JSON gateway is a gRPC client of its own server, so its
 * requests are counted among the gRPC calls.
 */
import { GrpcCode } from '../../wire/errors.js';
import type { Call, CallListener, CancelReason, Metadata, Peer, Service } from './call.js';
import { type CountedMethod, countedMethod, type GrpcCounts, isReadOnlyTxn } from './counts.js';

/** Returns the status code to count for a canceled call. */
export function cancelCode(reason: CancelReason): GrpcCode {
  if (reason === 'deadline') return GrpcCode.DeadlineExceeded;
  return reason === 'protocol' ? GrpcCode.Internal : GrpcCode.Canceled;
}

/** Wraps `service` so that its calls are counted. */
export function countedService(service: Service, counts: GrpcCounts): Service {
  return call => {
    const inner = new CountedCall(call, counts);
    return inner.listen(service(inner));
  };
}

class CountedCall implements Call {
  readonly path: string;
  readonly metadata: Metadata;
  readonly deadlineMs: number | undefined;
  readonly peer: Peer;
  readonly #call: Call;
  readonly #counts: GrpcCounts;
  readonly #method: CountedMethod;
  readonly #startMs: number;
  #isReadOnlyTxn = false;
  #ended = false;

  constructor(call: Call, counts: GrpcCounts) {
    this.path = call.path;
    this.metadata = call.metadata;
    this.deadlineMs = call.deadlineMs;
    this.peer = call.peer;
    this.#call = call;
    this.#counts = counts;
    this.#method = countedMethod(call.path);
    this.#startMs = counts.begin(this.#method, call.metadata.get('client-api-version') ?? 'unknown');
  }

  get unsentBytes(): number {
    return this.#call.unsentBytes;
  }

  reply(message: Uint8Array): void {
    if (!this.#ended) this.#counts.messageSent(this.#method.slot, message.length);
    this.#end(GrpcCode.Ok);
    this.#call.reply(message);
  }

  sendMessage(message: Uint8Array, given?: boolean, head?: Uint8Array): boolean {
    if (!this.#ended) this.#counts.messageSent(this.#method.slot, message.length + (head?.length ?? 0));
    return this.#call.sendMessage(message, given, head);
  }

  end(code: number, text: string): void {
    if (!this.#ended && code !== GrpcCode.Ok) this.#counts.recordFailure(this.#method.slot, text);
    this.#end(code);
    this.#call.end(code, text);
  }

  /** Wraps `listener` to count received messages and cancellations. */
  listen(listener: CallListener): CallListener {
    const { drain } = listener;
    return {
      message: bytes => {
        this.#counts.messageReceived(this.#method.slot, bytes.length);
        this.#isReadOnlyTxn = isReadOnlyTxn(this.#method.slot, bytes);
        listener.message(bytes);
      },
      halfClose: () => listener.halfClose(),
      cancel: (reason, status) => {
        this.#end(cancelCode(reason));
        listener.cancel(reason, status);
      },
      ...(drain === undefined ? {} : { drain: () => drain.call(listener) }),
    };
  }

  #end(code: number): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#counts.end(this.#method.slot, code, this.#startMs, this.#isReadOnlyTxn);
  }
}
