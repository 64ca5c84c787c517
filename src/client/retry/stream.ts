/**
 * A stream that consists of attempts. It is usable before it is open, and replays its requests to each attempt.
 *
 * The listener receives the end once, and nothing after it. After a response there is no further attempt, because only
 * the stream's user knows where to resume. Messages that `pause` has held back are lost with the connection.
 */
import { assert } from '../../base/assert.js';
import { cloneBytes } from '../../base/bytes.js';
import { createDeferred } from '../../runtime/deferred.js';
import { GrpcCode } from '../../wire/errors.js';
import { type ClientStream, EtcdError, type StreamListener } from '../channel.js';
import { ClosedError, fromDecodeError } from '../errors.js';
import type { Attempts } from './attempts.js';

export class RetryingStream implements ClientStream {
  protected isEnded = false;
  readonly #listener: StreamListener;
  readonly #attempts: Attempts;
  /** The end of the traced call. It is no failure if the client cancels the stream, or is closed. */
  readonly #end = createDeferred();
  #current: ClientStream | undefined;
  /** Kept until the first response. */
  #requests: Uint8Array[] | undefined = [];
  #isHalfClosed = false;
  #isPaused = false;

  constructor(listener: StreamListener, attempts: Attempts) {
    this.#listener = listener;
    this.#attempts = attempts;
  }

  get bytesRead(): number | undefined {
    return this.#current?.bytesRead;
  }

  /** Runs the attempt loop, and reports its end to the listener. Each attempt calls `attach`. */
  start(attempt: () => Promise<void>): void {
    const run = (): Promise<void> => {
      this.#attempts.run(attempt).then(
        () => this.finish(undefined),
        error => this.finish(error instanceof EtcdError ? error : new EtcdError(GrpcCode.Internal, String(error))),
      );
      return this.#end.promise;
    };
    this.#attempts.trace(run).catch(() => {});
  }

  /** Continues on the stream that `open` returns, and settles when that one ends. */
  attach(open: (listener: StreamListener) => ClientStream): Promise<void> {
    return new Promise((resolve, reject) => {
      if (this.isEnded) return resolve();
      assert(this.#requests !== undefined, 'a stream is not repeated after a response');
      const stream = open({
        message: message => this.#onMessage(message),
        end: error => {
          this.#current = undefined;
          if (error === undefined) resolve();
          else reject(error);
        },
      });
      this.#current = stream;
      if (this.#isPaused) stream.pause();
      for (const request of this.#requests) stream.send(request);
      if (this.#isHalfClosed) stream.halfClose();
    });
  }

  send(request: Uint8Array): void {
    if (this.isEnded || this.#isHalfClosed) return;
    this.#requests?.push(cloneBytes(request));
    this.#current?.send(request);
  }

  halfClose(): void {
    this.#isHalfClosed = true;
    this.#current?.halfClose();
  }

  cancel(): void {
    this.isEnded = true;
    this.#end.resolve();
    this.#current?.cancel();
    this.#current = undefined;
  }

  pause(): void {
    this.#isPaused = true;
    this.#current?.pause();
  }

  resume(): void {
    this.#isPaused = false;
    this.#current?.resume();
  }

  protected finish(error: EtcdError | undefined): void {
    if (this.isEnded) return;
    this.#attempts.describe(error);
    if (error !== undefined && !(error instanceof ClosedError)) this.#end.reject(error);
    this.cancel();
    this.#listener.end(error);
  }

  #onMessage(message: Uint8Array): void {
    this.#requests = undefined;
    this.#attempts.hasResponded = true;
    try {
      this.#listener.message(message);
    } catch (thrown) {
      // A malformed message ends this stream, not the process.
      const error = fromDecodeError(thrown);
      if (error === thrown) throw thrown;
      this.finish(error as EtcdError);
    }
  }
}
