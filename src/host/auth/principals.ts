/**
 * Identifies the caller by the token in a call's metadata, or else by the client certificate. transport/principal.ts
 * encodes the result for the member.
 *
 *     call -> metadata.memo            for the same head as before
 *          -> text of the token -> map  for a token that was seen before
 *          -> a signed token             verified once, then remembered until it expires
 *
 * Any token other than a valid JWT is passed to the member, which accepts or rejects it. No access is decided here.
 */

import { encodeClaimsPrincipal, encodeCommonNamePrincipal, encodeTokenPrincipal } from '../../transport/principal.js';
import type { Call, Metadata } from '../grpc/call.js';
import type { HostAuth } from './host-auth.js';
import type { JwtTokens } from './jwt.js';

/** An identity as sent over the ring; undefined if there is none. */
export type EncodedPrincipal = Uint8Array | undefined;

interface CachedPrincipal {
  readonly principal: EncodedPrincipal;
  /** Expiry, on the clock of `JwtTokens.nowMs`. */
  readonly validUntilMs: number;
}

const noExpiry = Number.POSITIVE_INFINITY;
const ANONYMOUS: CachedPrincipal = { principal: undefined, validUntilMs: noExpiry };
const BEARER_PREFIX = 'Bearer ';

/** Capacity of an endpoint's LRU cache of tokens and certificates. */
export const PRINCIPALS_MAX = 1_024;

/** The principals of one endpoint. */
export class Principals {
  readonly #tokens: JwtTokens | undefined;
  readonly #commonNames: boolean;
  readonly #cache = new Map<string, CachedPrincipal>();

  /**
   * `tokens` verifies signed tokens; undefined if tokens are simple. With `commonNames`, a certificate names its
   * client's user (etcd's --client-cert-auth). Otherwise a certificate only lets the client connect.
   */
  constructor({ tokens, commonNames }: Pick<HostAuth, 'tokens' | 'commonNames'>) {
    this.#tokens = tokens;
    this.#commonNames = commonNames;
  }

  /** The identity of a call. While a signed token is verified it is a promise, which never rejects. */
  of({ metadata, peer }: Call): EncodedPrincipal | Promise<EncodedPrincipal> {
    const cached = metadata.memo as CachedPrincipal | undefined;
    if (cached !== undefined && this.#isValid(cached)) return cached.principal;
    const token = tokenOf(metadata);
    if (token !== undefined) return this.#ofToken(token, metadata);
    const usesCertificate = this.#commonNames && metadata.get('grpcgateway-accept') === undefined;
    const name = usesCertificate ? peer.commonName : undefined;
    const entry = name === undefined ? ANONYMOUS : this.#ofCommonName(name);
    metadata.memo = entry;
    return entry.principal;
  }

  #ofToken(token: string, metadata: Metadata): EncodedPrincipal | Promise<EncodedPrincipal> {
    const key = `t${token}`;
    const cached = this.#find(key);
    if (cached !== undefined) {
      metadata.memo = cached;
      return cached.principal;
    }
    const unverified: CachedPrincipal = { principal: encodeTokenPrincipal(token), validUntilMs: noExpiry };
    if (this.#tokens === undefined) {
      metadata.memo = this.#remember(key, unverified);
      return unverified.principal;
    }
    return this.#verify(this.#tokens, token, key, metadata, unverified);
  }

  async #verify(
    tokens: JwtTokens,
    token: string,
    key: string,
    metadata: Metadata,
    unverified: CachedPrincipal,
  ): Promise<EncodedPrincipal> {
    const verified = await tokens.verify(token);
    if (verified === undefined) return unverified.principal;
    const { userName, revision, validUntilMs } = verified;
    const cached: CachedPrincipal = { principal: encodeClaimsPrincipal(userName, revision), validUntilMs };
    metadata.memo = this.#remember(key, cached);
    return cached.principal;
  }

  #ofCommonName(name: string): CachedPrincipal {
    const key = `n${name}`;
    return (
      this.#find(key) ?? this.#remember(key, { principal: encodeCommonNamePrincipal(name), validUntilMs: noExpiry })
    );
  }

  #find(key: string): CachedPrincipal | undefined {
    const cached = this.#cache.get(key);
    if (cached === undefined) return undefined;
    this.#cache.delete(key);
    if (!this.#isValid(cached)) return undefined;
    this.#cache.set(key, cached);
    return cached;
  }

  /** The clock is only read for tokens that expire. */
  #isValid({ validUntilMs }: CachedPrincipal): boolean {
    return validUntilMs === noExpiry || (this.#tokens !== undefined && this.#tokens.nowMs < validUntilMs);
  }

  #remember(key: string, cached: CachedPrincipal): CachedPrincipal {
    this.#cache.set(key, cached);
    if (this.#cache.size > PRINCIPALS_MAX) this.#cache.delete(this.#cache.keys().next().value as string);
    return cached;
  }
}

/** Returns the token of a call. An empty string counts as a token. */
function tokenOf(metadata: Metadata): string | undefined {
  const token = metadata.get('token') ?? metadata.get('authorization');
  return token?.startsWith(BEARER_PREFIX) ? token.slice(BEARER_PREFIX.length) : token;
}

/** The identity for a token from a login; undefined without a token. */
export async function principalOf(auth: HostAuth, token: string | undefined): Promise<EncodedPrincipal> {
  if (token === undefined) return undefined;
  const verified = await auth.tokens?.verify(token);
  return verified === undefined
    ? encodeTokenPrincipal(token)
    : encodeClaimsPrincipal(verified.userName, verified.revision);
}
