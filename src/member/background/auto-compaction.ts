/**
 * Decides when the leader compacts automatically, and to which revision. The two modes are etcd's.
 *
 *   periodic P   Every member samples the revision every min(P, 1 h) / 10 and keeps the samples of the last P. The leader
 *                compacts to the oldest sample: first after P, then every min(P, 1 h), unless nothing has changed.
 *   revision N   Every five minutes the leader compacts to (current - N), if that is above 0 and has changed.
 *
 * A proposed compaction may get lost. It is proposed again at the next sample unless it was applied by then.
 */

export interface AutoCompactionSettings {
  readonly mode: 'periodic' | 'revision';
  /** How much history to keep: milliseconds or revisions, depending on the mode. 0 turns auto-compaction off. */
  readonly retention: number;
}

/** The inputs of `turn`. */
interface CompactionInput {
  readonly nowMs: number;
  readonly currentRevision: number;
  readonly compactRevision: number;
  readonly leads: boolean;
}

const HOUR_MS = 3_600_000;
const REVISION_INTERVAL_MS = 5 * 60_000;
const SAMPLES_PER_INTERVAL = 10;

export class AutoCompaction {
  readonly #settings: AutoCompactionSettings;
  /** The time between two compactions. */
  readonly #intervalMs: number;
  /** The time between two samples. */
  readonly #sampleMs: number;
  readonly #samplesMax: number;
  /** The revisions sampled during the last P, oldest first. Only used in periodic mode. */
  #samples: number[] = [];
  #sampledMs: number | undefined;
  #succeededMs: number | undefined;
  #hasCompacted = false;
  #lastRevision = 0;
  #proposedRevision = 0;
  #proposedMs = 0;

  constructor(settings: AutoCompactionSettings) {
    this.#settings = settings;
    const periodic = settings.mode === 'periodic';
    this.#intervalMs = periodic ? Math.min(settings.retention, HOUR_MS) : REVISION_INTERVAL_MS;
    this.#sampleMs = periodic ? this.#intervalMs / SAMPLES_PER_INTERVAL : REVISION_INTERVAL_MS;
    this.#samplesMax = periodic ? Math.floor(settings.retention / this.#sampleMs) + 1 : 0;
  }

  /** The revision to compact to now, or undefined. Every member calls this every turn. */
  turn(input: CompactionInput): number | undefined {
    const { nowMs } = input;
    if (this.#settings.retention <= 0) return undefined;
    if (this.#proposedRevision > 0 && input.compactRevision >= this.#proposedRevision) this.#succeeded();
    if (this.#sampledMs === undefined) {
      this.#succeededMs = nowMs;
      this.#sample(input);
      return undefined;
    }
    if (nowMs - this.#sampledMs < this.#sampleMs) return undefined;
    const revision = this.#due(input);
    this.#sample(input);
    if (revision !== undefined) {
      this.#proposedRevision = revision;
      this.#proposedMs = nowMs;
    }
    return revision;
  }

  /** Whether the revision that `turn` last returned has not been compacted to yet. */
  get isPending(): boolean {
    return this.#proposedRevision > 0;
  }

  /**
   * Handles a clock jump to `nowMs`, during which the revision stayed at `currentRevision`. Adds the skipped samples
   * except the last one: `turn` takes that, and compacts once for the whole jump.
   */
  skipTo(nowMs: number, currentRevision: number): void {
    if (this.#sampledMs === undefined) return;
    const skipped = Math.floor((nowMs - this.#sampledMs) / this.#sampleMs) - 1;
    if (skipped <= 0) return;
    this.#sampledMs += skipped * this.#sampleMs;
    const added = new Array<number>(Math.min(skipped, this.#samplesMax)).fill(currentRevision);
    const samples = this.#samples.concat(added);
    this.#samples = samples.slice(Math.max(0, samples.length - this.#samplesMax));
  }

  #due(input: CompactionInput): number | undefined {
    if (!input.leads) return undefined;
    if (this.#settings.mode === 'revision') {
      const revision = input.currentRevision - this.#settings.retention;
      return revision <= 0 || revision === this.#lastRevision ? undefined : revision;
    }
    const waitMs = this.#hasCompacted ? this.#intervalMs : this.#settings.retention;
    if (input.nowMs - (this.#succeededMs as number) < waitMs) return undefined;
    const revision = this.#samples[0] as number;
    return revision === this.#lastRevision ? undefined : revision;
  }

  #sample({ nowMs, currentRevision }: CompactionInput): void {
    this.#sampledMs = nowMs;
    if (this.#samplesMax === 0) return;
    this.#samples.push(currentRevision);
    if (this.#samples.length > this.#samplesMax) this.#samples.shift();
  }

  #succeeded(): void {
    this.#hasCompacted = true;
    this.#lastRevision = this.#proposedRevision;
    this.#proposedRevision = 0;
    this.#succeededMs = this.#proposedMs;
  }
}
