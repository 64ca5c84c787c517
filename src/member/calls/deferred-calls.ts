/**
 * Calls that wait before they are opened, because this member's state is too old to authorize them (inbox.ts). Their
 * clients are not authenticated yet, so the memory of deferred calls is bounded.
 *
 * Invariant: while a call is deferred, a DeferredCall is its handler. It buffers what the client sends and later
 * replays it in order.
 */
import type { CallHandler, OpenCall } from '../pending/open-calls.js';

/** Total memory that deferred calls may use: as much as the host buffers for a member with a full ring. */
const DEFERRED_BYTES_MAX = 64 * 1024 * 1024;
/** Overhead of one buffered record, in addition to its payload. */
const RECORD_OVERHEAD_BYTES = 128;

class DeferredCall implements CallHandler {
  readonly #owner: DeferredCalls;
  readonly #call: OpenCall;
  readonly mustWait: () => boolean;
  /** The buffered actions in order: first opening the call, then everything that the client sent afterward. */
  readonly #steps: ((nowMs: number) => void)[] = [];
  bytes = 0;

  constructor(owner: DeferredCalls, call: OpenCall, mustWait: () => boolean) {
    this.#owner = owner;
    this.#call = call;
    this.mustWait = mustWait;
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

  /** Whether there is memory left for another call. */
  get hasSpace(): boolean {
    return this.#bytes < DEFERRED_BYTES_MAX;
  }

  /** Adds a new call. `open` opens it once `mustWait` returns false, and holds `requestBytes` of memory until then. */
  add(call: OpenCall, requestBytes: number, mustWait: () => boolean, open: () => void): void {
    const deferred = new DeferredCall(this, call, mustWait);
    this.#waiting.add(deferred);
    call.handler = deferred;
    deferred.buffer(requestBytes, open);
  }

  /** Opens the calls that no longer have to wait. Returns whether there were any. */
  resume(nowMs: number): boolean {
    const { size } = this;
    for (const deferred of this.#waiting) {
      if (deferred.mustWait()) continue;
      this.remove(deferred);
      deferred.resume(nowMs);
    }
    return this.size < size;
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
