/**
 * Maintenance.Snapshot: sends a snapshot file in chunks, as etcd does.
 *
 *     request -> the file is made -> { remaining_bytes, blob: 32768 bytes, version }* -> { its SHA-256 } -> end
 *
 * remaining_bytes does not include the digest. The file is read as fast as the client reads.
 */
import { read } from 'node:fs';
import { promisify } from 'node:util';
import { ProtoError, ProtoWriter } from '../../base/proto.js';
import { EtcdErrorCode, GrpcCode } from '../../wire/errors.js';
import { etcdserverpb } from '../../wire/schema/etcdserverpb.js';
import { decode } from '../../wire/schema.js';
import { type CallListener, failCall, type StreamResponder } from '../grpc/call.js';
import type { CallContext } from '../member/call.js';
import type { MemberPort } from '../member/port.js';
import { SnapshotFailure, type SpooledSnapshot, spoolSnapshot } from '../member/snapshots.js';
import { DIGEST_BYTES } from '../output/snapshot-digest.js';

const SNAPSHOT_CHUNK_BYTES = 32_768;
const FIELDS = etcdserverpb['etcdserverpb.SnapshotResponse'];
/** Size of one file read: a multiple of the chunk size. */
const READ_BYTES = 16 * SNAPSHOT_CHUNK_BYTES;

const readFile = promisify(read);

/** Serves a Snapshot call from the member at `port`, which checks the permissions of `context`. */
export function openSnapshot(call: StreamResponder, port: MemberPort, context: CallContext): CallListener {
  return new SnapshotCall(call, port, context);
}

class SnapshotCall implements CallListener {
  readonly #call: StreamResponder;
  readonly #port: MemberPort;
  readonly #context: CallContext;
  readonly #aborter = new AbortController();
  readonly #writer = new ProtoWriter();
  #started = false;
  #drained: (() => void) | undefined;

  constructor(call: StreamResponder, port: MemberPort, context: CallContext) {
    this.#call = call;
    this.#port = port;
    this.#context = context;
  }

  message(request: Uint8Array): void {
    if (this.#started) return;
    this.#started = true;
    void this.#respond(request);
  }

  halfClose(): void {
    if (!this.#started) this.#call.end(GrpcCode.Internal, 'kvorum: a snapshot call without a request message');
  }

  cancel(): void {
    this.#aborter.abort(new Error('the client is gone'));
    this.#drained?.();
    // Otherwise the call ends when its work has stopped.
    if (!this.#started) this.#call.end(GrpcCode.Canceled, '');
  }

  drain(): void {
    this.#drained?.();
  }

  async #respond(request: Uint8Array): Promise<void> {
    try {
      // The request has no fields, and is decoded only as a check.
      decode('etcdserverpb.SnapshotRequest', request);
      const spooled = await spoolSnapshot(this.#port, this.#context, this.#aborter.signal);
      try {
        await this.#send(spooled);
      } finally {
        spooled.close();
      }
      this.#call.end(GrpcCode.Ok, '');
    } catch (error) {
      if (this.#aborter.signal.aborted) this.#call.end(GrpcCode.Canceled, '');
      else if (error instanceof SnapshotFailure) failCall(this.#call, error.code);
      else if (error instanceof ProtoError) failCall(this.#call, EtcdErrorCode.Undecodable, error.message);
      else this.#call.end(GrpcCode.Unknown, `kvorum: the snapshot failed: ${(error as Error).message}`);
    }
  }

  async #send({ descriptor, bytes, version, digestWritten }: SpooledSnapshot): Promise<void> {
    const databaseBytes = bytes - DIGEST_BYTES;
    const buffer = new Uint8Array(READ_BYTES);
    for (let position = 0; position < databaseBytes; ) {
      const length = Math.min(READ_BYTES, databaseBytes - position);
      await readFully(descriptor, buffer, length, position);
      for (let at = 0; at < length; at += SNAPSHOT_CHUNK_BYTES) {
        const end = Math.min(at + SNAPSHOT_CHUNK_BYTES, length);
        await this.#sendBlob(buffer.subarray(at, end), databaseBytes - position - end, version);
      }
      position += length;
    }
    await digestWritten;
    await readFully(descriptor, buffer, DIGEST_BYTES, databaseBytes);
    await this.#sendBlob(buffer.subarray(0, DIGEST_BYTES), 0, version);
  }

  async #sendBlob(blob: Uint8Array, remainingBytes: number, version: string): Promise<void> {
    // The schema's encoder allocates each message, and collecting them would take longer than sending them.
    const writer = this.#writer.reset();
    writer.int64Field(FIELDS.remaining_bytes[0], remainingBytes);
    writer.bytesField(FIELDS.blob[0], blob);
    writer.stringField(FIELDS.version[0], version);
    this.#aborter.signal.throwIfAborted();
    if (!this.#call.sendMessage(writer.view())) await this.#drain();
  }

  #drain(): Promise<void> {
    return new Promise(resolve => {
      this.#drained = () => {
        this.#drained = undefined;
        resolve();
      };
      if (this.#aborter.signal.aborted) this.#drained();
    });
  }
}

async function readFully(descriptor: number, target: Uint8Array, length: number, position: number): Promise<void> {
  for (let done = 0; done < length; ) {
    const { bytesRead } = await readFile(descriptor, target, done, length - done, position + done);
    if (bytesRead === 0) throw new Error('the file became shorter while it was read');
    done += bytesRead;
  }
}
