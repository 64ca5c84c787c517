/**
 * An HTTP/2 connection that keeps a fixed number of unary gRPC calls in flight at minimal CPU cost.
 *
 *   #fill        copies prepared requests into one buffer for a single write; `Uploads` sends those larger than a frame
 *   onHeaders    reads grpc-status from the header blocks; response bodies are ignored
 *
 * It validates only what determines whether a call succeeded.
 *
 * Start times are stored in a ring indexed by stream id. Two calls would share a slot if one were overtaken by
 * RING_SIZE later ones. A slot is cleared when its call ends, so such a collision is detected and fails the run.
 */
import { FRAME_BYTES_DEFAULT, WINDOW_BYTES_DEFAULT, writeUint32 } from '../http2/frames.js';
import { authorityOf, type FrameHandler, FrameSocket, READ_BUFFER_BYTES } from './frame-socket.js';
import { firstRequest, type PreparedRequest, type RequestHead, subsequentRequest } from './frames.js';
import type { RequestTemplate } from './request-templates.js';
import { Uploads } from './uploads.js';

const RING_SIZE = 2 ** 20;
const STREAM_WINDOW_BYTES = 2 ** 24;

export interface LoadConnectionOptions {
  /** `host:port`, or `https://host:port` for TLS. */
  readonly endpoint: string;
  /** The requests to send. All must have the same path. */
  readonly templates: readonly RequestTemplate[];
  /** Returns the index of the next template, if there are several. */
  readonly chooseTemplate?: (() => number) | undefined;
  /** Maximum number of calls, including the one that opens the connection. `allow` raises it. */
  readonly calls?: number;
  /** Returns the number that the template writes into the next request, usually a key index. */
  readonly nextKey: () => number;
  /** Called for every finished call. `call` is its zero-based index on this connection, in start order. */
  readonly finished: (grpcStatus: number, latencyMs: number, call: number) => void;
  /** Called once when the connection breaks. */
  readonly failed: (error: Error) => void;
}

export class LoadConnection implements FrameHandler {
  readonly #options: LoadConnectionOptions;
  readonly #socket: FrameSocket;
  readonly #startedMs = new Float64Array(RING_SIZE).fill(Number.NaN);
  readonly #requests: readonly PreparedRequest[];
  readonly #maxRequestBytes: number;
  /** Undefined if every request fits into one frame. */
  readonly #uploads: Uploads | undefined;
  /** The index of the template for the next call. */
  #templateIndex = 0;
  readonly #freeBuffers: Buffer[] = [];
  #nextStream = 3;
  #outstanding = 0;
  #target = 0;
  #callsLeft: number;
  #sendWindow = WINDOW_BYTES_DEFAULT;
  #onIdle: (() => void) | undefined;

  private constructor(options: LoadConnectionOptions) {
    this.#options = options;
    this.#requests = options.templates.map(subsequentRequest);
    this.#maxRequestBytes = Math.max(...this.#requests.map(({ bytes }) => bytes.length));
    this.#callsLeft = (options.calls ?? Number.POSITIVE_INFINITY) - 1;
    this.#socket = new FrameSocket(options.endpoint, STREAM_WINDOW_BYTES, this);
    if (options.templates.some(({ body }) => body.length > FRAME_BYTES_DEFAULT)) {
      this.#uploads = new Uploads(this.#socket, requestHead(options));
    }
  }

  /** Connects, exchanges settings and makes one call, which adds the header fields to the server's HPACK table. */
  static async open(options: LoadConnectionOptions): Promise<LoadConnection> {
    const connection = new LoadConnection(options);
    await connection.#socket.ready();
    connection.#outstanding = 1;
    connection.#startedMs[0] = performance.now();
    connection.#sendFirst();
    await connection.drain();
    return connection;
  }

  /** The server's limit on concurrent calls. */
  get callsMax(): number {
    return this.#socket.streamsMax;
  }

  /** Keeps `outstanding` calls in flight from now on, up to the server's limit. */
  run(outstanding: number): void {
    this.#target = Math.min(outstanding, this.callsMax);
    this.#fill(performance.now());
  }

  /** Raises the limit on the total number of calls. */
  allow(calls: number): void {
    this.#callsLeft += calls;
    this.#fill(performance.now());
  }

