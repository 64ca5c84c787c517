/**
 * The gRPC side of a call in password-calls.ts.
 */
import { EtcdError } from '../../client/channel.js';
import { errorFromCode } from '../../client/errors.js';
import { EtcdErrorCode, GrpcCode } from '../../wire/errors.js';
import type { Call } from '../grpc/call.js';
import { OneRequest } from '../grpc/one-request.js';

/** Serves a unary call with the result of `handler`, which rejects with EtcdError. */
export class PromisedCall extends OneRequest {
  readonly #handler: (request: Uint8Array, signal: AbortSignal) => Promise<Uint8Array>;
  readonly #aborter = new AbortController();

  constructor(call: Call, handler: (request: Uint8Array, signal: AbortSignal) => Promise<Uint8Array>) {
    super(call);
    this.#handler = handler;
  }

  protected override request(bytes: Uint8Array): void {
    this.#handler(bytes.slice(), this.#aborter.signal).then(
      response => this.call.reply(response),
      (error: unknown) => this.#fail(error),
    );
  }

  protected override abandon(): void {
    this.#aborter.abort(canceled);
  }

  override cancel(): void {
    this.abandon();
    // Otherwise the call ends when its work has stopped.
    if (!this.hasReceived) this.call.end(canceled.code, canceled.message);
  }

  #fail(error: unknown): void {
    if (error instanceof EtcdError) this.call.end(error.code, error.message);
    else this.call.end(GrpcCode.Internal, `kvorum: ${(error as Error).name}`);
  }
}

const canceled = errorFromCode(EtcdErrorCode.ContextCanceled);
