/**
 * The only file of the HTTP/2 layer with sockets and timers, besides paced-socket.ts.
 *
 *     net.Server -> first bytes --- HTTP/2 --> SocketPump: socket <-> Connection
 *                              |--- HTTP/1 --> the given node:http server, first bytes included
 *                              `--- neither -> closed
 *
 * A pump reads in the 'data' callback and writes once per tick, so all output of a tick leaves in one write. While the
 * socket does not take what was written, nothing is read from it; a peer that does not read its answers thus cannot
 * cause more of them. After a full chunk the pump lets other connections read first, because the event loop would
 * otherwise read up to 32 chunks, two megabytes, from one connection. After chunks of an upload, and after expensive
 * requests (given up as they arrive, or with large heads), it rests (loop-share.ts). Ordinary calls, even thousands or
 * large ones, never rest.
 *
 * Invariants: a pump is in `#pumps` from its preface until its socket's 'close'. Every accepted socket is in `#sockets`
 * until its 'close'.
 */
import type { Server as HttpServer } from 'node:http';
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net';
import { defer, type Timer } from '../runtime/clock.js';
import { keepNodeTicksRunning } from '../runtime/next-tick.js';
import { realClock } from '../runtime/real-clock.js';
import { Connection, Phase } from './connection.js';
import { type Http2Limits, tcpKeepAlive, unwantedBytesMax } from './limits.js';
import { LoopShare } from './loop-share.js';
import { SegmentPool } from './output.js';
import { PacedSocket } from './paced-socket.js';
import { spokenProtocol } from './protocol.js';
import type { RequestHead } from './request-head.js';
import type { SharedUnsent } from './send-side.js';
import type { Stream, StreamReceiver } from './stream.js';

export interface Http2ListenerOptions {
  readonly limits: Http2Limits;
  /** Called for every request, with its socket. */
  readonly accept: (stream: Stream, head: RequestHead, socket: Socket) => StreamReceiver;
  /** See SendOptions. After a connection has ended, the last value reported for it is false. */
  readonly crowded?: ((socket: Socket, isCrowded: boolean) => void) | undefined;
  /** Serves connections with HTTP/1; undefined if they are closed. */
  readonly httpServer?: HttpServer | undefined;
  /** Gets accepted connections first, encrypts them, and passes them on with `attach`. */
  readonly encrypt?: ((socket: Socket) => void) | undefined;
}

/** For a unix socket, which has no address. */
const noAddress: AddressInfo = { address: '', family: '', port: 0 };

const tickMs = 1_000;
/** The size of the event loop's reads. After a chunk of this size there is probably more. */
const chunkBytes = 64 * 1024;
/**
 * Chunks from this size on (that of a TLS record) count as an upload if they consist of frames of this size and end no
 * request.
 */
const bulkChunkBytes = 16 * 1024;
const bulkFrameBytes = 4 * 1024;
/** An upload gets a quarter of the loop. */
const restRatio = 3;
/** The most that a chunk of an upload costs. If it took longer, another thread had the processor. */
const bulkWorkMsMax = 0.25;
/** How many bytes of segments of each size are kept for reuse by all connections of the process. */
const keptSegmentBytes = 4 * 1024 * 1024;
const pool = new SegmentPool(keptSegmentBytes);
/** The bytes that wait on all connections of the process. */
const shared: SharedUnsent = { bytes: 0 };

/** Accepts connections and distinguishes HTTP/2 from HTTP/1. */
export class Http2Listener {
  readonly #options: Http2ListenerOptions;
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();
  readonly #pumps = new Set<SocketPump>();
  #dirty: SocketPump[] = [];
  #ticking: Timer | undefined = undefined;
  #closing = false;
  #isFrozen = false;
  /** Resolves the promise of `close` when its last socket is closed. */
  #lastClosed = ignore;

