/** The lease calls, and the `Lease` class for leases that are kept alive. */

import { GrpcCode } from '../wire/errors.js';
import { Method } from '../wire/methods.js';
import { decode, encode } from '../wire/schema.js';
import { CALL_OPTIONS, CALL_RULES, checkOptions, invalidOption, optionRules } from './arguments.js';
import { call, encodeEmpty, ignoreResponse, withCallerStack } from './call.js';
import type { CallOptions, Channel } from './channel.js';
import { EtcdError } from './channel.js';
import { decodeText, withJson, withText } from './display.js';
import { LeaseLostError } from './errors.js';
import type { LeaseKeeper } from './keep-alive.js';
import { FLAG, type LeaseRef, toLeaseId } from './kv-requests.js';
import { ID, NON_NEGATIVE_INTEGER, orNull } from './rules.js';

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
  /** The attached keys. Empty unless the `keys` option was set. */
  readonly keys: readonly string[];
  /** The attached keys, as bytes. Empty unless the `keys` option was set. */
  readonly keyBytes: readonly Uint8Array[];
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
  return call(channel, Method.LeaseRevoke, options, {
    encode: () => encode('etcdserverpb.LeaseRevokeRequest', { ID: toLeaseId(lease) }),
    decode: ignoreResponse,
  });
}

/** Resolves with undefined if the lease does not exist. */
export function leaseTimeToLive(
  channel: Channel,
  lease: LeaseRef,
  options?: TimeToLiveOptions,
): Promise<LeaseTimeToLive | undefined> {
  return call(channel, Method.LeaseTimeToLive, options, {
    encode: () => encode('etcdserverpb.LeaseTimeToLiveRequest', { ID: toLeaseId(lease), keys: options?.keys ?? false }),
    decode: response => {
      const { TTL: ttl, grantedTTL, keys } = decode('etcdserverpb.LeaseTimeToLiveResponse', response);
      if (ttl < 0n) return undefined;
      return withText({
        ttlSeconds: Number(ttl),
        grantedTtlSeconds: Number(grantedTTL),
        keys: keys.map(decodeText),
        keyBytes: keys,
      });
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
  readonly #channel: Channel;
  readonly #keeper: LeaseKeeper;
  readonly #lost = new AbortController();
  #isKeptAlive = true;

  private constructor(channel: Channel, keeper: LeaseKeeper, grant: LeaseGrant) {
    this.id = grant.id;
    this.ttlSeconds = grant.ttlSeconds;
    this.#channel = channel;
    this.#keeper = keeper;
  }

  /** Grants a lease and starts renewing it. Applications call `client.lease()` instead. */
  static async grant(channel: Channel, keeper: LeaseKeeper, options: LeaseOptions): Promise<Lease> {
    const grantedAtMs = keeper.nowMs();
    const grant = await grantLease(channel, options);
    const lease = new Lease(channel, keeper, grant);
    keeper.keep(
      { id: lease.id, lost: (reason, cause) => lease.#markLost(reason, cause) },
      lease.ttlSeconds,
      grantedAtMs,
    );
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
   * Revokes the lease and deletes its keys in one revision. Succeeds even if the lease no longer exists. To keep the
   * keys for the rest of the TTL, use {@link Lease.release}.
   *
   * @param options - Abort signal and timeout.
   * @throws {@link EtcdError} if the request fails. The lease is then no longer renewed, and expires.
   */
  revoke(options?: CallOptions): Promise<void> {
    return withCallerStack(this.#revoke(options), options);
  }

  /** Stops renewing the lease. Its keys remain until the TTL expires. To delete them now, use {@link Lease.revoke}. */
  release(): void {
    if (this.#isKeptAlive) this.#keeper.release(this.id);
    this.#isKeptAlive = false;
  }

  /**
   * Reads the remaining TTL from the server.
   *
   * @param options - Whether to list the attached keys, and other options.
   * @returns The remaining and granted TTL, or undefined if the lease no longer exists.
   */
  timeToLive(options?: TimeToLiveOptions): Promise<LeaseTimeToLive | undefined> {
    return leaseTimeToLive(this.#channel, this.id, options);
  }

  /** Revokes the lease at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.revoke();
  }

  /** Returns `id`, as a decimal string, and `ttlSeconds` for `JSON.stringify`. */
  toJSON(): object {
    return { id: String(this.id), ttlSeconds: this.ttlSeconds };
  }

  async #revoke(options: CallOptions | undefined): Promise<void> {
    checkOptions(options, CALL_OPTIONS);
    const wasKeptAlive = this.#isKeptAlive;
    if (wasKeptAlive) this.#keeper.drop(this.id);
    this.#markLost('it was revoked');
    try {
      await revokeLease(this.#channel, this.id, options);
    } catch (error) {
      if (error instanceof EtcdError && error.code === GrpcCode.NotFound) return;
      // The lease may still exist, and must then expire.
      if (wasKeptAlive) this.#keeper.release(this.id);
      throw error;
    }
  }

  #markLost(reason: string, cause?: Error): void {
    this.#isKeptAlive = false;
    if (!this.#lost.signal.aborted) this.#lost.abort(new LeaseLostError(this.id, reason, cause));
  }
}
