/**
 * A snapshot of the member that is asked, in the form etcd restores: the pieces of the file, one behind the other.
 *
 *     for await (const { bytes } of client.snapshot()) file.write(bytes);
 *
 * The last piece is the SHA-256 of all before. An error in the middle rejects; what came until then is no snapshot.
 */
import { EMPTY_BYTES } from '../base/bytes.js';
import { Method } from '../wire/methods.js';
import { decode } from '../wire/schema.js';
import { CALL_OPTIONS, checkOptions } from './arguments.js';
import { atCaller } from './call.js';
import type { CallOptions, Channel } from './channel.js';
import { readStream } from './server-stream.js';

export interface SnapshotPiece {
  readonly bytes: Uint8Array;
  /** Bytes of the database behind this piece; 0 also for the digest. */
  readonly remainingBytes: number;
  /** The release whose form the file has, e.g. `3.6.0`; empty from servers before 3.6. */
  readonly version: string;
}

/** Asks for a snapshot and yields it. Ending the iteration early ends the call. */
export async function* readSnapshot(channel: Channel, options?: CallOptions): AsyncGenerator<SnapshotPiece, void> {
  checkOptions(options, CALL_OPTIONS);
  try {
    for await (const message of readStream(channel, Method.Snapshot, EMPTY_BYTES, options)) {
      const { blob, remaining_bytes: remaining, version } = decode('etcdserverpb.SnapshotResponse', message);
      yield { bytes: blob, remainingBytes: Number(remaining), version };
    }
  } catch (error) {
    throw atCaller(error, options);
  }
}
