/**
 * The status that gRPC health checks report for a member (api/health.ts), and the calls that watch it. The member's
 * port owns it, because the port outlives the thread and learns when the member defragments.
 */
import { encode } from '../../wire/schema.js';
import type { Call } from '../grpc/call.js';

export const CHECK_RESPONSE = 'grpc.health.v1.HealthCheckResponse';
export const HEALTH_STATUS = { serving: 1, notServing: 2, serviceUnknown: 3 } as const;

export class ServingStatus {
  readonly #watches = new Set<Call>();
  #isServing = true;

  get(): number {
    return this.#isServing ? HEALTH_STATUS.serving : HEALTH_STATUS.notServing;
  }

  set(isServing: boolean): void {
    if (isServing === this.#isServing) return;
    this.#isServing = isServing;
    for (const call of this.#watches) call.sendMessage(encode(CHECK_RESPONSE, { status: this.get() }));
  }

  /** Sends the current status and every change to `call`. */
  watch(call: Call): void {
    this.#watches.add(call);
    call.sendMessage(encode(CHECK_RESPONSE, { status: this.get() }));
  }

  unwatch(call: Call): void {
    this.#watches.delete(call);
  }
}
