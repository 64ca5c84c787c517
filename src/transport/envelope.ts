/**
 * The kinds of records on a ring, and their flags.
 *
 *   host -> member    Open, Message, HalfClose, Cancel, Credit  id = the call, chosen by the host
 *   member -> host    Reply, Part, Message, FanOut, End, Ready  id = the call it answers
 *   member -> member  Raft, SnapshotChunk, SnapshotAck          id = the transfer for the snapshot kinds, else 0
 *   member -> member  PeerCall, PeerReply                       id = the call, chosen by the asker
 *   member -> member  Alive                                     a keep-alive
 *
 * These numbers are only used within one process, so they may change between releases.
 * Invariant: a kind is in [1, 255]; 0 marks the skipped end of a ring (see layout.ts) and is never sent.
 */
export const EnvelopeKind = {
  /**
   * A call begins: aux = method number and source (openAux); payload = the first request; with FLAG_END the request
   * stream ends here.
   */
  Open: 1,
  /** Another message of a call: from the host for the request stream, from the member for the response stream. */
  Message: 2,
  /** The client has sent its last message. */
  HalfClose: 3,
  /** The client has disconnected, reset the stream or run out of time. The member stops the work and sends no End. */
  Cancel: 4,
  /** The complete answer of a unary call with status OK. The payload is the response message. */
  Reply: 5,
  /** A call ends: aux = the error's number in the one error table (0 = OK), payload = UTF-8 detail or empty. */
  End: 6,
  /** A Raft message in the ring's own encoding; lossy, as Raft allows. aux = 1 for an append to a spare follower. */
  Raft: 7,
  /** A piece of a state snapshot from the leader to a lagging member; lossless, paced by SnapshotAck. */
  SnapshotChunk: 8,
  /** Acknowledges the pieces of a snapshot that have arrived, or ends the transfer. */
  SnapshotAck: 9,
  /** The member is connected to its rings and serves. Everything the host has sent before went to its predecessor. */
  Ready: 10,
  /** A small notice between host and member that keeps its place among the requests. aux tells which one. */
  Control: 11,
  /** One message body for many streams, each with its own beginning (fan-out.ts). */
  FanOut: 12,
  /** host -> member: the stream `id` has taken this many bytes (payload: u32) of its messages; more may be sent. */
  Credit: 13,
  /**
   * member -> member: a request to another member. aux is the method number, id is chosen by the sender. It may get
   * lost.
   */
  PeerCall: 14,
  /** The answer to a PeerCall. aux is an error's number or 0. It may get lost. */
  PeerReply: 15,
  /** member -> member: a keep-alive, by which members without other messages know that they are connected. */
  Alive: 16,
  /**
   * A part of a unary call's answer. More parts follow, and Reply has the last one. With aux 1 it is the first, and
   * earlier parts are void.
   */
  Part: 17,
} as const;

export type EnvelopeKind = (typeof EnvelopeKind)[keyof typeof EnvelopeKind];

/** On Open and Message: nothing more follows in this direction. A unary request is one Open with FLAG_END. */
export const FLAG_END = 0x01;

/** On Open: fail the call at once if there is no leader (metadata `hasleader`). */
export const FLAG_REQUIRE_LEADER = 0x02;

/** On Open: the server's own request, not a client's. Learners answer it, too. */
export const FLAG_OF_SERVER = 0x04;

/** On Open: the payload begins with the client's identity (principal.ts), followed by the request. */
export const FLAG_PRINCIPAL = 0x08;

/** The aux of a Control notice. */
export const ControlNotice = {
  /** member -> host: a log record, payload = JSON (level, msg, fields). */
  Log: 1,
  /** host -> member: the thread of the member at position `id` has ended. */
  PeerGone: 2,
  /** member -> host: the present member table: f64 applied index, then a MemberListResponse. */
  Members: 3,
  /** member -> host: what gRPC health reports for this member: `id` is 1 if it serves, otherwise 0. */
  Serving: 4,
  /** host -> member: the client of source `id` does not take its answers, so its reads have to wait. */
  Pause: 5,
  /** host -> member: the client takes its answers again, or has disconnected. */
  Resume: 6,
  /** member -> host: `id` is how often the state was restored to a checkpoint. Later responses are of that state. */
  Restores: 7,
} as const;

/**
 * A source tells to which connection a call belongs. [0, SOURCES_HASHED) are hashes, which several connections may
 * share; 0 also means none. [SOURCES_HASHED, SOURCES_MAX) are single connections.
 */
export const SOURCES_HASHED = 256;
export const SOURCES_MAX = 1024;

/**
 * How many calls a member can have open. A call's id consists of a slot below this number, which is reused when the
 * call is over, and the slot's generation.
 */
export const CALLS_MAX = 1 << 20;

const methodBits = 6;

/** The aux of an Open. */
export function openAux(method: number, source: number): number {
  return method | (source << methodBits);
}

export function methodOf(aux: number): number {
  return aux & ((1 << methodBits) - 1);
}

export function sourceOf(aux: number): number {
  return aux >> methodBits;
}

/** Flags are six bits wide: [0, 0x3f]. */
export const FLAGS_MAX = 0x3f;
