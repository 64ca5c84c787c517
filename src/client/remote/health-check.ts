/**
 * Tells a slow call from a server that has stopped working, before the call times out.
 *
 * The check is the linearizable read of `etcdctl endpoint health`. A ping would not do, because a member that hangs or
 * has lost its quorum still responds to it.
 *
 * Invariant: a connection has at most one check in flight, however many of its calls are slow.
 */
import type { Clock } from '../../runtime/clock.js';
import { GrpcCode } from '../../wire/errors.js';
import { Method, methodByNumber } from '../../wire/methods.js';
import { errorFromStatus } from '../errors.js';
import type { Connection } from '../grpc/connection.js';
import { frameMessage } from '../grpc/framing.js';
import type { Status } from '../grpc/status.js';
import { encodeRange } from '../kv/requests.js';
import { classify } from '../retry/failure.js';

const CHECK_TIMEOUT_MS = 5_000;
const TIMED_OUT: Status = { code: GrpcCode.DeadlineExceeded, message: '' };

export class HealthChecks {
  readonly #clock: Clock;
  readonly #inFlight = new WeakSet<Connection>();
  readonly #passedAtMs = new WeakMap<Connection, number>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Returns true if the server of `connection` has responded to a check after `sinceMs`. */
  hasPassed(connection: Connection, sinceMs: number): boolean {
    return (this.#passedAtMs.get(connection) ?? sinceMs) > sinceMs;
  }

  /** Starts a check, unless one is in flight or has passed after `sinceMs`. */
  start(connection: Connection, token: string, sinceMs: number): void {
    if (this.#inFlight.has(connection) || this.hasPassed(connection, sinceMs)) return;
    this.#inFlight.add(connection);
    const headers = { path: methodByNumber(Method.KvRange)!.path, token, hints: { isInternal: true } };
    const call = connection.startCall(headers, {
      message: () => {},
      end: status => {
        timer.close();
        this.#inFlight.delete(connection);
        if (isHealthy(status)) this.#passedAtMs.set(connection, this.#clock.nowMs());
      },
    });
    const timer = this.#clock.setTimeout(() => call.finish(TIMED_OUT), CHECK_TIMEOUT_MS).unref();
    call.halfClose(frameMessage(encodeRange('health', { countOnly: true })));
  }
}

/** etcd checks the token and the permissions only after it has reached its quorum. */
function isHealthy({ code, message }: Status): boolean {
  if (code === GrpcCode.Ok) return true;
  const { reason, outcome } = classify(errorFromStatus(code, message));
  return reason === 'permanent' && outcome === 'rejected';
}
