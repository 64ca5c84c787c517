/**
 * Calls whose token is newer than this member's state. They are deferred until this member has applied the login that
 * issued the token.
 *
 *     log in at one member ─> token `prefix.index` ─> call a member that lags behind ─> wait ─> resume
 *
 * A token contains the log index of its login, so the member knows what to wait for. If that index is not applied in
 * time, the call resumes and is rejected because the token is unknown. Any client can forge such a token, so the memory
 * of deferred calls is bounded.
 *
 * Invariant: while a call is deferred, a DeferredCall is its handler. It buffers what the client sends and later
 * replays it in order.
 */
import type { Principal } from '../../transport/principal.js';
import { parseLoginIndex } from '../auth/simple-tokens.js';
import type { CallHandler, OpenCall } from '../pending/open-calls.js';

/** Total memory that deferred calls may use: as much as the host buffers for a member with a full ring. */
const DEFERRED_BYTES_MAX = 64 * 1024 * 1024;
/** Overhead of one buffered record, in addition to its payload. */
const RECORD_OVERHEAD_BYTES = 128;

class DeferredCall implements CallHandler {
  readonly #owner: DeferredCalls;
  readonly #call: OpenCall;
  readonly index: number;
  readonly sinceMs: number;
  /** The buffered actions in order: first opening the call, then everything that the client sent afterward. */
  readonly #steps: ((nowMs: number) => void)[] = [];
  bytes = 0;

  constructor(owner: DeferredCalls, call: OpenCall, index: number, sinceMs: number) {
    this.#owner = owner;
    this.#call = call;
    this.index = index;
    this.sinceMs = sinceMs;
  }

  /** Buffers a step. `payloadBytes` is the memory that it retains. */
  buffer(payloadBytes: number, step: (nowMs: number) => void): void {
    this.#steps.push(step);
    this.#owner.count(this, payloadBytes + RECORD_OVERHEAD_BYTES);
  }

  message(payload: Uint8Array): void {
    const copy = Buffer.from(payload);
    this.buffer(copy.length, nowMs => this.#call.handler?.message?.(copy, nowMs));
  }

  halfClose(): void {
    this.buffer(0, () => this.#call.handler?.halfClose?.());
  }

  credit(bytes: number): void {
    this.buffer(0, () => this.#call.handler?.credit?.(bytes));
  }

  ended(): void {
    this.#owner.remove(this);
  }

  /** Opens the call and replays what the client has sent in the meantime. */
  resume(nowMs: number): void {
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

export class DeferredCalls {
  readonly #waiting = new Set<DeferredCall>();
  #bytes = 0;

  /** The number of waiting calls. */
  get size(): number {
    return this.#waiting.size;
  }

  /** Whether the principal's login has an index above `appliedIndex` and there is memory left to wait for it. */
  mustWait(principal: Principal | undefined, appliedIndex: number): boolean {
    if (principal?.kind !== 'token' || this.#bytes >= DEFERRED_BYTES_MAX) return false;
    return (parseLoginIndex(principal.text) ?? 0) > appliedIndex;
  }

  /** Adds a new call. `open` opens it later and holds `requestBytes` of memory until then. */
  add(call: OpenCall, requestBytes: number, nowMs: number, open: () => void): void {
    const deferred = new DeferredCall(this, call, parseLoginIndex(call.principal?.text ?? '') ?? 0, nowMs);
    this.#waiting.add(deferred);
    call.handler = deferred;
    deferred.buffer(requestBytes, open);
  }

  /**
   * Called after entries were applied. Opens the calls whose login is applied, and those that have waited for
   * `timeoutMs`.
   */
  applied(appliedIndex: number, nowMs: number, timeoutMs: number): void {
    for (const deferred of this.#waiting) {
      if (deferred.index > appliedIndex && nowMs - deferred.sinceMs < timeoutMs) continue;
      this.remove(deferred);
      deferred.resume(nowMs);
    }
  }

  /** Removes a call. Outside this class, used only by DeferredCall. */
  remove(deferred: DeferredCall): void {
    if (this.#waiting.delete(deferred)) this.#bytes -= deferred.bytes;
  }

  /** Accounts for memory that a call retains. Used only by DeferredCall. */
  count(deferred: DeferredCall, bytes: number): void {
    deferred.bytes += bytes;
    this.#bytes += bytes;
  }
}
