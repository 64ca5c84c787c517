/**
 * HTTP/2: turns a stream whose request is not a gRPC call into an exchange.
 */
import { EMPTY_BYTES, utf8Encode } from '../../base/bytes.js';
import { ErrorCode } from '../../http2/error-codes.js';
import { HeaderSet } from '../../http2/hpack/encoder.js';
import type { RequestHead } from '../../http2/request-head.js';
import type { ResetCause, Stream, StreamReceiver } from '../../http2/stream.js';
import type { Peer } from '../grpc/call.js';
import { BodyBuffer } from './body-buffer.js';
import type { BodyListener, Exchange, HeaderPair } from './exchange.js';

/** The assumed rest of a body of unknown length while an object in it is incomplete: half a stream's window. */
const ASSUMED_REST_BYTES = 32 * 1024;

/** Ends a response after its last byte. */
const NO_TRAILERS = new HeaderSet([], [], true);

export class Http2Exchange implements Exchange, StreamReceiver {
  readonly supportsChunks = true;
  readonly headers: readonly HeaderPair[];
  readonly peer: Peer;
  readonly #stream: Stream;
  readonly #head: RequestHead;
  readonly #body = new BodyBuffer();
  #added: readonly HeaderPair[] = [];
  #receivedBytes = 0;

  constructor(stream: Stream, head: RequestHead, peer: Peer) {
    this.#stream = stream;
    this.#head = head;
    this.peer = peer;
    this.headers = head.fields.map(({ name, value }) => [name, value]);
    if (stream.remoteEnded) this.#body.end();
  }

  // The exchange's side (Exchange). -----------------------------------------------------------------------------------

  get method(): string {
    return this.#head.method;
  }

  get target(): string {
    return this.#head.path;
  }

  get host(): string {
    return this.#head.authority || (this.headers.find(([name]) => name === 'host')?.[1] ?? '');
  }

  get secure(): boolean {
    return this.#head.scheme === 'https';
  }

  get bodyComplete(): boolean {
    return this.#body.complete;
  }

  get unsentBytes(): number {
    return this.#stream.queuedBytes;
  }

  read(listener: BodyListener): void {
    this.#body.read(listener);
  }

  addHeaders(headers: readonly HeaderPair[]): void {
    this.#added = [...this.#added, ...headers];
  }

  respond(status: number, headers: readonly HeaderPair[], body: string): void {
    const bytes = utf8Encode(body);
    const length: HeaderPair = ['content-length', String(bytes.length)];
    const set = this.#headerSet(status, [...headers, length]);
    if (bytes.length === 0 || this.method === 'HEAD') this.#stream.sendHeaders(set, true);
    else this.#stream.respondInParts(set, [bytes], NO_TRAILERS);
    this.#ended();
  }

  begin(status: number, headers: readonly HeaderPair[]): void {
    this.#stream.sendHeaders(this.#headerSet(status, headers), false);
  }

  write(text: string): boolean {
    return this.#stream.sendData(EMPTY_BYTES, utf8Encode(text), true);
  }

  end(): void {
    this.#stream.end(NO_TRAILERS);
    this.#ended();
  }

  abort(): void {
    this.#body.close();
    this.#stream.reset(ErrorCode.Cancel);
  }

  release(): void {
    this.#stream.release();
  }

  // The stream's side (StreamReceiver). -------------------------------------------------------------------------------

  onData(bytes: Uint8Array, from: number, to: number): void {
    this.#receivedBytes += to - from;
    this.#body.data(bytes.subarray(from, to));
  }

  onEnd(): void {
    this.#body.end();
  }

  onReset(cause: ResetCause): void {
    this.#body.gone(cause === 'peer' ? 'client' : cause);
  }

  onWritable(): void {
    this.#body.drain();
  }

  /** A body of known length counts as a whole, otherwise each object does. */
  get heldBytes(): number {
    if (this.#stream.contentLeft < 0) return this.#body.heldBytes;
    return this.#body.complete ? 0 : this.#receivedBytes;
  }

  get missingBytes(): number {
    if (this.heldBytes === 0) return 0;
    return this.#stream.contentLeft < 0 ? ASSUMED_REST_BYTES : this.#stream.contentLeft;
  }

  // -------------------------------------------------------------------------------------------------------------------

  /** After the response ends, no more of the request is read. The connection resets the stream. */
  #ended(): void {
    this.#body.end();
  }

  #headerSet(status: number, headers: readonly HeaderPair[]): HeaderSet {
    const fields = [...this.#added, ...headers].map(([name, value]) => [name.toLowerCase(), value] as const);
    return new HeaderSet([[':status', String(status)], ...fields], ['content-type']);
  }
}
