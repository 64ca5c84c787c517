/**
 * Serves snapshot requests. The member streams its state in frames to the host, where a task thread turns them into a
 * snapshot file.
 *
 *     open: commit, open a view, send the header  ->  one frame at a time while there is credit  ->  end
 *
 * A view is a point-in-time image of the store, which can still be written. It stays open only while the encoder reads
 * it, regardless of how slow the client is. A frame takes about a millisecond, so a turn sends only a few.
 *
 * Invariant: every view is released when the snapshot is complete, when its stream ends, or before its store is closed.
 */
import { Histogram } from '../../transport/metric-cells.js';
import { MESSAGE_OVERHEAD_BYTES, STREAM_CREDIT_BYTES } from '../../transport/stream-credit.js';
import { encodeStateHead, STORAGE_VERSION } from '../../transport/tasks.js';
import { EtcdErrorCode } from '../../wire/errors.js';
import type { HostLink } from '../host-link.js';
import { exportState, type OpenMember } from '../open.js';
import type { CallHandler, OpenCall } from '../pending/open-calls.js';
import { NO_MEMBER } from '../raft/types.js';
import { FRAME_BYTES_MAX, type StateExporter } from '../transfer/exporter.js';

const FRAMES_PER_TURN = 2;

/** A Snapshot stream with its view of the store. */
class OutgoingSnapshot implements CallHandler {
  readonly call: OpenCall;
  readonly exporter: StateExporter;
  /** Reused for every frame, since the link copies it. */
  readonly buffer = new Uint8Array(FRAME_BYTES_MAX);
  readonly startedMs = performance.now();
  creditBytes = STREAM_CREDIT_BYTES;
  readonly #owner: SnapshotStreams;

  constructor(owner: SnapshotStreams, call: OpenCall, exporter: StateExporter) {
    this.#owner = owner;
    this.call = call;
    this.exporter = exporter;
  }

  credit(bytes: number): void {
    this.creditBytes += bytes;
  }

  ended(): void {
    this.exporter.close();
    this.#owner.remove(this);
  }
}

export class SnapshotStreams {
  readonly #host: Pick<HostLink, 'log'>;
  readonly #open: OpenMember;
  /** The next stream to be served comes first. */
  readonly #outgoing = new Set<OutgoingSnapshot>();

  constructor(host: Pick<HostLink, 'log'>, open: OpenMember) {
    this.#host = host;
    this.#open = open;
  }

  open(call: OpenCall): void {
    if (!this.#open.state.store.tryCommit()) {
      call.end(EtcdErrorCode.NoSpace);
      return;
    }
    const { exporter, metadata } = exportState(this.#open);
    const outgoing = new OutgoingSnapshot(this, call, exporter);
    call.handler = outgoing;
    this.#outgoing.add(outgoing);
    const { voters, learners } = metadata.confState;
    const { appliedIndex, appliedTerm } = exporter;
    this.#host.log('info', 'sending database snapshot to client', { 'snapshot-index': appliedIndex });
    if (this.#open.raft.leader === NO_MEMBER) {
      this.#host.log('warn', 'the snapshot may lack the latest writes, because this member has no leader');
    }
    call.message(encodeStateHead({ appliedIndex, appliedTerm, voters, learners, storageVersion: STORAGE_VERSION }));
  }

  /** Sends a few frames. Returns whether more can be sent immediately. */
  pump(): boolean {
    for (let frame = 0; frame < FRAMES_PER_TURN; frame += 1) {
      const next = this.#next();
      if (next === undefined) return false;
      this.#send(next);
    }
    return this.#next() !== undefined;
  }

  /** Fails all streams in progress, because the store is about to be closed or replaced. */
  abortAll(): void {
    for (const { call } of this.#outgoing) call.end(EtcdErrorCode.Stopped);
  }

  /** Removes a closed stream. Used only by OutgoingSnapshot. */
  remove(outgoing: OutgoingSnapshot): void {
    this.#outgoing.delete(outgoing);
  }

  #next(): OutgoingSnapshot | undefined {
    for (const outgoing of this.#outgoing) if (outgoing.creditBytes > 0) return outgoing;
    return undefined;
  }

  #send(outgoing: OutgoingSnapshot): void {
    const frame = outgoing.exporter.next(outgoing.buffer);
    if (frame === undefined) {
      this.#open.cells.observe(Histogram.backendSnapshot, (performance.now() - outgoing.startedMs) / 1_000);
      outgoing.call.finish();
      return;
    }
    // The stream goes to the end of the queue, so that several snapshots advance together.
    this.#outgoing.delete(outgoing);
    this.#outgoing.add(outgoing);
    outgoing.creditBytes -= frame.length + MESSAGE_OVERHEAD_BYTES;
    outgoing.call.message(frame);
  }
}
