/**
 * The only file of the HTTP/2 layer with sockets and timers, besides throttled-socket.ts.
 *
 *     net.Server -> first bytes --- HTTP/2 --> SocketPump: socket <-> Connection
 *                              |--- HTTP/1 --> the given node:http server, first bytes included
 *                              `--- neither -> closed
 *
 * A pump reads in the 'data' callback and writes once per tick, so all output of a tick goes out in one write. Reading
 * pauses while the socket is backed up, so a peer that does not read its responses cannot cause more of them. After a
 * full chunk the pump yields to other connections, because the event loop would otherwise read up to 32 chunks (two
 * megabytes) from one connection. It sleeps (loop-share.ts) after upload chunks and after expensive requests (reset on
 * arrival, or with large heads). Ordinary calls are never throttled, however many or large they are.
 *
 * Invariants: a pump is in `#pumps` from its preface until its socket's 'close'. Every accepted socket is in `#sockets`
 * until its 'close'.
 */

import { once } from 'node:events';
import type { Server as HttpServer } from 'node:http';
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net';
import { plainBytes } from '../base/bytes.js';
import { defer, type Timer } from '../runtime/clock.js';
import { toListenOptions } from '../runtime/listen-options.js';
import { keepNodeTicksRunning } from '../runtime/next-tick.js';
import { realClock } from '../runtime/real-clock.js';
import { Connection, Phase } from './connection.js';
import { DISCARD_BYTES_MAX, type Http2Limits, TCP_KEEP_ALIVE } from './limits.js';
import { LoopShare } from './loop-share.js';
import { SegmentPool } from './output.js';
import { detectProtocol } from './protocol.js';
import type { RequestHead } from './request-head.js';
import type { SharedUnsent } from './send-side.js';
import type { Stream, StreamReceiver } from './stream.js';
import { ThrottledSocket } from './throttled-socket.js';

interface Http2ListenerOptions {
  readonly limits: Http2Limits;
  /** Called for every request, with its socket. */
  readonly accept: (stream: Stream, head: RequestHead, socket: Socket) => StreamReceiver;
  /** See SendOptions. The last value reported for a closed connection is always false. */
  readonly onBackpressure?: ((socket: Socket, isBackpressured: boolean) => void) | undefined;
  /** Serves HTTP/1 connections. Without it they are closed. */
  readonly httpServer?: HttpServer | undefined;
  /** Receives accepted connections first, performs the TLS handshake, and passes them to `attach`. */
  readonly encrypt?: ((socket: Socket) => void) | undefined;
  /** Called when a connection was closed because the listener has `limits.connectionsMax` already. */
  readonly onDrop?: (() => void) | undefined;
}

/** For a unix socket, which has no address. */
const NO_ADDRESS: AddressInfo = { address: '', family: '', port: 0 };

const TICK_MS = 1_000;
/** The size of the event loop's reads. After a chunk of this size there is probably more. */
const CHUNK_BYTES = 64 * 1024;
/**
 * A chunk of at least this size (one TLS record) counts as an upload if it completes no request and its frames average
 * at least `BULK_FRAME_BYTES`.
 */
const BULK_CHUNK_BYTES = 16 * 1024;
const BULK_FRAME_BYTES = 4 * 1024;
/** An upload gets a quarter of the loop. */
const SLEEP_RATIO = 3;
/** Maximum cost of an upload chunk. Anything above it means that the thread was preempted. */
const BULK_WORK_MS_MAX = 0.25;
/** Bytes pooled per segment size, shared by all connections of the process. */
const POOLED_SEGMENT_BYTES = 4 * 1024 * 1024;
const pool = new SegmentPool(POOLED_SEGMENT_BYTES);
/** The bytes queued on all connections of the process. */
const shared: SharedUnsent = { bytes: 0 };

/** Accepts connections and distinguishes HTTP/2 from HTTP/1. */
export class Http2Listener {
  readonly #options: Http2ListenerOptions;
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();
  readonly #pumps = new Set<SocketPump>();
  readonly #silent = new Set<Socket>();
  #dirty: SocketPump[] = [];
  #tickTimer: Timer | undefined = undefined;
  #closing = false;
  #isFrozen = false;
  /** Resolves the promise of `close` when its last socket is closed. */
  #lastClosed = ignore;

