/** A member in the test's thread whose peers are remote, and builders of what they send. */
import { decodeMessage, MessageEncoder } from '../../../src/member/raft/codec.js';
import { draftMessage } from '../../../src/member/raft/outbox.js';
import { type Message, MessageType } from '../../../src/member/raft/types.js';
import { Member } from '../../../src/member/server/member.js';
import { encodeApplied } from '../../../src/member/store/applied.js';
import { lmdbDiskUnsynced } from '../../../src/member/store/lmdb-disk.js';
import { APPLIED_KEY } from '../../../src/member/store/tables.js';
import {
  encodeEnd,
  FRAME_HEADER_BYTES,
  FrameKind,
  sealFrame,
  streamChecksum,
} from '../../../src/member/transfer/frame.js';
import { ControlNotice, EnvelopeKind } from '../../../src/transport/envelope.js';
import { createBoot, type RingEnd } from '../in-thread.js';

export type Tuple = readonly [key: Uint8Array, value: Uint8Array];

export const VOTERS = { voters: [1n, 2n, 3n], learners: [], votersOutgoing: [], learnersNext: [], autoLeave: false };

const encoder = new MessageEncoder();

/** Returns a message to the member, by default from member 2. */
export function message(type: MessageType, term: number, fields: Partial<Message> = {}): Message {
  return { ...draftMessage(type, 2n, 1n, term), ...fields };
}

export function encodeMessage(source: Message): Uint8Array {
  return encoder.encode(source).slice();
}

export function appliedTuple(index: number, term: number): Tuple {
  return [APPLIED_KEY, encodeApplied({ index, term })];
}

/** Returns the chunks of a state transfer with correct checksums, whatever the tuples are. */
export function transferChunks(tuples: readonly Tuple[], appliedIndex: number, appliedTerm: number, last: Message) {
  const parts = tuples.flatMap(([key, value]) => {
    const header = Buffer.alloc(6);
    header.writeUInt16LE(key.length);
    header.writeUInt32LE(value.length, 2);
    return [header, key, value];
  });
  const data = Buffer.concat([Buffer.alloc(FRAME_HEADER_BYTES), ...parts]);
  sealFrame(data, 0, FrameKind.Data);
  const end = encodeEnd({ tuples: tuples.length, checksum: streamChecksum(data, 0), appliedIndex, appliedTerm }, 1);
  return [data, end, encodeMessage(last)].map((bytes, at) => Buffer.concat([Buffer.of(at === 2 ? 1 : 0), bytes]));
}

export class MemberWithRemotePeers {
  readonly member: Member;
  readonly host: RingEnd;
  /** The highest term in the member's messages, apart from pre-votes. */
  term = 1;
  /** The member's last calls to its peers. */
  readonly calls: { readonly to: bigint; readonly id: number }[] = [];
  readonly #peers: readonly RingEnd[];
  #nowMs = 1_000;
  #transferId = 0;

  constructor(directory: string, disk = lmdbDiskUnsynced, isRemote = true) {
    const { boot, host, peers } = createBoot(directory, false, isRemote);
    this.member = new Member(boot, disk);
    this.host = host;
    this.#peers = peers;
  }

  send(from: bigint, kind: EnvelopeKind, aux: number, id: number, payload: Uint8Array): void {
    const { sender } = this.#peers[Number(from) - 2] as RingEnd;
    sender.send(kind, aux, id, payload);
    sender.flush();
  }

  /** Sends a message on the link of member 2, and runs the member. Returns the reasons of its rejections. */
  step(source: Message): string[] {
    this.send(2n, EnvelopeKind.Raft, 0, 0, encodeMessage(source));
    return this.run();
  }

  sendTransfer(from: bigint, chunks: readonly Uint8Array[]): void {
    this.#transferId += 1;
    for (const [at, chunk] of chunks.entries())
      this.send(from, EnvelopeKind.SnapshotChunk, at, this.#transferId, chunk);
  }

  /** Makes the member the leader of the next term, if it may campaign. */
  elect(): void {
    this.member.campaign();
    this.step(message(MessageType.PreVoteResp, this.term + 1));
    this.step(message(MessageType.VoteResp, this.term));
  }

  /** Runs a few turns. Returns the reasons for which the member has rejected records. */
  run(isTick = false): string[] {
    this.#nowMs += isTick ? 100 : 1;
    for (let turn = 0; turn < 3; turn++) this.member.turn(this.#nowMs, isTick && turn === 0);
    this.#peers.forEach((peer, at) => {
      for (const { kind, id, payload } of peer.all()) {
        if (kind === EnvelopeKind.PeerCall) this.calls.push({ to: BigInt(at + 2), id });
        if (kind !== EnvelopeKind.Raft) continue;
        const { type, term } = decodeMessage(payload);
        if (type !== MessageType.PreVote && type !== MessageType.PreVoteResp) this.term = Math.max(this.term, term);
      }
    });
    const notices = this.host.received(EnvelopeKind.Control).filter(({ aux }) => aux === ControlNotice.PeerRejected);
    return notices.map(({ payload }) => Buffer.from(payload).toString());
  }

  close(): Promise<void> {
    this.member.end('stop');
    return this.member.close();
  }
}
