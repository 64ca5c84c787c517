/**
 * Snapshots of a running member. The member's thread sends its state through this thread to a task thread, which
 * encodes it.
 *
 *     member --frames, limited by credit--> host --frames--> task --bytes consumed--> host --credit--> member
 *
 * The file is complete before it is read, because its first bytes are known last. A slow reader thus retains a file
 * instead of the member's old pages. Only the digest, which needs a second pass, is computed while the rest is sent. A
 * snapshot for a client is written to an unlinked file, which disappears with its descriptors even if the process is
 * killed. A saved snapshot appears under its name atomically.
 */
import { closeSync, openSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { MessageChannel, type MessagePort } from 'node:worker_threads';
import { cloneBytes } from '../../base/bytes.js';
import { STREAM_CREDIT_BYTES } from '../../transport/stream-credit.js';
import {
  decodeStateHead,
  type EncodeAck,
  type EncodedSnapshot,
  type EncodeFeed,
  type EncodeTarget,
  type EncodeTask,
} from '../../transport/tasks.js';
import { type EtcdErrorCode, etcdError } from '../../wire/errors.js';
import { Method } from '../../wire/methods.js';
import { checkSnapshotPath } from '../output/snapshot-path.js';
import { runTask } from '../tasks.js';
import { type CallContext, SERVER_CONTEXT } from './call.js';
import type { MemberPort, StreamWaiter } from './port.js';

/** Additional credit that lets the member send ahead of the encoder, so that neither waits for the other. */
const EXTRA_CREDIT_BYTES = 3 * STREAM_CREDIT_BYTES;

/** Numbers the spool files. If a killed process leaves one, it is empty, and a later process reuses it. */
let spoolCount = 0;

/** The member has ended its stream with an error. */
export class SnapshotFailure extends Error {
  readonly code: EtcdErrorCode;

  constructor(code: EtcdErrorCode, detail: string) {
    super(etcdError(code, detail).message);
    this.code = code;
  }
}

/** The result of {@link Cluster.snapshot}: the size of the file, its number of records, and its revision. */
export type SavedSnapshot = EncodedSnapshot;

interface VersionedSnapshot extends EncodedSnapshot {
  /** The release whose format the file has, for example `3.6.0`. */
  readonly version: string;
}

interface EncodeProgress {
  /** The task has opened the file, and has not written to it yet. */
  opened(): void;
  /** The file is complete except for its digest. */
  written(encoded: VersionedSnapshot): void;
}

export interface SpooledSnapshot extends VersionedSnapshot {
  /** The descriptor of the unlinked file, which is complete except for the digest at its end. */
  readonly descriptor: number;
  /** Resolves when the file also has its digest. Rejects like spoolSnapshot. */
  readonly digestWritten: Promise<unknown>;
  /** Closes the file when the reader no longer needs it. */
  close(): void;
}

/**
 * Creates a snapshot of the current state that can be read once, with the permissions of `context`. Rejects with
 * SnapshotFailure, StartError, a system error, or the signal's reason.
 */
export async function spoolSnapshot(
  port: MemberPort,
  context: CallContext,
  signal: AbortSignal,
): Promise<SpooledSnapshot> {
  port.checkDirectory();
  const spoolPath = join(port.directory, `snapshot-${++spoolCount}.spool`);
  const descriptor = openSync(spoolPath, 'w+', 0o600);
  const unlink = (): void => {
    try {
      port.checkDirectory();
      rmSync(spoolPath, { force: true });
    } catch {
      // The file can be read all the same.
    }
  };
  return new Promise((resolve, reject) => {
    let spooled = false;
    const written = (encoded: VersionedSnapshot): void => {
      spooled = true;
      resolve({ ...encoded, descriptor, digestWritten, close: () => closeSync(descriptor) });
    };
    const digestWritten = encodeState(port, context, { spoolPath }, signal, { opened: unlink, written });
    // The task may end before its message that the file is written arrives.
    digestWritten.then(written, error => {
      unlink();
      if (!spooled) closeSync(descriptor);
      reject(error);
    });
  });
}

/**
 * Saves a snapshot to `path`. The file is read back and verified before it appears there. Rejects like spoolSnapshot
 * and checkSnapshotPath.
 */
export async function saveSnapshot(port: MemberPort, path: string, signal?: AbortSignal): Promise<SavedSnapshot> {
  await checkSnapshotPath(path, signal);
  return await encodeState(port, SERVER_CONTEXT, { path }, signal);
}

async function encodeState(
  port: MemberPort,
  context: CallContext,
  target: EncodeTarget,
  signal: AbortSignal | undefined,
  progress?: EncodeProgress,
): Promise<VersionedSnapshot> {
  signal?.throwIfAborted();
  const channel = new MessageChannel();
  const feed = new StateFeed(port, context, channel.port1, progress);
  const onAbort = (): void => feed.abort(signal?.reason as Error);
  signal?.addEventListener('abort', onAbort, { once: true });
  try {
    const task: EncodeTask = { target, port: channel.port2 };
    const encoded = await runTask('encodeSnapshot', task);
    return { ...encoded, version: feed.version };
  } catch (error) {
    feed.abort(error as Error);
    // If the member or the caller aborted the snapshot, that reason is more specific than the task's error.
    throw feed.failure as Error;
  } finally {
    signal?.removeEventListener('abort', onAbort);
    channel.port1.close();
  }
}

/** Forwards the member's stream to the task. It opens when the task starts, so a queued snapshot holds no read view. */
class StateFeed implements StreamWaiter {
  version = '';
  /** The reason why the stream ended early. */
  failure: Error | undefined;
  readonly #port: MemberPort;
  readonly #context: CallContext;
  readonly #feed: MessagePort;
  #streamId = -1;
  #state: 'waiting' | 'head' | 'frames' | 'ended' = 'waiting';

  constructor(port: MemberPort, context: CallContext, feed: MessagePort, progress: EncodeProgress | undefined) {
    this.#port = port;
    this.#context = context;
    this.#feed = feed;
    feed.on('message', (consumed: EncodeAck | EncodedSnapshot) => {
      if (typeof consumed !== 'number') {
        progress?.written({ ...consumed, version: this.version });
      } else if (this.#state === 'waiting') {
        progress?.opened();
        this.#open();
      } else if (this.#state !== 'ended' && consumed > 0) {
        port.credit(this.#streamId, consumed);
      }
    });
  }

  received(message: Uint8Array): void {
    if (this.#state === 'ended') return;
    if (this.#state === 'head') {
      this.version = decodeStateHead(message).storageVersion;
      this.#state = 'frames';
    }
    // Copied, because the message may be in the ring or shared with others.
    const copy = cloneBytes(message);
    this.#post(copy, [copy.buffer]);
  }

  ended(code: EtcdErrorCode | 0, detail: string): void {
    if (this.#state === 'ended') return;
    this.#state = 'ended';
    if (code !== 0) this.failure = new SnapshotFailure(code, detail);
    this.#post(code === 0 ? 'end' : 'abort');
  }

  /** Aborts the stream. Has no effect if it has ended. */
  abort(reason: Error): void {
    this.failure ??= reason;
    if (this.#state === 'ended') return;
    this.#state = 'ended';
    if (this.#streamId !== -1) this.#port.cancel(this.#streamId);
    this.#post('abort');
  }

  #open(): void {
    this.#state = 'head';
    const { principal, isInternal, requireLeader = false } = this.#context;
    this.#streamId = this.#port.openStream(Method.Snapshot, requireLeader, this, principal, isInternal);
    this.#port.credit(this.#streamId, EXTRA_CREDIT_BYTES);
  }

  #post(feed: EncodeFeed, transfer: ArrayBuffer[] = []): void {
    this.#feed.postMessage(feed, transfer);
  }
}
