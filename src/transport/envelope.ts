/**
 * The kinds of records on a ring, and their flags.
 *
 *   host -> member    Open, Message, HalfClose, Cancel, Credit  id = the call, chosen by the host
 *   member -> host    Reply, Part, Message, FanOut, End, Ready  id = the call that it responds to
 *   member -> member  Raft, SnapshotChunk, SnapshotAck          id = the transfer for the snapshot kinds, else 0
 *   member -> member  PeerCall, PeerReply                       id = the call, chosen by the requester
 *   member -> member  Alive                                     a keep-alive
 *
 * These numbers may change between releases, because members in different processes must have the same version.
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
  /** The client has disconnected, reset the stream or timed out. The member stops the work and sends no End. */
  Cancel: 4,
  /** The complete response of a unary call with status OK. The payload is the response message. */
  Reply: 5,
  /** A call ends: aux = the EtcdErrorCode (0 = OK), payload = UTF-8 detail or empty. */
  End: 6,
  /** A Raft message in the ring's encoding; lossy, as Raft allows. aux = 1 for an append to a non-quorum follower. */
  Raft: 7,
  /** A chunk of a snapshot from the leader to a lagging member; lossless, flow-controlled by SnapshotAck. */
  SnapshotChunk: 8,
  /** Acknowledges the snapshot chunks received so far, or ends the transfer. */
  SnapshotAck: 9,
  /** The member is attached to its rings and serving. Everything that the host sent earlier went to its predecessor. */
  Ready: 10,
  /** A small notice between host and member, delivered in order with the requests. aux is a ControlNotice. */
  Control: 11,
  /** One message body for many streams, each with its own prefix (fan-out.ts). */
  FanOut: 12,
  /** host -> member: the client of stream `id` has consumed this many bytes (payload: u32), so more may be sent. */
  Credit: 13,
  /** member -> member: a request; lossy. aux is the method number, and the sender chooses the id. */
  PeerCall: 14,
  /** The response to a PeerCall; lossy. aux is an EtcdErrorCode or 0. */
  PeerReply: 15,
  /** member -> member: a keep-alive, so that otherwise idle members know that they are connected. */
  Alive: 16,
  /**
   * A part of a unary response. More parts follow, and Reply carries the last one. aux = 1 marks the first part and
   * discards any earlier ones.
   */
  Part: 17,
} as const;

export type EnvelopeKind = (typeof EnvelopeKind)[keyof typeof EnvelopeKind];

/** On Open and Message: nothing more follows in this direction. A unary request is one Open with FLAG_END. */
export const FLAG_END = 0x01;

/** On Open: fail the call at once if there is no leader (metadata `hasleader`). */
export const FLAG_REQUIRE_LEADER = 0x02;

/** On Open: an internal request from the server, not from a client. Learners serve it too. */
export const FLAG_INTERNAL = 0x04;

/** On Open: the payload begins with the client's identity (principal.ts), followed by the request. */
export const FLAG_PRINCIPAL = 0x08;

/** On Raft: the message need not wake a member that is on standby. Only a bridge reads it. */
export const FLAG_CAN_WAIT = 0x10;

/** The aux of a Control notice. */
export const ControlNotice = {
  /** member -> host: a log record, payload = JSON (level, msg, fields). */
  Log: 1,
  /** host -> member: the thread of the member at position `id` has ended. */
  PeerGone: 2,
  /** member -> host: the member table: f64 applied index, `id` removed ids as u64, a MemberListResponse. */
  Members: 3,
  /** member -> host: what gRPC health reports for this member: `id` is 1 if it serves, otherwise 0. */
  Serving: 4,
  /** host -> member: the client of source `id` is not reading its responses, so its reads must be paused. */
  Pause: 5,
  /** host -> member: the client is reading its responses again, or has disconnected. */
  Resume: 6,
  /** member -> host: `id` is the number of checkpoint restores so far. Later responses reflect the restored state. */
  Restores: 7,
  /** member -> host: the remote peer at position `id` has sent an invalid message. payload = the reason in UTF-8. */
  PeerRejected: 8,
  /** member -> host: a request was slow (slow-apply.ts). */
  SlowApply: 9,
  /** member -> host: a kvorumpb.RenewalQuery; lossy. host -> member: its response, a kvorumpb.WaitingRenewals. */
  Renewals: 10,
} as const;

/**
 * A source identifies the connection of a call. [0, SOURCES_HASHED) are hashes, which several connections may share; 0
 * also means none. [SOURCES_HASHED, SOURCES_MAX) are single connections.
 */
export const SOURCES_HASHED = 256;
export const SOURCES_MAX = 1024;

/**
 * Maximum number of open calls per member. A call id consists of a slot below this number, which is reused after the
 * call, and the slot's generation.
 */
export const CALLS_MAX = 1 << 20;

const METHOD_BITS = 6;

/** Packs the aux of an Open record. */
export function openAux(method: number, source: number): number {
  return method | (source << METHOD_BITS);
}

export function methodOf(aux: number): number {
  return aux & ((1 << METHOD_BITS) - 1);
}

export function sourceOf(aux: number): number {
  return aux >> METHOD_BITS;
}

/** Flags are six bits wide: [0, 0x3f]. */
export const FLAGS_MAX = 0x3f;

/** The `aux` value of an Alive record. `connected` comes from a bridge, not from its peer. */
export const Alive = { ping: 0, pong: 1, connected: 2 } as const;
