/**
 * One HTTP/2 connection that keeps a fixed number of unary gRPC calls outstanding, as cheaply as possible.
 *
 *   #fill        as many requests as there is room for are copied from a prepared one into one buffer: one write;
 *                those that do not fit into a frame go by `Uploads`
 *   onHeaders    of the answers only the header blocks are looked into, for grpc-status
 *
 * It checks nothing that does not bear on whether a call succeeded.
 *
 * The calls' start times sit in a ring by stream number. Two calls would share a place if one waited while `ringSize`
 * later ones passed it; the place is cleared when its call ends, so that would be seen and ends the run.
 */
import { FRAME_BYTES_DEFAULT, WINDOW_BYTES_DEFAULT, writeUint32 } from '../http2/frames.js';
import { authorityOf, type FrameHandler, FrameSocket, readBufferBytes } from './frame-socket.js';
import { firstRequest, laterRequest, type PreparedRequest, type RequestHead } from './frames.js';
import type { RequestTemplate } from './request-templates.js';
import { Uploads } from './uploads.js';

const ringSize = 2 ** 20;
const streamWindowBytes = 2 ** 24;

export interface LoadConnectionOptions {
  /** `host:port`, or with TLS `https://host:port`. */
  readonly endpoint: string;
  /** All of one path. */
  readonly templates: readonly RequestTemplate[];
  /** Which of several is called next. */
  readonly chooseTemplate?: (() => number) | undefined;
  /** Starts no more than so many calls, the one that opens the connection included, until `allow` allows more. */
  readonly calls?: number;
  /** Chooses the number (in most requests: of the key) that the template writes into the next call. */
  readonly nextKey: () => number;
  /** Called for every finished call; calls of a connection are counted from 0 in the order of their start. */
  readonly finished: (grpcStatus: number, latencyMs: number, call: number) => void;
  /** Called once when the connection breaks. */
  readonly failed: (error: Error) => void;
}

export class LoadConnection implements FrameHandler {
  readonly #options: LoadConnectionOptions;
  readonly #socket: FrameSocket;
  readonly #startedMs = new Float64Array(ringSize).fill(Number.NaN);
  readonly #requests: readonly PreparedRequest[];
  readonly #longestBytes: number;
  /** Undefined: every request fits into a frame. */
  readonly #uploads: Uploads | undefined;
  /** The template of the next call. */
  #which = 0;
  readonly #freeBuffers: Buffer[] = [];
  #nextStream = 3;
  #outstanding = 0;
  #target = 0;
  #callsLeft: number;
  #sendWindow = WINDOW_BYTES_DEFAULT;
  #onIdle: (() => void) | undefined;

  private constructor(options: LoadConnectionOptions) {
    this.#options = options;
    this.#requests = options.templates.map(laterRequest);
    this.#longestBytes = Math.max(...this.#requests.map(({ bytes }) => bytes.length));
    this.#callsLeft = (options.calls ?? Number.POSITIVE_INFINITY) - 1;
    this.#socket = new FrameSocket(options.endpoint, streamWindowBytes, this);
    if (options.templates.some(({ body }) => body.length > FRAME_BYTES_DEFAULT)) {
      this.#uploads = new Uploads(this.#socket, headOf(options));
    }
  }

  /** Connects, exchanges settings and makes one call, which puts the header fields into the server's table. */
  static async open(options: LoadConnectionOptions): Promise<LoadConnection> {
    const connection = new LoadConnection(options);
    await connection.#socket.ready();
    connection.#outstanding = 1;
    connection.#startedMs[0] = performance.now();
    connection.#sendFirst();
    await connection.drain();
    return connection;
  }

  /** How many calls the server allows at once. */
  get callsMax(): number {
    return this.#socket.streamsMax;
  }

  /** Keeps `outstanding` calls in flight from now on, as far as the server allows them. */
  run(outstanding: number): void {
    this.#target = Math.min(outstanding, this.callsMax);
    this.#fill(performance.now());
  }

