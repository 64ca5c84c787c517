/**
 * State transfer between members. A leader streams its store to a member that needs entries which the leader's log no
 * longer has. The member's turn (member.ts) drives both sides. Snapshots for clients use the same exporter
 * (calls/snapshot.ts).
 *
 *     leader                                     follower
 *     export store at its applied index
 *     chunk 0, 1, 2 … (at most WINDOW_CHUNKS unacknowledged)   -->  import into a fresh store and key index
 *                                               <--  acknowledge each
 *     last chunk: the MsgSnap itself            -->  verify, hand MsgSnap to Raft, which installs the store
 *
 * A chunk is a kind byte followed by its payload. The leader sends lost chunks again (send-window.ts), and the follower
 * keeps the chunks after a gap until it is filled. A transfer without progress for STALL_MS is abandoned; Raft is
 * notified and starts another. The follower removes its partial store somewhat later, because there may be no other
 * transfer to replace it.
 *
 * Invariants: chunks are imported strictly in order. A store becomes visible only after all chunks of one transfer.
 */
import { assert } from '../../base/assert.js';
import { cloneBytes } from '../../base/bytes.js';
import { Histogram, type MetricCells, PeerHistogram, PeerScalar } from '../../transport/metric-cells.js';
import type { PeerLinks } from '../peer-links.js';
import { MessageEncoder } from '../raft/codec.js';
import type { MemberId, Message } from '../raft/types.js';
import { isCorruption, isOutOfSpace } from '../store/storage-error.js';
import type { StateExporter } from './exporter.js';
import type { ImportedState, StateImporter } from './importer.js';
import { SEQUENCE_MASK, SendWindow, WINDOW_CHUNKS } from './send-window.js';

/** Chunks sent per turn. Each costs about a millisecond, and the leader has to send heartbeats in time. */
const CHUNKS_PER_TURN = 4;
const STALL_MS = 5_000;

export const ChunkKind = { state: 0, message: 1 } as const;

interface OutgoingTransfer {
  readonly message: Message;
  readonly transferId: number;
  readonly exporter: StateExporter;
  readonly window: SendWindow;
  /** Whether the last chunk was added to the window. */
  isExported: boolean;
  progressMs: number;
  readonly startedMs: number;
}

/** Called at the end of each transfer. `ok` means that all chunks were acknowledged. */
type TransferListener = (to: MemberId, ok: boolean, chunks: Pick<SendWindow, 'added' | 'lost'>) => void;

/** The leader's side. There is at most one transfer to a member at a time. */
export class SnapshotSender {
  readonly #links: PeerLinks;
  readonly #cells: MetricCells;
  readonly #finished: TransferListener;
  readonly #outgoing = new Map<MemberId, OutgoingTransfer>();
  #nextTransferId: number;

  constructor(links: PeerLinks, cells: MetricCells, firstTransferId: number, finished: TransferListener) {
    this.#links = links;
    this.#cells = cells;
    this.#nextTransferId = firstTransferId >>> 0;
    this.#finished = finished;
  }

  get active(): boolean {
    return this.#outgoing.size > 0;
  }

  isSendingTo(member: MemberId): boolean {
    return this.#outgoing.has(member);
  }

