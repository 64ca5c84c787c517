/**
 * Encodes a member's state, frame by frame, as an etcd snapshot file.
 *
 * Each frame is acknowledged before the next is processed, so no more frames queue here than the member has credit for.
 * The file is complete when the task resolves; the caller that opened it renames or discards it.
 */
import { closeSync, openSync } from 'node:fs';
import type { MessagePort } from 'node:worker_threads';
import { visitTuple } from '../member/transfer/content.js';
import { TupleStream } from '../member/transfer/tuples.js';
import { syncData } from '../runtime/file-sync.js';
import { SnapshotError } from '../snapshot/buckets.js';
import { checkSnapshot } from '../snapshot/check.js';
import { AtomicFile, DIGEST_BYTES, SnapshotFile, SnapshotFileWriter } from '../snapshot/file.js';
import { EtcdExporter } from '../snapshot/to-etcd.js';
import {
  decodeStateHead,
  type EncodedSnapshot,
  type EncodeFeed,
  type EncodeTask,
  type TaskOutcome,
} from '../transport/tasks.js';
import { describeProblem, withSubject } from './problems.js';

/** Resolves after the last frame. Disk and state errors are returned as a `failure`. */
export async function encodeSnapshot({ target, port }: EncodeTask): Promise<TaskOutcome<EncodedSnapshot>> {
  let file: AtomicFile | undefined;
  let spool: number | undefined;
  try {
    if ('path' in target) file = new AtomicFile(target.path);
    else spool = openSync(target.spoolPath, 'r+');
    const encoded = await encode(file?.descriptor ?? (spool as number), port);
    if (encoded === undefined) return { failure: { kind: 'other', message: 'given up' } };
    if (file !== undefined) verifyWritten(file.descriptor, file.partPath);
    file?.commit();
    file = undefined;
    return { value: encoded };
  } catch (error) {
    const failure = describeProblem(error);
    return { failure: 'path' in target ? withSubject(`cannot write ${target.path}`, failure) : failure };
  } finally {
    file?.abandon();
    if (spool !== undefined) closeSync(spool);
    port.close();
  }
}

/** Writes the snapshot to `descriptor`. Returns undefined if the sender aborted. */
async function encode(descriptor: number, port: MessagePort): Promise<EncodedSnapshot | undefined> {
  const file = new SnapshotFileWriter(descriptor);
  let content: Content | undefined;
  const stream = new TupleStream((key, value) => visitTuple(key, value, content as Content));
  const handle = (bytes: Uint8Array): void => {
    if (content !== undefined) stream.write(bytes);
    else content = new Content(new EtcdExporter(file.writer, decodeStateHead(bytes)));
  };
  if (!(await receiveFrames(port, handle)) || content === undefined) return undefined;
  stream.finish();
  content.finish();
  const { records, revision } = content;
  const encoded = { bytes: file.finish() + DIGEST_BYTES, records, revision };
  port.postMessage(encoded satisfies EncodedSnapshot);
  file.appendDigest();
  return encoded;
}

/** Syncs and verifies a complete file. Throws SnapshotError or the system error. */
export function verifyWritten(descriptor: number, path: string): void {
  syncData(descriptor);
  const problem = findProblem(path);
  if (problem !== undefined) throw new SnapshotError(`the file that was written is not whole: ${problem}`);
}

/** Verifies the file on disk. Returns its first problem, or undefined. */
function findProblem(path: string): string | undefined {
  const file = SnapshotFile.open(path);
  try {
    const { problems } = checkSnapshot(file);
    if (problems.length === 0) file.verifyDigest();
    return problems[0];
  } finally {
    file.close();
  }
}

/** Passes tuples to the exporter. Table entries are copied, because the exporter retains them beyond their frame. */
class Content {
  records = 0;
  revision = 0;
  readonly #converter: EtcdExporter;

  constructor(converter: EtcdExporter) {
    this.#converter = converter;
  }

  readonly entry: EtcdExporter['putEntry'] = (table, key, value) =>
    this.#converter.putEntry(table, key.slice(), value.slice());

  record(main: number, sub: number, tombstone: boolean, value: Uint8Array): void {
    this.records += 1;
    this.revision = main;
    this.#converter.record(main, sub, tombstone, value);
  }

  finish(): void {
    this.#converter.finish();
  }
}

/** Passes each incoming frame to `handle`. Resolves to true after the last one, and to false if the sender aborted. */
function receiveFrames(port: MessagePort, handle: (frame: Uint8Array) => void): Promise<boolean> {
  return new Promise((resolve, reject) => {
    port.on('message', (feed: EncodeFeed) => {
      if (feed === 'end' || feed === 'abort') return resolve(feed === 'end');
      try {
        handle(feed);
        port.postMessage(feed.length);
      } catch (error) {
        reject(error as Error);
      }
    });
    port.on('close', () => resolve(false));
    port.postMessage(0);
  });
}
