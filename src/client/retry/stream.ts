/**
 * One stream of the remote channel. It is usable before it is open: requests wait for the connection.
 *
 * The listener receives the end once, and nothing after it. Messages that `pause` has held back are lost with the
 * connection, so the stream's user resumes after the last message that it received.
 */
import { holdProcess, releaseProcess } from '../../runtime/hold-process.js';
import { GrpcCode } from '../../wire/errors.js';
import type { ClientStream, EtcdError, StreamListener } from '../channel.js';
import { errorFromStatus, fromDecodeError, isLearnerRejection } from '../errors.js';
import type { GrpcCall } from '../grpc/call.js';
import type { CallHeaders, Connection } from '../grpc/connection.js';
import { frameMessage } from '../grpc/framing.js';
import type { Status } from '../grpc/status.js';
import { NO_TOKEN } from '../remote/login.js';

/** The channel, as a stream sees it. */
export interface StreamOwner {
  /** Opens the stream again, because the server has refused it without processing it. */
  reopen(): void;
  /** Returns true if the stream will be opened again, at another endpoint. */
  rejectedByLearner(): boolean;
  /** Called once, however the stream ends. */
  ended(error: EtcdError | undefined): void;
}

export class RemoteStream implements ClientStream {
  /** The token that the stream was opened with. */
  token = NO_TOKEN;
  /** The balancer's epoch in which the stream was opened, or has begun to wait for a connection. */
  epoch = 0;
  /** Undefined while the stream waits for a connection. */
  connection: Connection | undefined;
  readonly #listener: StreamListener;
  readonly #owner: StreamOwner;
  #call: GrpcCall | undefined;
  /** The framed requests, kept until the first response shows that the server has accepted the stream. */
  #requests: Buffer[] | undefined = [];
  #wasRefused = false;
  #isHalfClosed = false;
  #isPaused = false;
  #isEnded = false;
  #holdsProcess = false;

  constructor(listener: StreamListener, owner: StreamOwner) {
    this.#listener = listener;
    this.#owner = owner;
    this.setRef(true);
  }

  open(connection: Connection, headers: CallHeaders): void {
    if (this.#isEnded) return;
    this.token = headers.token;
    this.connection = connection;
    const call = connection.startCall(headers, {
      message: message => this.#onMessage(message),
      end: status => this.#onStatus(status),
    });
    this.#call = call;
    if (this.#isPaused) call.pause();
    for (const request of this.#requests ?? []) call.send(request);
    if (this.#isHalfClosed) call.halfClose();
  }

  send(request: Uint8Array): void {
    if (this.#isEnded || this.#isHalfClosed) return;
    const frame = frameMessage(request);
    this.#requests?.push(frame);
    this.#call?.send(frame);
  }

  halfClose(): void {
    this.#isHalfClosed = true;
    this.#call?.halfClose();
  }

  cancel(): void {
    if (this.#isEnded) return;
    this.setRef(false);
    this.#isEnded = true;
    this.#call?.cancel();
    this.#owner.ended(undefined);
  }

  pause(): void {
    this.#isPaused = true;
    this.#call?.pause();
  }

  resume(): void {
    this.#isPaused = false;
    this.#call?.resume();
  }

  setRef(holdsProcess: boolean): void {
    if (this.#isEnded || holdsProcess === this.#holdsProcess) return;
    this.#holdsProcess = holdsProcess;
    if (holdsProcess) holdProcess();
    else releaseProcess();
  }

  /** Ends the stream from the client's side, and reports `error` to the listener. */
  readonly fail = (error: EtcdError): void => {
    this.#call?.cancel();
    this.#finish(error);
  };

  #onMessage(message: Buffer): void {
    this.#requests = undefined;
    try {
      this.#listener.message(message);
    } catch (thrown) {
      // A malformed message ends this stream, not the process.
      const error = fromDecodeError(thrown);
      if (error === thrown) throw thrown;
      this.fail(error as EtcdError);
    }
  }

  #onStatus({ code, message, isUnprocessed = false, isRecycled = false }: Status): void {
    this.#call = undefined;
    this.connection = undefined;
    if (isUnprocessed && !this.#wasRefused && this.#requests !== undefined) {
      this.#wasRefused = !isRecycled;
      return this.#owner.reopen();
    }
    const error = code === GrpcCode.Ok ? undefined : errorFromStatus(code, message);
    if (isLearnerRejection(error) && this.#requests !== undefined && this.#owner.rejectedByLearner()) return;
    this.#finish(error);
  }

  #finish(error: EtcdError | undefined): void {
    if (this.#isEnded) return;
    this.setRef(false);
    this.#isEnded = true;
    this.#owner.ended(error);
    this.#listener.end(error);
  }
}