  /** Starts the transfer that `message`, a MsgSnap, announces. */
  start(message: Message, exporter: StateExporter, nowMs: number): void {
    assert(!this.#outgoing.has(message.to), 'one snapshot transfer to a member at a time');
    const transferId = this.#nextTransferId;
    this.#nextTransferId = (transferId + 1) >>> 0;
    this.#count(message.to, PeerScalar.snapshotSendsInflight, 1);
    this.#outgoing.set(message.to, {
      message,
      transferId,
      exporter,
      window: new SendWindow(),
      isExported: false,
      progressMs: nowMs,
      startedMs: nowMs,
    });
  }

  acknowledge(from: MemberId, transferId: number, sequence: number, nowMs: number): void {
    const transfer = this.#outgoing.get(from);
    if (transfer === undefined || transfer.transferId !== transferId) return;
    if (!transfer.window.acknowledge(sequence, nowMs)) return;
    transfer.progressMs = nowMs;
    if (transfer.isExported && transfer.window.isEmpty) this.#end(transfer, true, nowMs);
  }

  /** Sends as many chunks as the windows allow, and abandons transfers without progress. */
  pump(nowMs: number): void {
    for (const transfer of this.#outgoing.values()) {
      if (nowMs - transfer.progressMs > STALL_MS) this.#end(transfer, false, nowMs);
      else this.#fill(transfer, nowMs);
    }
  }

  /** Aborts all transfers. Called when this member loses leadership. */
  abandon(): void {
    for (const transfer of this.#outgoing.values()) {
      transfer.exporter.close();
      this.#count(transfer.message.to, PeerScalar.snapshotSendsInflight, -1);
      this.#count(transfer.message.to, PeerScalar.snapshotSendFailures, 1);
    }
    this.#outgoing.clear();
  }

  #fill(transfer: OutgoingTransfer, nowMs: number): void {
    const { message, transferId, window } = transfer;
    for (let count = 0; count < CHUNKS_PER_TURN; count++) {
      const due = window.findDue(nowMs);
      if (due === undefined && (transfer.isExported || window.isFull)) return;
      const chunk = due ?? window.add(this.#nextChunk(transfer), nowMs);
      if (!this.#links.sendChunk(message.to, transferId, chunk.sequence & SEQUENCE_MASK, chunk.bytes)) return;
      window.markSent(chunk, nowMs);
    }
  }

  #nextChunk(transfer: OutgoingTransfer): Uint8Array {
    const frame = transfer.exporter.next();
    transfer.isExported = frame === undefined;
    return frame === undefined
      ? withKind(ChunkKind.message, new MessageEncoder().encode(transfer.message))
      : withKind(ChunkKind.state, frame);
  }

  #end({ exporter, message, startedMs, window }: OutgoingTransfer, ok: boolean, nowMs: number): void {
    exporter.close();
    this.#outgoing.delete(message.to);
    this.#count(message.to, PeerScalar.snapshotSendsInflight, -1);
    this.#count(message.to, ok ? PeerScalar.snapshotsSent : PeerScalar.snapshotSendFailures, 1);
    const at = this.#links.cellsOf(message.to);
    if (ok && at !== undefined) this.#cells.observe(PeerHistogram.snapshotSend, (nowMs - startedMs) / 1_000, at);
    this.#finished(message.to, ok, window);
  }

  #count(to: MemberId, cell: number, amount: number): void {
    const at = this.#links.cellsOf(to);
    if (at !== undefined) this.#cells.add(at + cell, amount);
  }
}

/** Opens a complete state, given its encoded MsgSnap. Throws StorageError `corrupt` if either is invalid. */
type AdmitSnapshot<Snapshot> = (imported: ImportedState, messageBytes: Uint8Array) => Snapshot;

/** The follower's side. A new transfer replaces one that is in progress. */
export class SnapshotReceiver {
  readonly #createImporter: () => StateImporter;
  readonly #cells: MetricCells;
  /** The metric cells of the sending member; undefined if it has none. */
  #cellsAt: number | undefined;
  #startedMs = 0;
  #importer: StateImporter | undefined;
  #from: MemberId = 0n;
  #transferId = 0;
  #nextSequence = 0;
  /** The chunks that have arrived before an earlier one, by sequence number. */
  readonly #early = new Map<number, Uint8Array>();
  /** Whether the latest transfer has succeeded. */
  #isComplete = false;
  #progressMs = 0;

  constructor(createImporter: () => StateImporter, cells: MetricCells) {
    this.#cells = cells;
    this.#createImporter = createImporter;
  }