  constructor(options: Http2ListenerOptions) {
    this.#options = options;
    this.#server = createServer(TCP_KEEP_ALIVE, options.encrypt ?? (socket => this.attach(socket, undefined)));
    this.#server.maxConnections = options.limits.connectionsMax;
    this.#server.on('drop', options.onDrop ?? ignore);
    // Neither the server nor connections from other processes keep this process alive.
    this.#server.unref().prependListener('connection', socket => {
      keepNodeTicksRunning();
      socket.unref();
    });
  }

  /** The number of open HTTP/2 connections. */
  get connections(): number {
    return this.#pumps.size;
  }

  /** The number of open connections that `silence` has affected. */
  get silentConnections(): number {
    return this.#silent.size;
  }

  /** The number of calls whose handlers are running, on all connections. */
  get handlers(): number {
    let handlers = 0;
    for (const pump of this.#pumps) handlers += pump.connection.handlers;
    return handlers;
  }

  /**
   * Listens. Resolves with the bound address (port 0 means a free port), and rejects with the system's error. Without a
   * port, `host` is the path of a unix socket.
   */
  async listen(host: string, port?: number): Promise<AddressInfo> {
    // Not a callback of `listen`, which would stay registered after an error and also run for the next attempt.
    await once(this.#server.listen({ ...toListenOptions(host, port), backlog: 4_096 }), 'listening');
    this.#tickTimer = realClock.setInterval(() => this.#tick(), TICK_MS);
    this.#tickTimer.unref();
    // node:http's server never listens itself, but only this event starts its timeouts and its list of connections.
    this.#options.httpServer?.emit('listening');
    const bound = this.#server.address();
    return typeof bound === 'object' && bound !== null ? bound : NO_ADDRESS;
  }

  /**
   * Takes ownership of a connected socket and serves it. `protocol` is the ALPN result; if undefined, it is detected
   * from the first bytes.
   */
  attach(socket: Socket, protocol: 'h2' | 'http/1.1' | undefined): void {
    if (this.#closing) {
      socket.destroy();
      return;
    }
    socket.setNoDelay(true);
    this.#sockets.add(socket);
    socket.once('close', () => {
      this.#sockets.delete(socket);
      this.#silent.delete(socket);
      if (this.#closing && this.#sockets.size === 0) this.#lastClosed();
    });
    socket.on('error', ignore); // 'close' follows, which cleans up
    if (protocol === 'h2') this.#open(socket, undefined);
    else if (protocol === 'http/1.1') this.#serveHttp1(socket, undefined);
    else this.#sniff(socket);
  }

  /**
   * Stops accepting connections. Calls may continue for `graceMs`, then their sockets are destroyed. Resolves when
   * every socket is closed.
   */
  async close(graceMs: number): Promise<void> {
    this.#closing = true;
    this.closeSilent();
    if (graceMs > 0) this.thaw();
    const stopped = new Promise<void>(resolve => {
      this.#server.close(() => resolve());
    });
    const closed = new Promise<void>(resolve => {
      this.#lastClosed = resolve;
      if (this.#sockets.size === 0) resolve();
    });
    // Ends the server's idle connections and its timer, which would keep everything that it serves in memory.
    this.#options.httpServer?.close();
    // Without a grace period, break the connections as a killed process would. Clients distinguish that from a graceful
    // close.
    if (graceMs === 0) for (const socket of this.#sockets) socket.destroy();
    for (const pump of this.#pumps) pump.connection.shutdown();
    const graceTimer = realClock.setTimeout(() => {
      for (const socket of this.#sockets) socket.destroy();
    }, graceMs);
    await Promise.all([stopped, closed]);
    graceTimer.close();
    this.#tickTimer?.close();
  }

  /**
   * Stops reading and writing on all current and future HTTP/2 connections, as a stopped process would. HTTP/1 and the
   * connections for which `isExempt` returns true are not affected.
   */
  freeze(isExempt: (socket: Socket) => boolean): void {
    this.#isFrozen = true;
    for (const pump of this.#pumps) if (!isExempt(pump.socket)) pump.freeze();
  }

  thaw(): void {
    this.#isFrozen = false;
    for (const pump of this.#pumps) pump.thaw();
  }

  /** Stops reading and writing on the open connections of every protocol, for good. New connections work. */
  silence(): void {
    for (const socket of this.#sockets) {
      if (this.#silent.has(socket)) continue;
      this.#silent.add(socket);
      // With a 'readable' listener, `resume` has no effect. Corks nest, so no other `uncork` undoes this one.
      socket.on('readable', ignore).cork();
    }
  }

  closeSilent(): void {
    for (const socket of this.#silent) socket.destroy();
    this.#silent.clear();
  }

  /**
   * Resolves when everything that the HTTP/2 clients have sent so far has been handled, or their sockets are closed. It
   * does not wait for the connections for which `isExempt` returns true.
   */
  async roundTrip(isExempt: (socket: Socket) => boolean = () => false): Promise<void> {
    const pumps = [...this.#pumps].filter(({ socket }) => !isExempt(socket) && !this.#silent.has(socket));
    await Promise.all(pumps.map(pump => pump.roundTrip()));
  }

  /** Schedules a flush of `pump`. All scheduled pumps are flushed after the current callback. */
  wake(pump: SocketPump): void {
    this.#dirty.push(pump);
    if (this.#dirty.length === 1) defer(() => this.#flush());
  }

  #flush(): void {
    const dirty = this.#dirty;
    this.#dirty = [];
    for (const pump of dirty) pump.flush();
  }

  #tick(): void {
    const nowMs = realClock.nowMs();
    for (const pump of this.#pumps) pump.tick(nowMs);
  }

  /** Waits until the client's protocol is known. */
  #sniff(socket: Socket): void {
    let seen: Buffer = Buffer.alloc(0);
    const timeout = realClock.setTimeout(() => socket.destroy(), this.#options.limits.prefaceTimeoutMs);
    timeout.unref();
    const onClose = () => timeout.close();
    const onData = (chunk: Buffer) => {
      seen = seen.length === 0 ? chunk : Buffer.concat([seen, chunk]);
      const protocol = detectProtocol(seen);
      if (protocol === undefined) return;
      timeout.close();
      socket.off('data', onData);
      socket.off('close', onClose);
      if (protocol === 'http/2') this.#open(socket, seen);
      else if (protocol === 'http/1') this.#serveHttp1(socket, seen);
      else socket.destroy();
    };
    socket.on('data', onData);
    socket.once('close', onClose);
  }

  #open(socket: Socket, first: Buffer | undefined): void {
    const pump: SocketPump = new SocketPump(socket, this.#options, () => this.wake(pump));
    this.#pumps.add(pump);
    socket.once('close', () => {
      this.#pumps.delete(pump);
      pump.close();
    });
    if (this.#isFrozen) pump.freeze();
    pump.start(first);
  }

  #serveHttp1(socket: Socket, first: Buffer | undefined): void {
    const { httpServer } = this.#options;
    if (httpServer === undefined) {
      socket.destroy();
      return;
    }
    socket.off('error', ignore);
    socket.pause();
    if (first !== undefined) socket.unshift(first);
    httpServer.emit('connection', new ThrottledSocket(socket));
  }
}

function ignore(): void {}

/** One HTTP/2 connection with its socket. */
class SocketPump {
  readonly socket: Socket;
  readonly #limits: Http2Limits;
  /** The segments passed to the socket, in the order in which their writes complete. */
  readonly #writing: Uint8Array[] = [];
  readonly #written = () => {
    pool.give(this.#writing.shift()!);
  };
  readonly #share = new LoopShare(SLEEP_RATIO);
  #ended = false;
  #isFrozen = false;
  /** Resolvers of pending `roundTrip` promises. */
  readonly #roundTrips = new Set<() => void>();
  /** Bytes received after the connection finished. */
  #discardedBytes = 0;
  /** Whether reading is paused to let other connections go first. */
  #yielding = false;
  readonly #onYieldEnd = () => {
    this.#yielding = false;
    // If too much is unsent, 'drain' follows.
    if (this.connection.wantsInput || this.connection.phase === Phase.Finished) this.#resume();
  };
  #earlyEndTimer: Timer | undefined = undefined;
  readonly #onEarlyEndTimeout = () => {
    this.#earlyEndTimer = undefined;
    this.connection.resetEarlyEnded();
  };
  readonly connection: Connection;

  constructor(socket: Socket, options: Http2ListenerOptions, wake: () => void) {
    this.socket = socket;
    this.#limits = options.limits;
    this.connection = new Connection({
      limits: options.limits,
      clock: () => realClock.nowMs(),
      pool,
      shared,
      onBackpressure: isBackpressured => options.onBackpressure?.(socket, isBackpressured),
      accept: (stream, head) => options.accept(stream, head, socket),
      wake,
    });
  }

  /** Starts reading. `first` holds the bytes that were read to detect the protocol. */
  start(first: Buffer | undefined): void {
    this.socket.on('data', chunk => this.#read(chunk));
    // 'drain' follows a synchronous write in the same tick, so a large response would otherwise block the event loop.
    this.socket.on('drain', () => realClock.setImmediate(() => this.#drained()));
    this.socket.on('end', () => this.connection.abort());
    if (first === undefined) return;
    if (this.#isFrozen) this.socket.unshift(first);
    else this.#read(first);
  }

  tick(nowMs: number): void {
    if (!this.#isFrozen) this.connection.tick(nowMs);
  }

  freeze(): void {
    this.#isFrozen = true;
    this.socket.pause();
  }

  thaw(): void {
    if (!this.#isFrozen) return;
    this.#isFrozen = false;
    this.#resume();
    this.flush();
  }

  /** Resolves when the client has acknowledged a ping, or the socket is closed. */
  roundTrip(): Promise<void> {
    return new Promise(resolve => {
      const done = (): void => {
        this.#roundTrips.delete(done);
        resolve();
      };
      this.#roundTrips.add(done);
      if (this.#isFrozen || !this.connection.ping(done)) done();
    });
  }

  /** Cleans up after the socket has closed. */
  close(): void {
    this.#earlyEndTimer?.close();
    this.connection.abort();
    for (const done of this.#roundTrips) done();
  }

  /** Writes all output of the tick at once. */
  flush() {
    if (this.#isFrozen) return;
    const segments = this.connection.takeOutput();
    const several = segments.length > 1;
    if (several) this.socket.cork();
    for (const { bytes, length } of segments) {
      this.#writing.push(bytes);
      this.socket.write(Buffer.from(bytes.buffer, bytes.byteOffset, length), this.#written);
    }
    if (several) this.socket.uncork();
    if (this.connection.phase === Phase.Finished) return this.#end();
    if (this.connection.hasEndedEarly())
      this.#earlyEndTimer ??= realClock.setTimeout(this.#onEarlyEndTimeout, this.#limits.earlyEndTimeoutMs);
    const backlogBytes = this.socket.writableLength;
    if (backlogBytes > 0) {
      this.connection.setBacklog(backlogBytes);
      if (!this.connection.wantsInput) this.socket.pause();
    }
  }

  #read(chunk: Buffer): void {
    keepNodeTicksRunning();
    const { connection } = this;
    if (connection.phase === Phase.Finished) return this.#drop(chunk.length);
    // A frame that spans chunks arrives in a plain array. A second type would make V8 discard its optimized code.
    const bytes = plainBytes(chunk);
    if (chunk.length < BULK_CHUNK_BYTES || this.#yielding) return connection.receive(bytes);
    const startedMs = realClock.nowMs();
    const { frames, requests, overheadWorkMs } = connection;
    connection.receive(bytes);
    const overheadMs = connection.overheadWorkMs - overheadWorkMs;
    const isUpload =
      connection.requests === requests && (connection.frames - frames) * BULK_FRAME_BYTES <= chunk.length;
    const isBulk = isUpload || overheadMs > BULK_WORK_MS_MAX;
    if (!isBulk && chunk.length < CHUNK_BYTES) return;
    this.#yielding = true;
    this.socket.pause();
    const endedMs = realClock.nowMs();
    const workMsMax = Math.max(BULK_WORK_MS_MAX, overheadMs);
    const sleepMs = isBulk ? this.#share.recordWork(Math.max(startedMs, endedMs - workMsMax), endedMs) : 0;
    if (sleepMs > 0) realClock.setTimeout(this.#onYieldEnd, sleepMs);
    else realClock.setImmediate(this.#onYieldEnd);
  }

  #drained(): void {
    // The socket has backed up again since the event, and another one follows.
    if (this.socket.writableNeedDrain) return;
    this.connection.setBacklog(0);
    this.#resume();
  }

  #resume(): void {
    if (this.#isFrozen || this.#yielding || this.#discardedBytes > DISCARD_BYTES_MAX) return;
    if (this.socket.isPaused()) this.socket.resume();
  }

  /**
   * Discards input after the connection has finished, so that a peer that is still sending can read the GOAWAY. Stops
   * reading at `DISCARD_BYTES_MAX`.
   */
  #drop(bytes: number): void {
    this.#discardedBytes += bytes;
    if (this.#discardedBytes > DISCARD_BYTES_MAX) this.socket.pause();
  }

  /** Ends the connection after the last write. */
  #end(): void {
    if (this.#ended) return;
    this.#ended = true;
    if (this.socket.destroyed) return; // no peer is left to read the reason
    this.socket.resume();
    this.socket.end();
    const timeout = realClock.setTimeout(() => this.socket.destroy(), this.#limits.lingerTimeoutMs);
    this.socket.once('close', () => timeout.close());
  }
}
