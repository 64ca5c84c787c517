/**
 * Leases: keys that hang on one are gone when it is.
 *
 *     const lease = await client.lease({ ttlSeconds: 10 });
 *     await client.put('workers/7', 'up', { lease });
 *     lease.lost.addEventListener('abort', () => console.log(lease.lost.reason));
 *     await lease.revoke();                                   // its keys are deleted; or `await using lease = ...`
 *     lease.release();                                        // instead: its keys stay until the TTL has passed
 *
 * A lease is renewed three times a TTL until it is revoked, released or lost. `lost` is aborted, with LeaseLostError as
 * the reason, when the server does not know the lease any more, when it could not be renewed for its whole TTL, and
 * when it was revoked here. It is a signal: pass it to whatever must not go on without the lease.
 */

import { GrpcCode } from '../wire/errors.js';
import { Method } from '../wire/methods.js';
import { decode, encode } from '../wire/schema.js';
import { CALL_OPTIONS, CALL_RULES, checkOptions, invalidOption, optionRules } from './arguments.js';
import { call, noRequest, nothing, traced } from './call.js';
import type { CallOptions, Channel } from './channel.js';
import { EtcdError } from './channel.js';
import { decodeText, withJson, withText } from './display.js';
import { LeaseLostError } from './errors.js';
import type { LeaseKeeper } from './keep-alive.js';
import { FLAG, type LeaseRef, leaseIdOf } from './kv-requests.js';
import { ID, NON_NEGATIVE_INTEGER, orNull } from './rules.js';

export interface LeaseSettings {
  /** How long keys outlive the last renewal; servers raise what is less than some seconds. */
  readonly ttlSeconds: number;
  /** The id to give it; default: the server picks one. */
  readonly id?: bigint;
}

export interface LeaseOptions extends LeaseSettings, CallOptions {}

export interface TimeToLiveOptions extends CallOptions {
  /** Name the keys that hang on it too. */
  readonly keys?: boolean;
}

export interface LeaseGrant {
  readonly id: bigint;
  /** What the server granted. */
  readonly ttlSeconds: number;
}

export interface LeaseTimeToLive {
  /** Whole seconds left. */
  readonly ttlSeconds: number;
  readonly grantedTtlSeconds: number;
  /** Empty unless asked for. */
  readonly keys: readonly string[];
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
    encode: () => encode('etcdserverpb.LeaseGrantRequest', { TTL: ttlOf(options), ID: options.id ?? 0n }),
    decode: response => {
      const { ID: id, TTL: ttl } = decode('etcdserverpb.LeaseGrantResponse', response);
      return withJson({ id, ttlSeconds: Number(ttl) });
    },
    options: LEASE_OPTIONS,
  });
}

function ttlOf(options: LeaseOptions | undefined): number {
  const ttlSeconds = options?.ttlSeconds;
  if (ttlSeconds === undefined) throw invalidOption('ttlSeconds is required; pass { ttlSeconds: 10 }, for example');
  return ttlSeconds;
}

export function revokeLease(channel: Channel, lease: LeaseRef, options?: CallOptions): Promise<void> {
  return call(channel, Method.LeaseRevoke, options, {
    encode: () => encode('etcdserverpb.LeaseRevokeRequest', { ID: leaseIdOf(lease) }),
    decode: nothing,
  });
}

/** Undefined: there is no such lease. */
export function leaseTimeToLive(
  channel: Channel,
  lease: LeaseRef,
  options?: TimeToLiveOptions,
): Promise<LeaseTimeToLive | undefined> {
  return call(channel, Method.LeaseTimeToLive, options, {
    encode: () => encode('etcdserverpb.LeaseTimeToLiveRequest', { ID: leaseIdOf(lease), keys: options?.keys ?? false }),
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
    encode: noRequest,
    decode: response => withJson(decode('etcdserverpb.LeaseLeasesResponse', response).leases.map(({ ID }) => ID)),
  });
}

/** A lease that is kept alive. */
export class Lease implements AsyncDisposable {
  readonly id: bigint;
  /** As the server granted it. */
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

  /** Grants a lease and begins to keep it. */
  static async grant(channel: Channel, keeper: LeaseKeeper, options: LeaseOptions): Promise<Lease> {
    const grantedAtMs = keeper.nowMs();
    const grant = await grantLease(channel, options);
    const lease = new Lease(channel, keeper, grant);
    keeper.keep({ id: lease.id, lost: (how, cause) => lease.#lose(how, cause) }, lease.ttlSeconds, grantedAtMs);
    return lease;
  }

  /** Aborted once the lease must be taken as gone. */
  get lost(): AbortSignal {
    return this.#lost.signal;
  }

  /**
   * Ends the lease now: its keys are deleted, all in one revision. One that is gone already is no error. To keep the keys
   * for the rest of the TTL: `release`.
   */
  revoke(options?: CallOptions): Promise<void> {
    return traced(this.#revoke(options), options);
  }

  /**
   * Renews the lease no more, and does nothing else: its keys stay until the TTL has passed, and are deleted then. To
   * delete them now: `revoke`.
   */
  release(): void {
    if (this.#isKeptAlive) this.#keeper.release(this.id);
    this.#isKeptAlive = false;
  }

  /** What the server says is left; undefined: it does not know the lease. */
  timeToLive(options?: TimeToLiveOptions): Promise<LeaseTimeToLive | undefined> {
    return leaseTimeToLive(this.#channel, this.id, options);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.revoke();
  }

  toJSON(): object {
    return { id: String(this.id), ttlSeconds: this.ttlSeconds };
  }

  async #revoke(options: CallOptions | undefined): Promise<void> {
    checkOptions(options, CALL_OPTIONS);
    const wasKeptAlive = this.#isKeptAlive;
    if (wasKeptAlive) this.#keeper.drop(this.id);
    this.#lose('it was revoked');
    try {
      await revokeLease(this.#channel, this.id, options);
    } catch (error) {
      if (error instanceof EtcdError && error.code === GrpcCode.NotFound) return;
      // The lease may still exist, and must then expire.
      if (wasKeptAlive) this.#keeper.release(this.id);
      throw error;
    }
  }

  #lose(how: string, cause?: Error): void {
    this.#isKeptAlive = false;
    if (!this.#lost.signal.aborted) this.#lost.abort(new LeaseLostError(this.id, how, cause));
  }
}
