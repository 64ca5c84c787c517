/**
 * Makes the fsyncs of a member block its turn in virtual time.
 *
 * A turn is one call, so the other members cannot run in the middle of it. A turn reads its rings only at its start,
 * however. It therefore runs ahead of the cluster's clock, and the output that follows an fsync stays hidden until the
 * clock has reached the end of that fsync.
 */
import { Doorbell, type DoorbellBuffer, RUNG } from '../transport/doorbell.js';
import { CELL_TAIL, type LinkBuffers } from '../transport/layout.js';
import type { VirtualTime } from './time.js';

/** A drive that runs one fsync at a time. Members that share a drive wait for each other's fsyncs. */
export class Drive {
  readonly #syncMs: number;
  #idleAtMs = 0;

  constructor(syncMs: number) {
    this.#syncMs = syncMs;
  }

  /** Queues an fsync at `nowMs`, and returns the time of its end. */
  sync(nowMs: number): number {
    this.#idleAtMs = Math.max(this.#idleAtMs, nowMs) + this.#syncMs;
    return this.#idleAtMs;
  }
}

/** A ring that the member writes, and the doorbell of its consumer. */
export interface Output {
  readonly link: LinkBuffers;
  readonly bell: DoorbellBuffer;
}

/** The output of a turn between two fsyncs. */
interface Step {
  readonly atMs: number;
  readonly rings: readonly (Output & { readonly tail: number; readonly isRung: boolean })[];
}

export class BlockingTurn {
  /** The end of the turn's last fsync. */
  untilMs: number;
  readonly #time: VirtualTime;
  readonly #outputs: readonly Output[];
  readonly #steps: Step[] = [];
  #cancels: (() => void)[] = [];

  constructor(time: VirtualTime, outputs: readonly Output[]) {
    this.untilMs = time.nowMs;
    this.#time = time;
    this.#outputs = outputs;
  }

  /** Moves the clock to the end of an fsync on `drive`. */
  sync(drive: Drive): void {
    this.#endStep();
    this.untilMs = drive.sync(this.untilMs);
    this.#time.nowMs = this.untilMs;
  }

  /** Moves the clock back to the start of the turn, and schedules the output. A last turn publishes it at once. */
  end(isLast: boolean): void {
    this.#endStep();
    const time = this.#time;
    time.nowMs = this.#steps[0]!.atMs;
    const later = isLast ? [] : this.#steps.splice(1);
    for (const step of this.#steps) publish(step);
    this.#cancels = later.map(step => time.after(step.atMs - time.nowMs, () => publish(step)));
  }

  /** Drops the hidden output, because the member has gone down during an fsync. */
  abort(): void {
    for (const cancel of this.#cancels) cancel();
  }

  #endStep(): void {
    const rings = this.#outputs.map(({ link, bell }) => ({
      link,
      bell,
      tail: new Int32Array(link.memory)[CELL_TAIL]!,
      isRung: Atomics.exchange(new Int32Array(bell.memory), 0, 0) === RUNG,
    }));
    this.#steps.push({ atMs: this.untilMs, rings });
  }
}

function publish({ rings }: Step): void {
  for (const { link, bell, tail, isRung } of rings) {
    const hasGrown = ((tail - Atomics.exchange(new Int32Array(link.memory), CELL_TAIL, tail)) | 0) > 0;
    const doorbell = new Doorbell(bell);
    // The consumer may have left standby since the turn checked.
    if (isRung || (hasGrown && !doorbell.isOnStandby)) doorbell.ring();
  }
}
