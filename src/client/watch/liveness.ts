/**
 * Detects a hung server below a watch stream. Pings cannot, because the HTTP/2 layer of a hung member still responds.
 *
 *     probe -> no byte for two intervals -> fail over -> a read succeeds -> the stream is still silent -> leave it
 *
 * A quiet watch fails when it moves if its revision is compacted. The stream is therefore kept while no other server
 * responds, as when the only member is paused or the entire link is slow.
 */
import { sleep, type Timer } from '../../runtime/clock.js';
import { Method } from '../../wire/methods.js';
import { type CallOptions, type Channel, type ClientStream, clockOf } from '../channel.js';
import { readInternally } from '../kv/internal-read.js';
import { retryTransient } from '../retry/steps.js';

/** The watch stream, as its monitor sees it. */
interface MonitoredStream {
  readonly stream: ClientStream;
  /** A key that the client may read. */
  readonly key: Uint8Array;
  isPaused(): boolean;
  /** Makes sure that the server owes a response. */
  probe(): void;
  /** Ends the stream, so that its watches resume elsewhere. */
  leave(): void;
}

const PROBE_INTERVAL_MS = 5_000;
const SILENT_INTERVALS_MAX = 2;
/** A server that recovers responds to the read and to the probe in any order. */
const RECOVERY_MS = 500;

export class LivenessMonitor {
  readonly #channel: Channel;
  readonly #monitored: MonitoredStream;
  readonly #timer: Timer;
  #bytesRead = 0;
  #silentIntervals = 0;
  /** Ends the search for a server that responds. */
  #search: AbortController | undefined;

  constructor(channel: Channel, monitored: MonitoredStream) {
    this.#channel = channel;
    this.#monitored = monitored;
    this.#timer = clockOf(channel)
      .setInterval(() => this.#check(), PROBE_INTERVAL_MS)
      .unref();
  }

  stop(): void {
    this.#timer.close();
    this.#search?.abort();
  }

  get #isSilent(): boolean {
    return (this.#monitored.stream.bytesRead ?? 0) === this.#bytesRead && !this.#monitored.isPaused();
  }

  #check(): void {
    this.#silentIntervals = this.#isSilent ? this.#silentIntervals + 1 : 0;
    this.#bytesRead = this.#monitored.stream.bytesRead ?? 0;
    this.#monitored.probe();
    if (this.#silentIntervals === 0) this.#search?.abort();
    else if (this.#silentIntervals === SILENT_INTERVALS_MAX) void this.#leaveForOtherServer();
  }

  async #leaveForOtherServer(): Promise<void> {
    const { stream, key } = this.#monitored;
    const clock = clockOf(this.#channel);
    this.#search = new AbortController();
    const { signal } = this.#search;
    stream.reportTimeout?.();
    const read = (options: CallOptions) =>
      readInternally(this.#channel, key, { countOnly: true, serializable: true }, options);
    // A rejection is a response too.
    await retryTransient(clock, Method.KvRange, { signal, inBackground: true }, read).catch(() => {});
    await sleep(clock, RECOVERY_MS, { ref: false });
    if (!signal.aborted && this.#isSilent) this.#monitored.leave();
  }
}
