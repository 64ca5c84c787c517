/** The lease calls, and the `Lease` class for leases that are kept alive. */

import { optionRules } from '../../runtime/option-rules.js';
import { ID, NON_NEGATIVE_INTEGER, orNull } from '../../runtime/value-rules.js';
import { GrpcCode } from '../../wire/errors.js';
import { Method } from '../../wire/methods.js';
import { decode, encode } from '../../wire/schema.js';
import { CALL_OPTIONS, CALL_RULES, checkOptions, invalidOption } from '../arguments.js';
import { call, encodeEmpty, ignoreResponse, runCall } from '../call.js';
import { type CallOptions, type Channel, clockOf, EtcdError } from '../channel.js';
import { withJson, withText } from '../display.js';
import { LeaseLostError } from '../errors.js';
import type { Namespace } from '../kv/namespace.js';
import { FLAG, type LeaseRef, toLeaseId } from '../kv/requests.js';
import type { RequestOptions } from '../retry/attempts.js';
import { orAborted, Scope } from '../scope.js';
import { withKeys } from '../text.js';
import { type LeaseKeeper, type LeaseValidity, RENEWALS_PER_TTL } from './keep-alive.js';

/** The settings of a new lease. */
export interface LeaseSettings {
  /** How long the lease lives after its last renewal, in seconds. The server raises a TTL that is below its minimum. */
  readonly ttlSeconds: number;
  /** The lease id. By default, the server chooses one. */
  readonly id?: bigint;
}

/** The options of `client.lease()` and `client.leaseGrant()`. */
export interface LeaseOptions extends LeaseSettings, CallOptions {}

/** The options of `client.leaseTimeToLive()` and {@link Lease.timeToLive}. */
export interface TimeToLiveOptions extends CallOptions {
  /**
   * Also returns the keys that are attached to the lease.
   *
   * @default false
   */
  readonly keys?: boolean;
}

/** The result of `client.leaseGrant()`. */
export interface LeaseGrant {
  /** The lease id. */
  readonly id: bigint;
  /** The TTL that the server granted, in seconds. */
  readonly ttlSeconds: number;
}

/** The remaining lifetime of a lease. */
export interface LeaseTimeToLive {
  /** The remaining TTL, in whole seconds. */
  readonly ttlSeconds: number;
  /** The TTL that the server granted, in seconds. */
  readonly grantedTtlSeconds: number;
  /**
   * The attached keys, as text. Empty unless the `keys` option was set.
   *
   * @throws {@link KvorumError} with the code `KVORUM_INVALID_UTF8` if a key is not UTF-8. Use `keyBytes` then.
   */
  readonly keys: readonly string[];
  /** The attached keys, as bytes. Empty unless the `keys` option was set. */
  readonly keyBytes: readonly Uint8Array[];
}

/** The parts of a client that its leases use. */
export interface LeaseContext {
  readonly channel: Channel;
  readonly namespace: Namespace;
  readonly keeper: LeaseKeeper;
  /** The lock or election that a dedicated lease holds. Its revocation releases it, so rules on the name must match. */
  readonly lockName?: Uint8Array;
}

const LEASE_OPTIONS = optionRules<LeaseOptions>({
  ttlSeconds: NON_NEGATIVE_INTEGER,
  // The caller chooses this id, so a number can hold it.
  id: orNull(value => (Number.isSafeInteger(value) ? undefined : ID(value))),
  ...CALL_RULES,
});
const TIME_TO_LIVE_OPTIONS = optionRules<TimeToLiveOptions>({ keys: FLAG, ...CALL_RULES });

export function grantLease(channel: Channel, options: LeaseOptions): Promise<LeaseGrant> {
  return call(channel, Method.LeaseGrant, options, {
    encode: () => encode('etcdserverpb.LeaseGrantRequest', { TTL: requireTtl(options), ID: options.id ?? 0n }),
    decode: response => {
      const { ID: id, TTL: ttl } = decode('etcdserverpb.LeaseGrantResponse', response);
      return withJson({ id, ttlSeconds: Number(ttl) });
    },
    options: LEASE_OPTIONS,
  });
}

function requireTtl(options: LeaseOptions | undefined): number {
  const ttlSeconds = options?.ttlSeconds;
  if (ttlSeconds === undefined) throw invalidOption('ttlSeconds is required; pass { ttlSeconds: 10 }, for example');
  return ttlSeconds;
}