  /**
   * Handles a chunk. `acknowledge` is whether to acknowledge it; `received` is the result of `admit` after the last
   * chunk; `problem` is why the transfer is invalid. The payload is a view and only valid during the call.
   */
  take<Snapshot>(
    from: MemberId,
    transferId: number,
    sequence: number,
    payload: Uint8Array,
    admit: AdmitSnapshot<Snapshot>,
  ): { acknowledge: boolean; received?: Snapshot; problem?: string } {
    const isNew = from !== this.#from || transferId !== this.#transferId;
    if (isNew && (sequence >= WINDOW_CHUNKS || !this.#begin(from, transferId))) return { acknowledge: false };
    // A duplicate is acknowledged again, because the first acknowledgement may be lost.
    const importer = this.#importer;
    if (importer === undefined) return { acknowledge: this.#isComplete };
    const ahead = (sequence - this.#nextSequence) & SEQUENCE_MASK;
    if (ahead >= WINDOW_CHUNKS) return { acknowledge: ahead > SEQUENCE_MASK - WINDOW_CHUNKS };
    this.#progressMs = performance.now();
    if (ahead > 0) {
      this.#early.set(this.#nextSequence + ahead, cloneBytes(payload));
      return { acknowledge: true };
    }
    try {
      const last = this.#importFrom(payload, importer);
      if (last === undefined) return { acknowledge: true };
      const finishMs = performance.now();
      const received = admit(importer.finish(), last.subarray(1));
      this.#recordSuccess(finishMs);
      this.#isComplete = true;
      this.#importer = undefined;
      return { acknowledge: true, received };
    } catch (error) {
      // A corrupted chunk or a full disk aborts this transfer, not the member. The sender times out and retries.
      if (!isCorruption(error) && !isOutOfSpace(error)) throw error;
      this.abandon();
      return isCorruption(error) ? { acknowledge: false, problem: error.message } : { acknowledge: false };
    }
  }

  /** Called each tick: abandons a transfer that its sender has stopped. */
  tick(nowMs: number): void {
    if (nowMs - this.#progressMs > 2 * STALL_MS) this.abandon();
  }

  /** Aborts the current transfer, if any, and removes its data. */
  abandon(): void {
    this.#early.clear();
    if (this.#importer === undefined) return;
    this.#importer.abandon();
    this.#importer = undefined;
    this.#count(PeerScalar.snapshotReceivesInflight, -1);
    this.#count(PeerScalar.snapshotReceiveFailures, 1);
  }

  /** Replaces the current transfer with a new one. Returns false if the disk is full. */
  #begin(from: MemberId, transferId: number): boolean {
    this.abandon();
    try {
      this.#importer = this.#createImporter();
    } catch (error) {
      if (!isOutOfSpace(error)) throw error;
      return false;
    }
    this.#startedMs = performance.now();
    this.#cellsAt = this.#cells.allocatePeer(from);
    this.#count(PeerScalar.snapshotReceivesInflight, 1);
    this.#from = from;
    this.#transferId = transferId;
    this.#nextSequence = 0;
    this.#isComplete = false;
    return true;
  }

  /** Imports the next chunk and the early ones that follow it. Returns the transfer's last chunk, if it is reached. */
  #importFrom(next: Uint8Array, importer: StateImporter): Uint8Array | undefined {
    let chunk: Uint8Array | undefined = next;
    while (chunk?.[0] === ChunkKind.state) {
      importer.write(chunk.subarray(1));
      this.#nextSequence += 1;
      chunk = this.#early.get(this.#nextSequence);
      this.#early.delete(this.#nextSequence);
    }
    return chunk;
  }

  #recordSuccess(finishMs: number): void {
    const nowMs = performance.now();
    const seconds = (nowMs - this.#startedMs) / 1_000;
    this.#count(PeerScalar.snapshotReceivesInflight, -1);
    this.#count(PeerScalar.snapshotsReceived, 1);
    this.#cells.observe(Histogram.dbSnapshotFsync, (nowMs - finishMs) / 1_000);
    this.#cells.observe(Histogram.dbSnapshotSave, seconds);
    if (this.#cellsAt !== undefined) this.#cells.observe(PeerHistogram.snapshotReceive, seconds, this.#cellsAt);
  }

  #count(cell: number, amount: number): void {
    if (this.#cellsAt !== undefined) this.#cells.add(this.#cellsAt + cell, amount);
  }
}

function withKind(kind: number, bytes: Uint8Array): Uint8Array {
  const chunk = new Uint8Array(bytes.length + 1);
  chunk[0] = kind;
  chunk.set(bytes, 1);
  return chunk;
}
