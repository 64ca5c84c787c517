/**
 * Per-connection rate limits (limits.ts explains each one). Exceeding one closes the connection.
 *
 * A busy client legitimately sends extra frames for thousands of calls at once: a WINDOW_UPDATE per new call (gRPC's C
 * core), or an RST_STREAM that races with the response when a deadline expires. Each request and each DATA frame we
 * send therefore earns a few frames, which cost less to handle than the event that earned them. Only frames beyond that
 * allowance are counted.
 */

import type { Http2Limits } from './limits.js';
import { TokenBucket } from './token-bucket.js';

/**
 * A client may update both windows after each quarter of a frame it reads (Go's smallest step), and once per request.
 */
const WINDOW_UPDATES_EARNED = 8;
/** Covers PRIORITY, extension frames, empty DATA, and an RST_STREAM or END_STREAM that arrives too late. */
const NOOP_FRAMES_EARNED = 4;

export class ConnectionRateLimits {
  /** Requests that the peer reset in the same read that opened them. */
  readonly resets: TokenBucket;
  /** Streams that we reset because of a stream error. */
  readonly streamErrors: TokenBucket;
  readonly settings: TokenBucket;
  readonly pings: TokenBucket;
  readonly windowUpdates: TokenBucket;
  /** Frames that have no effect. */
  readonly noopFrames: TokenBucket;

  constructor(limits: Http2Limits, clock: () => number) {
    this.resets = new TokenBucket(limits.resetsBurst, limits.resetsPerSecond, clock);
    this.streamErrors = new TokenBucket(limits.streamErrorsBurst, limits.streamErrorsPerSecond, clock);
    this.settings = new TokenBucket(limits.settingsBurst, limits.settingsPerSecond, clock);
    this.pings = new TokenBucket(limits.pingsBurst, limits.pingsPerSecond, clock);
    this.windowUpdates = new TokenBucket(limits.windowUpdatesBurst, limits.windowUpdatesPerSecond, clock);
    this.noopFrames = new TokenBucket(limits.noopFramesBurst, limits.noopFramesPerSecond, clock);
  }

  /** Credits the allowance for one new request. */
  requestStarted(): void {
    this.windowUpdates.earn(WINDOW_UPDATES_EARNED);
    this.noopFrames.earn(NOOP_FRAMES_EARNED);
  }

  /** Credits the allowance for `frames` DATA frames that we sent. */
  dataSent(frames: number): void {
    this.windowUpdates.earn(WINDOW_UPDATES_EARNED * frames);
  }
}