  constructor(options: Http2ListenerOptions) {
    this.#options = options;
    this.#server = createServer(tcpKeepAlive, options.encrypt ?? (socket => this.attach(socket, undefined)));
    this.#server.maxConnections = options.limits.connectionsMax;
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
  listen(host: string, port?: number): Promise<AddressInfo> {
    return new Promise((resolve, reject) => {
      this.#server.once('error', reject);
      const place = port === undefined ? { path: host } : { host, port };
      this.#server.listen({ ...place, backlog: 4_096 }, () => {
        this.#server.off('error', reject);
        this.#ticking = realClock.setInterval(() => this.#tick(), tickMs);
        this.#ticking.unref();
        // node:http's server never listens itself, but only this event starts its timeouts and its list of connections.
        this.#options.httpServer?.emit('listening');
        const bound = this.#server.address();
        resolve(typeof bound === 'object' && bound !== null ? bound : noAddress);
      });
    });
  }

  /**
   * Serves a connected socket, which belongs to the listener from now on. `protocol` was agreed by ALPN; if undefined,
   * the first bytes tell.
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
      if (this.#closing && this.#sockets.size === 0) this.#lastClosed();
    });
    socket.on('error', ignore); // 'close' follows, which cleans up
    if (protocol === 'h2') this.#open(socket, undefined);
    else if (protocol === 'http/1.1') this.#handOver(socket, undefined);
    else this.#sniff(socket);
  }

  /**
   * Stops accepting. Calls may continue for `graceMs`, then their connections are cut. Resolves when every socket is
   * closed.
   */
  async close(graceMs: number): Promise<void> {
    this.#closing = true;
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
    // Without a grace period the connections break as when a process is killed, which clients distinguish from a normal
    // end.
    if (graceMs === 0) for (const socket of this.#sockets) socket.destroy();
    for (const pump of this.#pumps) pump.connection.shutdown();
    const cut = realClock.setTimeout(() => {
      for (const socket of this.#sockets) socket.destroy();
    }, graceMs);
    await Promise.all([stopped, closed]);
    cut.close();
    this.#ticking?.close();
  }

  /**
   * Stops reading and writing on the HTTP/2 connections, present and future, as a stopped process would. Connections
   * for which `isExempt` returns true go on, and so does HTTP/1.
   */
  freeze(isExempt: (socket: Socket) => boolean): void {
    this.#isFrozen = true;
    for (const pump of this.#pumps) if (!isExempt(pump.socket)) pump.freeze();
  }

  thaw(): void {
    this.#isFrozen = false;
    for (const pump of this.#pumps) pump.thaw();
  }

  /** Resolves when everything that the HTTP/2 clients have sent so far has been handled, or their sockets are closed. */
  async roundTrip(): Promise<void> {
    await Promise.all([...this.#pumps].map(pump => pump.roundTrip()));
  }

  /** A pump has something to write. All pumps are served after the current callback. */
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
      const protocol = spokenProtocol(seen);
      if (protocol === undefined) return;
      timeout.close();
      socket.off('data', onData);
      socket.off('close', onClose);
      if (protocol === 'http/2') this.#open(socket, seen);
      else if (protocol === 'http/1') this.#handOver(socket, seen);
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

  #handOver(socket: Socket, first: Buffer | undefined): void {
    const { httpServer } = this.#options;
    if (httpServer === undefined) {
      socket.destroy();
      return;
    }
    socket.off('error', ignore);
    socket.pause();
    if (first !== undefined) socket.unshift(first);
    httpServer.emit('connection', new PacedSocket(socket));
  }
}

function ignore(): void {}

/** One HTTP/2 connection with its socket. */
class SocketPump {
  readonly socket: Socket;
  readonly #limits: Http2Limits;
  /** The segments that the socket holds, in the order in which it releases them. */
  readonly #writing: Uint8Array[] = [];
  readonly #written = () => {
    pool.give(this.#writing.shift()!);
  };
  readonly #share = new LoopShare(restRatio);
  #ended = false;
  #isFrozen = false;
  /** Resolve the promises of `roundTrip`. */
  readonly #roundTrips = new Set<() => void>();
  /** How many bytes came after the end. */
  #unwantedBytes = 0;
  /** Whether other connections read first. */
  #yields = false;
  readonly #yielded = () => {
    this.#yields = false;
    // If too much is unsent, 'drain' follows.
    if (this.connection.wantsInput || this.connection.phase === Phase.Finished) this.#resume();
  };
  #settling: Timer | undefined = undefined;
  readonly #settle = () => {
    this.#settling = undefined;
    this.connection.settleEarly();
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
      crowded: isCrowded => options.crowded?.(socket, isCrowded),
      accept: (stream, head) => options.accept(stream, head, socket),
      wake,
    });
  }

  /** Starts with the bytes that were read to recognise the protocol. */
  start(first: Buffer | undefined): void {
    this.socket.on('data', chunk => this.#read(chunk));
    this.socket.on('drain', () => this.#drained());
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

  /** The socket was closed. */
  close(): void {
    this.#settling?.close();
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
      this.#settling ??= realClock.setTimeout(this.#settle, this.#limits.earlyEndTimeoutMs);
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
    if (chunk.length < bulkChunkBytes || this.#yields) return connection.receive(chunk);
    const beganMs = realClock.nowMs();
    const { frames, requests, dearWorkMs } = connection;
    connection.receive(chunk);
    const dearMs = connection.dearWorkMs - dearWorkMs;
    const isUpload = connection.requests === requests && (connection.frames - frames) * bulkFrameBytes <= chunk.length;
    const isBulk = isUpload || dearMs > bulkWorkMsMax;
    if (!isBulk && chunk.length < chunkBytes) return;
    this.#yields = true;
    this.socket.pause();
    const endedMs = realClock.nowMs();
    const workMsMax = Math.max(bulkWorkMsMax, dearMs);
    const restMs = isBulk ? this.#share.rest(Math.max(beganMs, endedMs - workMsMax), endedMs) : 0;
    if (restMs > 0) realClock.setTimeout(this.#yielded, restMs);
    else realClock.setImmediate(this.#yielded);
  }

  #drained(): void {
    this.connection.setBacklog(0);
    this.#resume();
  }

  #resume(): void {
    if (this.#isFrozen || this.#yields || this.#unwantedBytes > unwantedBytesMax) return;
    if (this.socket.isPaused()) this.socket.resume();
  }

  /**
   * After the end, some more bytes are read, so that a peer that is busy sending can read the reason. Then reading
   * stops.
   */
  #drop(bytes: number): void {
    this.#unwantedBytes += bytes;
    if (this.#unwantedBytes > unwantedBytesMax) this.socket.pause();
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