  /** Allows so many calls beyond `calls`. */
  allow(calls: number): void {
    this.#callsLeft += calls;
    this.#fill(performance.now());
  }

  /** Starts no more calls and resolves when the last one has ended. */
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
    const { bytes, bodyAt, dataBytes } = firstRequest(headOf(this.#options), template);
    template.write(bytes, bodyAt, number);
    this.#sendWindow -= dataBytes;
    this.#socket.write(bytes);
  }

  /** Starts calls until the target is reached, and sends of all that are open what the server takes. */
  #upload(uploads: Uploads, nowMs: number): void {
    const { templates, chooseTemplate, nextKey } = this.#options;
    const target = Math.min(this.#target, this.#outstanding + this.#callsLeft);
    this.#socket.cork();
    while (this.#outstanding < target) {
      uploads.begin(this.#nextStream, templates[this.#which]!, nextKey());
      this.#startedMs[placeOf(this.#nextStream)] = nowMs;
      this.#nextStream += 2;
      this.#outstanding++;
      this.#callsLeft--;
      if (chooseTemplate !== undefined) this.#which = chooseTemplate();
    }
    uploads.send();
    this.#socket.uncork();
  }

  /** Starts calls until the target or the connection's send window is reached; all of them start at `nowMs`. */
  #fill(nowMs: number): void {
    if (this.#uploads !== undefined) return this.#upload(this.#uploads, nowMs);
    const { templates, chooseTemplate, nextKey } = this.#options;
    const target = Math.min(this.#target, this.#outstanding + this.#callsLeft);
    while (this.#outstanding < target && this.#sendWindow >= this.#requests[this.#which]!.dataBytes) {
      const buffer = this.#freeBuffers.pop() ?? Buffer.allocUnsafeSlow(readBufferBytes);
      let end = 0;
      const room = readBufferBytes - this.#longestBytes;
      while (this.#outstanding < target && end <= room) {
        const { bytes, bodyAt, secondIdAt, dataBytes } = this.#requests[this.#which]!;
        if (this.#sendWindow < dataBytes) break;
        buffer.set(bytes, end);
        writeUint32(buffer, end + 5, this.#nextStream);
        writeUint32(buffer, end + secondIdAt, this.#nextStream);
        templates[this.#which]!.write(buffer, end + bodyAt, nextKey());
        end += bytes.length;
        this.#startedMs[placeOf(this.#nextStream)] = nowMs;
        this.#nextStream += 2;
        this.#outstanding++;
        this.#callsLeft--;
        this.#sendWindow -= dataBytes;
        if (chooseTemplate !== undefined) this.#which = chooseTemplate();
      }
      this.#socket.write(buffer.subarray(0, end), () => this.#freeBuffers.push(buffer));
    }
  }

  onData(): void {}

  onHeaders(stream: number, grpcStatus: number | undefined, ends: boolean): void {
    if (!ends) return;
    const place = placeOf(stream);
    const startedMs = this.#startedMs[place]!;
    if (grpcStatus === undefined || Number.isNaN(startedMs)) {
      this.#socket.fail('a call ended without status, or twice');
      return;
    }
    this.#startedMs[place] = Number.NaN;
    this.#outstanding--;
    this.#uploads?.end(stream);
    this.#options.finished(grpcStatus, this.#socket.nowMs - startedMs, stream >>> 1);
  }

  onReset(stream: number, code: number): void {
    // After its answer a server may reset a stream whose end it had not seen yet (§8.1): that call is over anyway.
    const ended = Number.isNaN(this.#startedMs[placeOf(stream)]!);
    if (!ended) this.#socket.fail(`stream ${stream} was reset with code ${code}`);
  }

  /** A request that fits into a frame is smaller than the least window a stream can have: only the connection's counts. */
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

function headOf({ templates, endpoint }: LoadConnectionOptions): RequestHead {
  return { path: templates[0]!.path, authority: authorityOf(endpoint) };
}

/** Client streams have odd numbers. */
function placeOf(stream: number): number {
  return (stream >>> 1) & (ringSize - 1);
}