  /** Stops starting calls, and resolves when the last one has ended. */
  async drain(): Promise<void> {
    this.#target = 0;
    if (this.#outstanding === 0) return;
    await new Promise<void>(resolve => {
      this.#onIdle = resolve;
    });
  }

  close(): void {
    this.#socket.close();
  }

  #sendFirst(): void {
    const template = this.#options.templates[0]!;
    const number = this.#options.nextKey();
    if (this.#uploads !== undefined) {
      this.#uploads.begin(1, template, number);
      this.#uploads.send();
      return;
    }
    const { bytes, bodyAt, dataBytes } = firstRequest(requestHead(this.#options), template);
    template.write(bytes, bodyAt, number);
    this.#sendWindow -= dataBytes;
    this.#socket.write(bytes);
  }

  /** Starts calls up to the target, and sends as much of their bodies as flow control allows. */
  #upload(uploads: Uploads, nowMs: number): void {
    const { templates, chooseTemplate, nextKey } = this.#options;
    const target = Math.min(this.#target, this.#outstanding + this.#callsLeft);
    this.#socket.cork();
    while (this.#outstanding < target) {
      uploads.begin(this.#nextStream, templates[this.#templateIndex]!, nextKey());
      this.#startedMs[slotOf(this.#nextStream)] = nowMs;
      this.#nextStream += 2;
      this.#outstanding++;
      this.#callsLeft--;
      if (chooseTemplate !== undefined) this.#templateIndex = chooseTemplate();
    }
    uploads.send();
    this.#socket.uncork();
  }

  /** Starts calls until the target or the connection's send window is reached; all of them start at `nowMs`. */
  #fill(nowMs: number): void {
    if (this.#uploads !== undefined) return this.#upload(this.#uploads, nowMs);
    const { templates, chooseTemplate, nextKey } = this.#options;
    const target = Math.min(this.#target, this.#outstanding + this.#callsLeft);
    while (this.#outstanding < target && this.#sendWindow >= this.#requests[this.#templateIndex]!.dataBytes) {
      const buffer = this.#freeBuffers.pop() ?? Buffer.allocUnsafeSlow(READ_BUFFER_BYTES);
      let end = 0;
      const lastOffset = READ_BUFFER_BYTES - this.#maxRequestBytes;
      while (this.#outstanding < target && end <= lastOffset) {
        const { bytes, bodyAt, dataStreamIdAt, dataBytes } = this.#requests[this.#templateIndex]!;
        if (this.#sendWindow < dataBytes) break;
        buffer.set(bytes, end);
        writeUint32(buffer, end + 5, this.#nextStream);
        writeUint32(buffer, end + dataStreamIdAt, this.#nextStream);
        templates[this.#templateIndex]!.write(buffer, end + bodyAt, nextKey());
        end += bytes.length;
        this.#startedMs[slotOf(this.#nextStream)] = nowMs;
        this.#nextStream += 2;
        this.#outstanding++;
        this.#callsLeft--;
        this.#sendWindow -= dataBytes;
        if (chooseTemplate !== undefined) this.#templateIndex = chooseTemplate();
      }
      this.#socket.write(buffer.subarray(0, end), () => this.#freeBuffers.push(buffer));
    }
  }

  onData(): void {}

  onHeaders(stream: number, grpcStatus: number | undefined, ends: boolean): void {
    if (!ends) return;
    const slot = slotOf(stream);
    const startedMs = this.#startedMs[slot]!;
    if (grpcStatus === undefined || Number.isNaN(startedMs)) {
      this.#socket.fail('a call ended without status, or twice');
      return;
    }
    this.#startedMs[slot] = Number.NaN;
    this.#outstanding--;
    this.#uploads?.end(stream);
    this.#options.finished(grpcStatus, this.#socket.nowMs - startedMs, stream >>> 1);
  }

  onReset(stream: number, code: number): void {
    // A server may reset a stream after responding if it has not seen its end yet (RFC 9113 §8.1). That is harmless.
    const ended = Number.isNaN(this.#startedMs[slotOf(stream)]!);
    if (!ended) this.#socket.fail(`stream ${stream} was reset with code ${code}`);
  }

  /** A single-frame request is smaller than the minimum stream window, so only the connection window matters for it. */
  onWindow(stream: number, bytes: number): void {
    if (this.#uploads !== undefined) this.#uploads.allow(stream, bytes);
    else if (stream === 0) this.#sendWindow += bytes;
  }

  onStreamWindows(bytes: number): void {
    this.#uploads?.allowEach(bytes);
  }

  onReadEnd(): void {
    this.#fill(this.#socket.nowMs);
    if (this.#outstanding === 0 && this.#target === 0) {
      this.#onIdle?.();
      this.#onIdle = undefined;
    }
  }

  onFailure(error: Error): void {
    this.#options.failed(error);
  }
}

function requestHead({ templates, endpoint }: LoadConnectionOptions): RequestHead {
  return { path: templates[0]!.path, authority: authorityOf(endpoint) };
}

/** Returns the ring slot of a stream. Client stream ids are odd. */
function slotOf(stream: number): number {
  return (stream >>> 1) & (RING_SIZE - 1);
}
