/** Reads the response of `kvorum get --snapshot FILE`. */

import { Database } from '../../snapshot/bbolt/database.js';
import { BboltError } from '../../snapshot/bbolt/format.js';
import { SnapshotError } from '../../snapshot/buckets.js';
import { SnapshotFile } from '../../snapshot/file.js';
import { readRange } from '../../snapshot/read-range.js';
import { decodeRangeRequest } from '../../wire/kv.js';
import { decode, type Message } from '../../wire/schema.js';
import { ControlError, ExitCode } from './errors.js';

/** A file belongs to no member, so the header has only the revision. Throws ControlError. */
export function readSnapshotRange(path: string, request: Uint8Array): Message<'etcdserverpb.RangeResponse'> {
  let file: SnapshotFile | undefined;
  try {
    file = SnapshotFile.open(path);
    // Rejects any other kind of file at once, however large it is.
    Database.open(file);
    file.verifyDigest();
    const { kvs, more, count, revision } = readRange(file, decodeRangeRequest(request));
    return {
      ...decode('etcdserverpb.RangeResponse', new Uint8Array(0)),
      header: { cluster_id: 0n, member_id: 0n, revision: BigInt(revision), raft_term: 0n },
      kvs: kvs.map(record => decode('mvccpb.KeyValue', record)),
      more,
      count: BigInt(count),
    };
  } catch (error) {
    if (!(error instanceof SnapshotError || error instanceof BboltError)) throw error;
    // The errors of `open` already name the file.
    throw new ControlError(ExitCode.Error, file === undefined ? error.message : `${path}: ${error.message}`);
  } finally {
    file?.close();
  }
}
