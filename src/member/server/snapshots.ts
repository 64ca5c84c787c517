/** Sends, receives and installs Raft snapshots. transfer/ moves their bytes. */
import { assert } from '../../base/assert.js';
import { Scalar } from '../../transport/metric-cells.js';
import { createImporter, exportState, type OpenState, openReceivedState, replaceState } from '../open.js';
import { decodeMessage } from '../raft/codec.js';
import type { HardState, MemberId, Message, SnapshotMetadata } from '../raft/types.js';
import type { ImportedState } from '../transfer/importer.js';
import { SnapshotRecipients } from '../transfer/recipients.js';
import { SnapshotReceiver, SnapshotSender } from '../transfer/snapshots.js';
import { brokenStream } from '../transfer/tuples.js';
import { admitMessage } from '../untrusted/messages.js';
import type { CommittedEntries } from './committed.js';
import type { Services } from './services.js';

/** A verified and open state, and the MsgSnap that belongs to it. */
interface ReceivedSnapshot {
  readonly message: Message;
  readonly generation: number;
  readonly state: OpenState;
}

export class Snapshots {
  readonly sender: SnapshotSender;
  readonly receiver: SnapshotReceiver;
  readonly #recipients: SnapshotRecipients;
  readonly #services: Services;
  readonly #committed: CommittedEntries;
  /** The snapshot that was completed in this turn, until Raft installs or ignores it. */
  #received: ReceivedSnapshot | undefined;

  constructor(services: Services, committed: CommittedEntries) {
    const { open, peers, host } = services;
    this.#services = services;
    this.#committed = committed;
    this.#recipients = new SnapshotRecipients(open.boot.settings.snapshotCatchUpEntries);
    this.sender = new SnapshotSender(peers, open.cells, open.boot.seed, (to, ok, { added, lost }) => {
      open.raft.reportSnapshot(to, ok);
      if (ok) this.#recipients.add(to);
      host.log(ok ? 'info' : 'warn', 'snapshot transfer ended', {
        to: to.toString(16),
        ok,
        chunks: added,
        'resent-chunks': lost,
      });
    });
    this.receiver = new SnapshotReceiver(() => createImporter(open), open.cells);
  }

  /** Returns whether a follower needs the log after a snapshot that it is receiving or has just received. */
  isLogNeeded(nowMs: number): boolean {
    return this.#recipients.areCatchingUp(this.#services.open.raft, nowMs) || this.sender.active;
  }

  /** Starts to send the current state for a MsgSnap. */
  send(message: Message): void {
    const { open, host, scheduler } = this.#services;
    scheduler.scheduleBackground();
    if (this.sender.isSendingTo(message.to)) return;
    if (!open.state.store.tryCommit()) {
      open.raft.reportSnapshot(message.to, false);
      return;
    }
    const { exporter, metadata } = exportState(open);
    host.log('info', 'sending database snapshot', {
      'remote-peer-id': message.to.toString(16),
      'snapshot-index': metadata.index,
    });
    this.sender.start({ ...message, snapshot: metadata }, exporter, scheduler.nowMs);
  }

  /** Stores a chunk, and passes the MsgSnap to Raft after the last one. Returns why the chunk is invalid, if it is. */
  receive(
    from: MemberId,
    transferId: number,
    sequence: number,
    payload: Uint8Array,
    isRemote: boolean,
  ): string | undefined {
    // A snapshot that was completed in this turn still has to be installed.
    if (this.#received !== undefined) return undefined;
    const admit = (imported: ImportedState, bytes: Uint8Array) => this.#admit(from, imported, bytes, isRemote);
    const { acknowledge, received, problem } = this.receiver.take(from, transferId, sequence, payload, admit);
    if (acknowledge) this.#services.peers.sendAck(from, transferId, sequence);
    if (problem !== undefined && !isRemote) {
      // The host logs the rejections of remote peers.
      this.#services.host.log('warn', 'discarded a snapshot', { from: from.toString(16), error: problem });
    }
    if (received === undefined) return problem;
    this.#received = received;
    this.#services.open.raft.step(received.message);
    return undefined;
  }

  #admit(from: MemberId, imported: ImportedState, bytes: Uint8Array, isRemote: boolean): ReceivedSnapshot {
    const { open } = this.#services;
    const message = isRemote ? admitMessage(open.raft, from, bytes, true) : decodeMessage(bytes);
    if (typeof message === 'string') throw brokenStream(message);
    const state = openReceivedState(open, imported);
    const { index, term } = message.snapshot as SnapshotMetadata;
    if (isRemote && (state.store.appliedIndex !== index || state.store.appliedTerm !== term)) {
      throw brokenStream('its applied index differs from the one in the message');
    }
    // Once Raft has the message, the installation cannot be postponed.
    open.log.reserveSwitch(index);
    return { message, generation: imported.generation, state };
  }

  /** Replaces the log and the state by a received snapshot. `hardState` is that of the same Ready. */
  install(metadata: SnapshotMetadata, hardState: HardState | undefined): void {
    const { open, streams, host } = this.#services;
    const received = this.#received;
    const { index } = metadata;
    assert(received?.message.snapshot?.index === index, 'a snapshot is installed after its state has arrived', {
      index,
    });
    open.cells.set(Scalar.snapshotApplyInProgress, 1);
    open.log.installSnapshot(metadata, received.generation, hardState);
    this.#committed.replaceState(() => {
      streams.abortSnapshots();
      replaceState(open, received.state);
    });
    this.#received = undefined;
    open.cells.set(Scalar.snapshotApplyInProgress, 0);
    host.log('info', 'applied snapshot', { 'snapshot-index': index });
  }

  /** Deletes a received snapshot that Raft has not installed, and sends the next chunks. */
  advance(nowMs: number): void {
    this.#received?.state.store.discard();
    this.#received = undefined;
    this.sender.pump(nowMs);
  }

  /** Aborts all transfers, when the member ends. */
  abandon(): void {
    this.sender.abandon();
    this.receiver.abandon();
    // After a failed installation the log may already reference this state. If not, the next start removes it.
    void this.#received?.state.store.close();
  }
}
