/**
 * The limits of the HTTP/2 layer with their defaults.
 *
 * A peer within the limits is always served. A peer that exceeds one loses a stream or its connection, without
 * affecting others. The defaults allow everything that real clients do (thousands of deadlines expiring at once, a
 * window update per frame, a bandwidth probe per response), because closing a connection drops all its watches and
 * lease keep-alives.
 * They stop the known attacks: rapid reset (CVE-2023-44487), its variant with resets by the server (CVE-2025-8671),
 * CONTINUATION floods (CVE-2024-27316), the floods of CVE-2019-9511 to -9518, and SETTINGS with thousands of entries
 * (CVE-2020-11080).
 */

export interface Http2Limits {
  /** Largest frame payload that we accept: our SETTINGS_MAX_FRAME_SIZE (16,384 to 16,777,215). */
  readonly frameBytesMax: number;
  /** Bytes a peer may send ahead on one stream: our SETTINGS_INITIAL_WINDOW_SIZE. See receive-windows.ts. */
  readonly streamWindowBytes: number;
  /**
   * Maximum number of streams per connection with a larger window, and their total bytes (one stream may exceed it).
   */
  readonly wideStreamsMax: number;
  readonly wideBytesMax: number;
  /** Bytes a peer may send ahead on a connection (at least 65,535, RFC 9113 §6.9.2). */
  readonly connectionWindowBytes: number;
  /** Size of the table that the peer's header encoder may use: our SETTINGS_HEADER_TABLE_SIZE. */
  readonly headerTableBytes: number;
  /** Maximum total size of a request's fields, counted as for SETTINGS_MAX_HEADER_LIST_SIZE. */
  readonly headerListBytesMax: number;
  /** Maximum number of fields in a header block. More may be an attack and is a connection error. */
  readonly headerFieldsMax: number;
  /** Maximum encoded size and frame count of one header block. Exceeding either is a connection error. */
  readonly headerBlockBytesMax: number;
  readonly headerBlockFramesMax: number;
  /**
   * Maximum concurrent calls per connection. A call counts until its handler finishes, even if its stream was reset.
   */
  readonly concurrentStreamsMax: number;
  /** High-water mark for a stream's unsent bytes. Above it, the sender is asked to wait for `onWritable`. */
  readonly streamDrainBytes: number;
  /** Maximum unsent bytes per stream. Sending another message above it resets the stream as a slow reader. */
  readonly streamUnsentBytesMax: number;
  /** Like `streamUnsentBytesMax`, for all streams of a connection. */
  readonly connectionUnsentBytesMax: number;
  /** Like `streamUnsentBytesMax`, for all connections. A connection within `unsentShareBytes` is exempt. */
  readonly sharedUnsentBytesMax: number;
  readonly unsentShareBytes: number;
  /**
   * High- and low-water marks for the unsent bytes of complete responses on one connection. The connection reports
   * backpressure above the first and clears it at the second, so that producers can pause. Streaming responses do not
   * count: they have per-stream backpressure.
   */
  readonly highWaterMarkBytes: number;
  readonly lowWaterMarkBytes: number;
  /** A connection with more unsent bytes than this is closed if it makes no progress for `stalledTimeoutMs`. */
  readonly stalledBytesMax: number;
  readonly stalledTimeoutMs: number;
  /** Maximum bytes buffered for the socket. Above it, no DATA frames are produced and reading pauses. */
  readonly outputBytesMax: number;
  /**
   * Burst and rate limit for requests that the peer resets in the same read that opened them. Each costs a third of a
   * completed request, and a client with short deadlines on a busy machine produces thousands. Later resets are not
   * counted, because those streams cost no more than others.
   */
  readonly resetsBurst: number;
  readonly resetsPerSecond: number;
  /** Burst and rate limit for streams that we reset because of a stream error. */
  readonly streamErrorsBurst: number;
  readonly streamErrorsPerSecond: number;
  /** Burst and rate limit for SETTINGS frames. */
  readonly settingsBurst: number;
  readonly settingsPerSecond: number;
  /** Maximum entries in one SETTINGS frame. Each entry may affect every stream. */
  readonly settingsPerFrameMax: number;
  /** Burst and rate limit for PING frames. A client that estimates bandwidth sends one per batch of responses. */
  readonly pingsBurst: number;
  readonly pingsPerSecond: number;
  /** Burst and rate limit for WINDOW_UPDATE frames beyond the earned allowance (rate-limits.ts). */
  readonly windowUpdatesBurst: number;
  readonly windowUpdatesPerSecond: number;
  /**
   * Burst and rate limit for frames without effect, beyond a few per request: empty DATA without END_STREAM, PRIORITY,
   * unknown frame types, and frames on closed streams.
   */
  readonly noopFramesBurst: number;
  readonly noopFramesPerSecond: number;
  /** Number of reset streams to remember, so that their delayed frames are recognized. */
  readonly resetStreamsRemembered: number;
  /** Timeout from the connection's first byte (or from accepting it) to the peer's SETTINGS. */
  readonly prefaceTimeoutMs: number;
  /** Timeout from the first frame of a header block to its last. */
  readonly headerBlockTimeoutMs: number;
  /** Grace period for the rest of a request whose response is already complete. */
  readonly earlyEndTimeoutMs: number;
  /** How long a failed connection stays open so that the peer can read the GOAWAY. */
  readonly lingerTimeoutMs: number;
  /** Interval of our pings on an idle connection (0 disables them), and the timeout for the ack. */
  readonly keepaliveIntervalMs: number;
  readonly keepaliveTimeoutMs: number;
  /** Minimum interval between client pings (0 for none). Faster pings are strikes; the third closes the connection. */
  readonly pingIntervalMsMin: number;
  /** Maximum connections per listener. */
  readonly connectionsMax: number;
}

