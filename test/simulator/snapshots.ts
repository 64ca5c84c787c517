/** Clients that take snapshots. They read the member's stream like the task that writes etcd's snapshot file. */
import type { Prng } from '../../src/base/prng.js';
import { visitTuple } from '../../src/member/transfer/content.js';
import { TupleStream } from '../../src/member/transfer/tuples.js';
import type { SimulatedCluster } from '../../src/simulator/cluster.js';
import type { SimulatedMember } from '../../src/simulator/member.js';
import { MESSAGE_OVERHEAD_BYTES } from '../../src/transport/stream-credit.js';
import { Method } from '../../src/wire/methods.js';
import type { ModelChange } from '../support/kv-model.js';
import { decodeMessage, type Message } from '../support/messages.js';
import type { Caller } from './caller.js';
import { kvOf, revisionOf, type Snapshot } from './history.js';
import { commonRevision } from './timeline.js';

export class Snapshots {
  readonly taken: Snapshot[] = [];
  readonly #cluster: SimulatedCluster;
  readonly #caller: Caller;
  readonly #prng: Prng;

  constructor(cluster: SimulatedCluster, caller: Caller, prng: Prng) {
    this.#cluster = cluster;
    this.#caller = caller;
    this.#prng = prng;
  }

  /**
   * Takes a snapshot after a linearizable read, like `cluster.snapshot()`. It must include the revision of that read.
   */
  take(member: SimulatedMember): void {
    const { incarnation } = member;
    const onResponse = (response: Message, epoch: number): void => {
      if (member.incarnation !== incarnation || member.disk.isCorrupted) return;
      this.#receive(member, revisionOf(response), epoch);
    };
    this.#caller.call(member, 'Range', { key: Buffer.from('snapshot') }, { onResponse });
  }

  #receive({ port, identity }: SimulatedMember, readRevision: bigint, readEpoch: number): void {
    const messages: Uint8Array[] = [];
    let epoch = readEpoch;
    const received = (message: Uint8Array): void => {
      if (messages.length === 0) epoch = port.restores;
      messages.push(Buffer.from(message));
      port.credit(stream, message.length + MESSAGE_OVERHEAD_BYTES);
    };
    const ended = (code: number): void => {
      if (code !== 0) return;
      const { compaction: compactedMax, timeline } = this.#caller;
      const restoredRevision = commonRevision(timeline.restoredRevisions, readEpoch, epoch) ?? readRevision;
      const revisionMin = restoredRevision < readRevision ? restoredRevision : readRevision;
      // The first message is the head of the stream.
      this.taken.push({
        member: identity.name,
        epoch,
        revisionMin,
        compactedMax,
        records: decodeRecords(messages.slice(1)),
      });
    };
    const stream: number = port.openStream(Method.Snapshot, false, { received, ended }, undefined, true);
    const cancels = stream !== -1 && this.#prng.nextBelow(4) === 0;
    if (cancels) this.#cluster.time.after(this.#prng.nextFloat(), () => port.cancel(stream));
  }
}

/** Decodes the records. Throws StorageError if the frames are not a complete state. */
function decodeRecords(frames: readonly Uint8Array[]): ModelChange[] {
  const records: ModelChange[] = [];
  const record = (main: number, sub: number, isTombstone: boolean, value: Uint8Array): void => {
    const kv = kvOf(decodeMessage('KeyValue', value));
    records.push({ main: BigInt(main), sub: BigInt(sub), key: kv.key, kv: isTombstone ? undefined : kv });
  };
  const tuples = new TupleStream((key, value) => visitTuple(key, value, { entry: () => {}, record }));
  for (const frame of frames) tuples.write(frame);
  tuples.finish();
  return records;
}