export function revokeLease(channel: Channel, lease: LeaseRef, options?: CallOptions): Promise<void> {
  return call(channel, Method.LeaseRevoke, options, { encode: () => encodeRevoke(lease), decode: ignoreResponse });
}

function encodeRevoke(lease: LeaseRef): Uint8Array {
  return encode('etcdserverpb.LeaseRevokeRequest', { ID: toLeaseId(lease) });
}

/** Resolves with undefined if the lease does not exist. */
export function leaseTimeToLive(
  { channel, namespace }: Pick<LeaseContext, 'channel' | 'namespace'>,
  lease: LeaseRef,
  options?: TimeToLiveOptions,
): Promise<LeaseTimeToLive | undefined> {
  return call(channel, Method.LeaseTimeToLive, options, {
    encode: () => encode('etcdserverpb.LeaseTimeToLiveRequest', { ID: toLeaseId(lease), keys: options?.keys ?? false }),
    decode: response => {
      const { TTL: ttl, grantedTTL, keys: storeKeys } = decode('etcdserverpb.LeaseTimeToLiveResponse', response);
      if (ttl < 0n) return undefined;
      const keyBytes = storeKeys.filter(key => namespace.contains(key)).map(key => namespace.toLocalKey(key));
      return withText(withKeys({ ttlSeconds: Number(ttl), grantedTtlSeconds: Number(grantedTTL), keyBytes }));
    },
    options: TIME_TO_LIVE_OPTIONS,
  });
}

export function listLeases(channel: Channel, options?: CallOptions): Promise<bigint[]> {
  return call(channel, Method.LeaseLeases, options, {
    encode: encodeEmpty,
    decode: response => withJson(decode('etcdserverpb.LeaseLeasesResponse', response).leases.map(({ ID }) => ID)),
  });
}

/**
 * A lease that the client renews three times per TTL until it is revoked, released or lost. The keys that are attached
 * to a lease are deleted when it expires or is revoked.
 *
 * @example
 * const lease = await client.lease({ ttlSeconds: 10 });
 * await client.put('workers/7', 'up', { lease });
 * lease.lost.addEventListener('abort', () => console.log(lease.lost.reason));
 * await lease.revoke(); // deletes workers/7
 */
export class Lease implements AsyncDisposable {
  /** The lease id. */
  readonly id: bigint;
  /** The TTL that the server granted, in seconds. */
  readonly ttlSeconds: number;
  readonly #context: LeaseContext;
  readonly #lost = new AbortController();
  #isKeptAlive = true;
  /** Whether the last revocation was confirmed. `revoke()` ignores it, because a restore can bring the lease back. */
  #isRevoked = false;
  #validity: Readonly<LeaseValidity> | undefined;

  private constructor(context: LeaseContext, grant: LeaseGrant) {
    this.id = grant.id;
    this.ttlSeconds = grant.ttlSeconds;
    this.#context = context;
  }

  /**
   * Grants a lease and starts renewing it. Applications call `client.lease()` instead. `confirmation` limits the wait for
   * a first renewal, in place of the limits in `options`.
   *
   * @internal
   */
  static async grant(context: LeaseContext, options: LeaseOptions, confirmation?: CallOptions): Promise<Lease> {
    const { channel, keeper } = context;
    const clock = clockOf(channel);
    // The keeper's clock can jump, which must not use up the call's timeout.
    const calledAtMs = clock.nowMs();
    const requestedAtMs = keeper.nowMs();
    const lease = new Lease(context, await grantLease(channel, options));
    const elapsedMs = keeper.nowMs() - requestedAtMs;
    const leftMs = (options.timeoutMs ?? Number.POSITIVE_INFINITY) - (clock.nowMs() - calledAtMs);
    // The server has granted the lease at an unknown time during the call, which may have waited for a connection. If
    // counting from the start of the call leaves too little time, only a renewal can tell how long the lease is valid.
    if (elapsedMs <= (lease.ttlSeconds * 1000) / RENEWALS_PER_TTL) lease.#keep(requestedAtMs);
    else await lease.#confirm(confirmation ?? { ...options, timeoutMs: leftMs });
    return lease;
  }

