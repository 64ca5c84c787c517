/**
 * Calls whose token is newer than this member's state. They wait until this member has applied the login that issued
 * the token.
 *
 *     log in at one member ─> token `prefix.index` ─> call another one, which has applied less ─> wait ─> go on
 *
 * A token contains the log index of its login, so the member knows what to wait for. If that index is not applied in
 * time, the call goes on and is refused because the token is unknown. Anyone can make up such a token, so the memory of
 * waiting calls is bounded.
 *
 * Invariant: while a call waits, a LateCall is its handler. It keeps what the client sends and later passes it on in
 * order.
 */
import type { Principal } from '../../transport/principal.js';
import { parseLoginIndex } from '../auth/simple-tokens.js';
import type { CallHandler, OpenCall } from '../pending/open-calls.js';

/** The memory that all waiting calls may use: as much as the host keeps for a member with a full ring. */
const waitingBytesMax = 64 * 1024 * 1024;
/** The overhead of one kept record besides its payload. */
const recordBytes = 128;

class LateCall implements CallHandler {
  readonly #owner: LateCalls;
  readonly #call: OpenCall;
  readonly index: number;
  readonly sinceMs: number;
  /** What the client has asked for, in order: first to open the call, then whatever followed. */
  readonly #steps: ((nowMs: number) => void)[] = [];
  bytes = 0;

  constructor(owner: LateCalls, call: OpenCall, index: number, sinceMs: number) {
    this.#owner = owner;
    this.#call = call;
    this.index = index;
    this.sinceMs = sinceMs;
  }

  /** Keeps a step for later. `payloadBytes` is the memory that it holds. */
  keep(payloadBytes: number, step: (nowMs: number) => void): void {
    this.#steps.push(step);
    this.#owner.count(this, payloadBytes + recordBytes);
  }

  message(payload: Uint8Array): void {
    const kept = Buffer.from(payload);
    this.keep(kept.length, nowMs => this.#call.handler?.message?.(kept, nowMs));
  }

  halfClose(): void {
    this.keep(0, () => this.#call.handler?.halfClose?.());
  }

  credit(bytes: number): void {
    this.keep(0, () => this.#call.handler?.credit?.(bytes));
  }

  ended(): void {
    this.#owner.remove(this);
  }

  /** Opens the call and passes on what the client has sent meanwhile. */
  goOn(nowMs: number): void {
    this.#call.handler = undefined;
    for (const step of this.#steps) {
      try {
        step(nowMs);
      } catch (error) {
        this.#call.endUndecodable(error);
      }
      if (this.#call.closed) return;
    }
  }
}

export class LateCalls {
  readonly #waiting = new Set<LateCall>();
  #bytes = 0;

  /** The number of waiting calls. */
  get size(): number {
    return this.#waiting.size;
  }

  /** Whether the principal's login has an index above `appliedIndex` and there is memory left to wait for it. */
  mustWait(principal: Principal | undefined, appliedIndex: number): boolean {
    if (principal?.kind !== 'token' || this.#bytes >= waitingBytesMax) return false;
    return (parseLoginIndex(principal.text) ?? 0) > appliedIndex;
  }

  /** Adds a new call. `open` opens it later and holds `requestBytes` of memory until then. */
  add(call: OpenCall, requestBytes: number, nowMs: number, open: () => void): void {
    const late = new LateCall(this, call, parseLoginIndex(call.principal?.text ?? '') ?? 0, nowMs);
    this.#waiting.add(late);
    call.handler = late;
    late.keep(requestBytes, open);
  }

  /**
   * Called after entries were applied. Opens the calls whose login is applied, and those that have waited for
   * `timeoutMs`.
   */
  applied(appliedIndex: number, nowMs: number, timeoutMs: number): void {
    for (const late of this.#waiting) {
      if (late.index > appliedIndex && nowMs - late.sinceMs < timeoutMs) continue;
      this.remove(late);
      late.goOn(nowMs);
    }
  }

  /** Removes a call. Only LateCall uses it from outside. */
  remove(late: LateCall): void {
    if (this.#waiting.delete(late)) this.#bytes -= late.bytes;
  }

  /** Counts memory that a call holds. Only LateCall uses it. */
  count(late: LateCall, bytes: number): void {
    late.bytes += bytes;
    this.#bytes += bytes;
  }
}