const KIB = 1024;
const MIB = 1024 * KIB;

/**
 * TCP keepalive for all client listeners. Idle connections are probed as often as in etcd, so that middleboxes do not
 * drop them. Node sends ten probes, one per second, before it gives up.
 */
export const TCP_KEEP_ALIVE = { keepAlive: true, keepAliveInitialDelay: 30_000 } as const;

/** Maximum bytes to read and discard (also for HTTP/1). As in Go's server, a peer that sends more is disconnected. */
export const DISCARD_BYTES_MAX = 256 * KIB;

/**
 * Maximum size of a request head (also for HTTP/1), the same as in Go's servers. Browsers send the cookies of every
 * port on localhost. head-quota.ts limits the total.
 */
export const REQUEST_HEAD_BYTES_MAX = 1 * MIB;

export const HTTP2_LIMITS_DEFAULT: Http2Limits = {
  frameBytesMax: 16 * KIB,
  streamWindowBytes: 65_535,
  wideStreamsMax: 32,
  wideBytesMax: 32 * MIB,
  connectionWindowBytes: 16 * MIB,
  headerTableBytes: 4 * KIB,
  headerListBytesMax: REQUEST_HEAD_BYTES_MAX,
  headerFieldsMax: 4_000,
  headerBlockBytesMax: 1.25 * MIB,
  headerBlockFramesMax: 128,
  concurrentStreamsMax: 4_294_967_295,
  streamDrainBytes: 64 * KIB,
  streamUnsentBytesMax: 16 * MIB,
  connectionUnsentBytesMax: 256 * MIB,
  sharedUnsentBytesMax: 1024 * MIB,
  unsentShareBytes: 16 * MIB,
  highWaterMarkBytes: 1 * MIB,
  lowWaterMarkBytes: 512 * KIB,
  stalledBytesMax: 64 * MIB,
  stalledTimeoutMs: 30_000,
  outputBytesMax: 1 * MIB,
  resetsBurst: 10_000,
  resetsPerSecond: 1_000,
  streamErrorsBurst: 1_000,
  streamErrorsPerSecond: 100,
  settingsBurst: 100,
  settingsPerSecond: 10,
  settingsPerFrameMax: 32,
  pingsBurst: 10_000,
  pingsPerSecond: 10_000,
  windowUpdatesBurst: 10_000,
  windowUpdatesPerSecond: 10_000,
  noopFramesBurst: 10_000,
  noopFramesPerSecond: 10_000,
  resetStreamsRemembered: 1_024,
  prefaceTimeoutMs: 10_000,
  headerBlockTimeoutMs: 10_000,
  earlyEndTimeoutMs: 50,
  lingerTimeoutMs: 1_000,
  keepaliveIntervalMs: 2 * 60 * 60 * 1_000,
  keepaliveTimeoutMs: 20_000,
  pingIntervalMsMin: 0,
  connectionsMax: 65_536,
};
