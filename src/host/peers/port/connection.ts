/**
 * Frames in both directions on one socket, with back pressure and heartbeats.
 *
 * Silence is counted in ticks and not by the clock. A process that was stalled or suspended gets one tick when it
 * continues, so it reads what has arrived meanwhile instead of closing a healthy connection.
 */
import type { Socket } from 'node:net';
import { EMPTY_BYTES } from '../../../base/bytes.js';
import { FrameDecoder, FrameEncoder, HEARTBEAT_KIND } from './frames.js';
import type { PeerLinkHandler } from './types.js';

/** Number of ticks for which a peer may be silent or take to respond (etcd: ConnReadTimeout). */
export const TIMEOUT_TICKS = 5;
const UNSENT_BYTES_MAX = 2 * 1024 * 1024;

type ConnectionHandler = Pick<PeerLinkHandler, 'onFrame' | 'onBatchEnd' | 'onDrain'>;

export class FramedConnection {
  readonly #socket: Socket;
  readonly #onFailure: (reason: string) => void;
  readonly #encoder = new FrameEncoder();
  #silentTicks = 0;
  #hasSent = false;

  /** `onFailure` must destroy the socket. */
  constructor(
    socket: Socket,
    maxPayloadBytes: number,
    handler: ConnectionHandler,
    onFailure: (reason: string) => void,
  ) {
    this.#socket = socket;
    this.#onFailure = onFailure;
    const decoder = new FrameDecoder(maxPayloadBytes, (kind, aux, id, payload) => {
      if (socket.writable) handler.onFrame(kind, aux, id, payload);
    });
    socket.on('data', (chunk: Buffer) => {
      this.#silentTicks = 0;
      const error = decoder.push(chunk);
      if (socket.writable) handler.onBatchEnd();
      if (socket.writable && error !== undefined) onFailure(error);
    });
    socket.on('drain', () => handler.onDrain());
    socket.resume();
  }

  /** Returns a connection on which the peer may send only heartbeats. */
  static forHeartbeats(socket: Socket, onDrain: () => void, onFailure: (reason: string) => void): FramedConnection {
    const handler: ConnectionHandler = {
      onFrame: () => onFailure('the peer has sent a message on the connection for heartbeats'),
      onBatchEnd: () => undefined,
      onDrain,
    };
    return new FramedConnection(socket, 0, handler, onFailure);
  }

  /** Counts only what was flushed, so that 'drain' is sure to follow. */
  get isBackedUp(): boolean {
    return this.#socket.writableLength > UNSENT_BYTES_MAX;
  }

  uses(socket: Socket): boolean {
    return socket === this.#socket;
  }

  send(kind: number, aux: number, id: number, payload: Uint8Array): void {
    if (this.#socket.writableLength === 0) this.#encoder.recycle();
    this.#encoder.add(kind, aux, id, payload);
  }

  flush(): void {
    if (this.#encoder.pendingBytes === 0) return;
    this.#hasSent = true;
    this.#socket.write(this.#encoder.take());
  }

  pause(): void {
    this.#socket.pause();
  }

  resume(): void {
    this.#socket.resume();
  }

  tick(): void {
    if (!this.#hasSent && this.#socket.writableLength === 0) this.send(HEARTBEAT_KIND, 0, 0, EMPTY_BYTES);
    this.flush();
    this.#hasSent = false;
    // A paused socket is silent through no fault of the peer.
    if (!this.#socket.isPaused()) this.#silentTicks += 1;
    if (this.#silentTicks > TIMEOUT_TICKS) this.#onFailure('the peer has stopped sending heartbeats');
  }
}
