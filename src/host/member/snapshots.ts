/**
 * Snapshots of a running member. The member's thread sends its state through this thread to a task thread, which
 * encodes it.
 *
 *     member --frames, as far as there is credit--> here --as they come--> task --taken--> here --credit--> member
 *
 * The file is complete before it is read, because its first bytes are known last. A slow reader thus holds back a file
 * instead of the member's old pages. Only the digest, which needs a second pass, is computed while the rest is sent. A
 * snapshot for a client is written to a file without a name, which disappears with its descriptor even if the process
 * is killed. A snapshot that is saved appears under its name complete or not at all.
 */
import { closeSync, openSync, unlinkSync } from 'node:fs';
import { join } from 'node:path';
import { MessageChannel, type MessagePort } from 'node:worker_threads';
import { STREAM_CREDIT_BYTES } from '../../transport/stream-credit.js';
import {
  decodeStateHead,
  type EncodedSnapshot,
  type EncodeFeed,
  type EncodeTaken,
  type EncodeTarget,
  type EncodeTask,
} from '../../transport/tasks.js';
import { type EtcdErrorCode, etcdError } from '../../wire/errors.js';
import { Method } from '../../wire/methods.js';
import { checkSnapshotPath } from '../output/snapshot-path.js';
import { runTask } from '../tasks.js';
import { type CallContext, serverContext } from './call.js';
import type { MemberPort, StreamWaiter } from './port.js';

/** How much further the member may send ahead of the encoder, so that neither waits for the other. */
const furtherAheadBytes = 3 * STREAM_CREDIT_BYTES;

/** The member has ended its stream with an error. */
export class SnapshotFailure extends Error {
  readonly code: EtcdErrorCode;

  constructor(code: EtcdErrorCode, detail: string) {
    super(etcdError(code, detail).message);
    this.code = code;
  }
}

/** What was written: the size and digest of the file, its records, and its revision. */
export type SavedSnapshot = EncodedSnapshot;

interface Encoded extends EncodedSnapshot {
  /** The release whose format the file has, for example `3.6.0`. */
  readonly version: string;
}

export interface Spooled extends Encoded {
  /** The descriptor of the file, which has no name. Everything is in the file except the digest at its end. */
  readonly descriptor: number;
  /** Resolves when the file also has its digest. Rejects like spoolSnapshot. */
  readonly whole: Promise<unknown>;
  /** The reader no longer needs the file. */
  close(): void;
}

/**
 * Makes a snapshot of the present state that can be read once, with the permissions of `context`. Rejects with
 * SnapshotFailure, StartError, an error of the operating system, or the signal's reason.
 */
export async function spoolSnapshot(port: MemberPort, context: CallContext, signal: AbortSignal): Promise<Spooled> {
  const path = join(port.directory, 'snapshot.spool');
  // Synchronous, so that nothing else in this process runs in between. No other process uses the directory.
  const descriptor = openSync(path, 'w+', 0o600);
  unlinkSync(path);
  return new Promise((resolve, reject) => {
    let spooled = false;
    const written = (encoded: Encoded): void => {
      spooled = true;
      // The task may still read the file, and the descriptor must not be reused for another one meanwhile.
      const close = (): void => void whole.catch(() => {}).then(() => closeSync(descriptor));
      resolve({ ...encoded, descriptor, whole, close });
    };
    const whole = encodeState(port, context, { descriptor }, signal, written);
    // The task may end before its message that the file is written arrives.
    whole.then(written, error => {
      if (!spooled) closeSync(descriptor);
      reject(error);
    });
  });
}

/**
 * Saves a snapshot under a name. The file is read again and checked before it appears there. Rejects like
 * spoolSnapshot and checkSnapshotPath.
 */
export async function saveSnapshot(port: MemberPort, path: string, signal?: AbortSignal): Promise<SavedSnapshot> {
  await checkSnapshotPath(path, signal);
  return await encodeState(port, serverContext, { path }, signal);
}

async function encodeState(
  port: MemberPort,
  context: CallContext,
  target: EncodeTarget,
  signal: AbortSignal | undefined,
  written: (encoded: Encoded) => void = () => {},
): Promise<Encoded> {
  signal?.throwIfAborted();
  const channel = new MessageChannel();
  const feed = new StateFeed(port, context, channel.port1, encoded => written({ ...encoded, version: feed.version }));
  const onAbort = (): void => feed.giveUp(signal?.reason as Error);
  signal?.addEventListener('abort', onAbort, { once: true });
  try {
    const task: EncodeTask = { target, port: channel.port2 };
    const encoded = await runTask('encodeSnapshot', task);
    return { ...encoded, version: feed.version };
  } catch (error) {
    feed.giveUp(error as Error);
    // If the member or the caller ended the snapshot, that reason says more than the task's error.
    throw feed.failure as Error;
  } finally {
    signal?.removeEventListener('abort', onAbort);
    channel.port1.close();
  }
}

/** Passes the member's stream on to the task. It starts with the task, so that a waiting snapshot holds no view. */
class StateFeed implements StreamWaiter {
  version = '';
  /** The reason why the stream ended early. */
  failure: Error | undefined;
  readonly #port: MemberPort;
  readonly #context: CallContext;
  readonly #feed: MessagePort;
  #streamId = -1;
  #state: 'waiting' | 'head' | 'frames' | 'over' = 'waiting';

  constructor(port: MemberPort, context: CallContext, feed: MessagePort, written: (encoded: EncodedSnapshot) => void) {
    this.#port = port;
    this.#context = context;
    this.#feed = feed;
    feed.on('message', (taken: EncodeTaken | EncodedSnapshot) => {
      if (typeof taken !== 'number') written(taken);
      else if (this.#state === 'waiting') this.#open();
      else if (this.#state !== 'over' && taken > 0) port.credit(this.#streamId, taken);
    });
  }

  received(message: Uint8Array): void {
    if (this.#state === 'over') return;
    if (this.#state === 'head') {
      this.version = decodeStateHead(message).storageVersion;
      this.#state = 'frames';
    }
    // Copied, because the message may be in the ring or shared with others.
    const copy = message.slice();
    this.#post(copy, [copy.buffer]);
  }

  ended(code: EtcdErrorCode | 0, detail: string): void {
    if (this.#state === 'over') return;
    this.#state = 'over';
    if (code !== 0) this.failure = new SnapshotFailure(code, detail);
    this.#post(code === 0 ? 'end' : 'abort');
  }

  /** Has no effect if the stream is over. */
  giveUp(reason: Error): void {
    this.failure ??= reason;
    if (this.#state === 'over') return;
    this.#state = 'over';
    if (this.#streamId !== -1) this.#port.cancel(this.#streamId);
    this.#post('abort');
  }

  #open(): void {
    this.#state = 'head';
    const { principal, ofServer } = this.#context;
    this.#streamId = this.#port.openStream(Method.Snapshot, false, this, principal, ofServer);
    this.#port.credit(this.#streamId, furtherAheadBytes);
  }

  #post(feed: EncodeFeed, given: ArrayBuffer[] = []): void {
    this.#feed.postMessage(feed, given);
  }
}
