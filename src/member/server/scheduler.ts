/**
 * Decides which turns run the background tasks (background.ts).
 *
 * Most turns only read and write keys. They skip the tasks, because a thread that has just woken has cold caches. The
 * tasks run at every tick, after any other request, message, entry or role change, and while they have work left.
 */
import { type Message, MessageType } from '../raft/types.js';

/** Some tasks run before Raft in a turn, so they see the results of Raft's work only in the next turn. */
const BACKGROUND_TURNS = 2;

export class Scheduler {
  /** The start of the current turn, on a monotonic clock. */
  nowMs = 0;
  /** Whether the current turn is a tick. */
  isTick = false;
  /** How much later than a heartbeat interval after the last tick the next one is planned (ticker.ts). */
  tickDeferredMs = 0;
  /** How many turns, beginning with this one, run the background tasks. */
  #backgroundTurns = BACKGROUND_TURNS;

  /** Whether this turn runs the background tasks. */
  get runsBackground(): boolean {
    return this.#backgroundTurns > 0;
  }

  beginTurn(nowMs: number, isTick: boolean): void {
    this.isTick = isTick;
    this.nowMs = nowMs;
  }

  /** Makes this turn and the next one run the background tasks. */
  scheduleBackground(): void {
    this.#backgroundTurns = BACKGROUND_TURNS;
  }

  /** Counts a turn that runs the background tasks. */
  countBackgroundTurn(): void {
    this.#backgroundTurns -= 1;
  }

  /** Schedules the background tasks, unless the message is one that every write or linearizable read causes. */
  received({ type }: Message): void {
    const { App, AppResp, Prop, Heartbeat, HeartbeatResp, ReadIndex, ReadIndexResp } = MessageType;
    if (type === App || type === AppResp || type === Prop) return;
    const isForRead = type === Heartbeat || type === HeartbeatResp || type === ReadIndex || type === ReadIndexResp;
    if (!isForRead) this.scheduleBackground();
  }
}