  /**
   * A signal that is aborted with a {@link LeaseLostError} when the server no longer has the lease, when no renewal has
   * succeeded for a full TTL, or when {@link Lease.revoke} is called. Pass it to work that depends on the lease.
   */
  get lost(): AbortSignal {
    return this.#lost.signal;
  }

  /**
   * The time for which the server has confirmed the lease. Negative once that has passed. A revocation does not change it.
   *
   * @internal
   */
  get confirmedMs(): number {
    const { renewedAtMs, ttlMs } = this.#validity!;
    return renewedAtMs + ttlMs - this.#context.keeper.nowMs();
  }

  /**
   * Sends the next renewal now.
   *
   * @internal
   */
  renewNow(): void {
    this.#context.keeper.renewNow(this.id);
  }

  /**
   * Revokes the lease and deletes its keys in one revision. Succeeds even if the lease no longer exists. To keep the
   * keys for the rest of the TTL, use {@link Lease.release}.
   *
   * @param options - Abort signal and timeout.
   * @throws {@link EtcdError} if the request fails. The lease is then no longer renewed, and expires.
   */
  revoke(options?: CallOptions): Promise<void> {
    return runCall(this.#context.channel, options, () => this.revokeAsStep(options));
  }

  /**
   * Like {@link Lease.revoke}, as a step of another call, which a drain does not reject.
   *
   * @internal
   */
  async revokeAsStep(options: CallOptions | undefined): Promise<void> {
    checkOptions(options, CALL_OPTIONS);
    const wasKeptAlive = this.#isKeptAlive;
    if (wasKeptAlive) this.#context.keeper.drop(this.id);
    this.#markLost('it was revoked');
    try {
      const hinted: RequestOptions = { ...options, lockName: this.#context.lockName };
      await this.#context.channel.unary(Method.LeaseRevoke, encodeRevoke(this.id), hinted);
      this.#isRevoked = true;
    } catch (error) {
      this.#isRevoked = error instanceof EtcdError && error.code === GrpcCode.NotFound;
      if (this.#isRevoked) return;
      // The lease may still exist, and must then expire.
      if (wasKeptAlive) this.#context.keeper.release(this.id);
      throw error;
    }
  }

  /** Stops renewing the lease. Its keys remain until the TTL expires. To delete them now, use {@link Lease.revoke}. */
  release(): void {
    if (this.#isKeptAlive) this.#context.keeper.release(this.id);
    this.#isKeptAlive = false;
  }

  /**
   * Reads the remaining TTL from the server.
   *
   * @param options - Whether to list the attached keys, and other options.
   * @returns The remaining and granted TTL, or undefined if the lease no longer exists.
   */
  timeToLive(options?: TimeToLiveOptions): Promise<LeaseTimeToLive | undefined> {
    return leaseTimeToLive(this.#context, this.id, options);
  }

  /** Revokes the lease at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.#isRevoked ? Promise.resolve() : this.revoke();
  }

  /** Returns `id`, as a decimal string, and `ttlSeconds` for `JSON.stringify`. */
  toJSON(): object {
    return { id: String(this.id), ttlSeconds: this.ttlSeconds };
  }

  #keep(validFromMs: number, renewed = (): void => {}): void {
    const lost = (reason: string, cause?: Error): void => this.#markLost(reason, cause);
    this.#validity = this.#context.keeper.keep({ id: this.id, renewed, lost }, this.ttlSeconds, validFromMs);
  }

  /** Starts renewing the lease, and waits until the first renewal is confirmed or the lease is lost. */
  async #confirm(options: CallOptions): Promise<void> {
    const { channel, keeper } = this.#context;
    const scope = new Scope(clockOf(channel), options, this.lost);
    try {
      const confirmed = new Promise<void>(resolve => this.#keep(keeper.nowMs(), resolve));
      const wait = orAborted(confirmed, scope.signal);
      await (channel.awaited?.(wait) ?? wait);
    } catch (error) {
      if (this.lost.aborted) return;
      this.release();
      throw error;
    } finally {
      scope.end();
    }
  }

  #markLost(reason: string, cause?: Error): void {
    this.#isKeptAlive = false;
    if (!this.#lost.signal.aborted) this.#lost.abort(new LeaseLostError(this.id, reason, cause));
  }
}
