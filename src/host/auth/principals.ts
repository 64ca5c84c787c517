/**
 * Finds out who makes a call: by a token in its metadata, or else by the client's certificate. transport/principal.ts
 * encodes the result for the member.
 *
 *     call -> metadata.memo            for the same head as before
 *          -> text of the token -> map  for a token that was seen before
 *          -> a signed token             verified once, then remembered until it expires
 *
 * A token that is not a valid signed one is passed to the member, which knows or refuses it. Nothing is decided here.
 */

import { encodeClaimsPrincipal, encodeCommonNamePrincipal, encodeTokenPrincipal } from '../../transport/principal.js';
import type { Call, Metadata } from '../grpc/call.js';
import type { HostAuth } from './host-auth.js';
import type { JwtTokens } from './jwt.js';

/** An identity as sent over the ring; undefined if there is none. */
export type EncodedPrincipal = Uint8Array | undefined;

interface Known {
  readonly principal: EncodedPrincipal;
  /** By the clock of the tokens. */
  readonly validUntilMs: number;
}

const forEver = Number.POSITIVE_INFINITY;
const nobody: Known = { principal: undefined, validUntilMs: forEver };
const bearer = 'Bearer ';

/** How many tokens and certificates an endpoint remembers. The least recently used one is dropped first. */
export const principalsMax = 1_024;

/** The principals of one endpoint. */
export class Principals {
  readonly #tokens: JwtTokens | undefined;
  readonly #commonNames: boolean;
  readonly #known = new Map<string, Known>();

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
    const known = metadata.memo as Known | undefined;
    if (known !== undefined && this.#isValid(known)) return known.principal;
    const token = tokenOf(metadata);
    if (token !== undefined) return this.#ofToken(token, metadata);
    const counts = this.#commonNames && metadata.get('grpcgateway-accept') === undefined;
    const name = counts ? peer.commonName : undefined;
    const made = name === undefined ? nobody : this.#ofCommonName(name);
    metadata.memo = made;
    return made.principal;
  }

  #ofToken(token: string, metadata: Metadata): EncodedPrincipal | Promise<EncodedPrincipal> {
    const key = `t${token}`;
    const known = this.#find(key);
    if (known !== undefined) {
      metadata.memo = known;
      return known.principal;
    }
    const asItIs: Known = { principal: encodeTokenPrincipal(token), validUntilMs: forEver };
    if (this.#tokens === undefined) {
      metadata.memo = this.#remember(key, asItIs);
      return asItIs.principal;
    }
    return this.#verified(this.#tokens, token, key, metadata, asItIs);
  }

  async #verified(
    tokens: JwtTokens,
    token: string,
    key: string,
    metadata: Metadata,
    asItIs: Known,
  ): Promise<EncodedPrincipal> {
    const verified = await tokens.verify(token);
    if (verified === undefined) return asItIs.principal;
    const { userName, revision, validUntilMs } = verified;
    const known: Known = { principal: encodeClaimsPrincipal(userName, revision), validUntilMs };
    metadata.memo = this.#remember(key, known);
    return known.principal;
  }

  #ofCommonName(name: string): Known {
    const key = `n${name}`;
    return (
      this.#find(key) ?? this.#remember(key, { principal: encodeCommonNamePrincipal(name), validUntilMs: forEver })
    );
  }

  #find(key: string): Known | undefined {
    const known = this.#known.get(key);
    if (known === undefined) return undefined;
    this.#known.delete(key);
    if (!this.#isValid(known)) return undefined;
    this.#known.set(key, known);
    return known;
  }

  /** The clock is only read for tokens that expire. */
  #isValid({ validUntilMs }: Known): boolean {
    return validUntilMs === forEver || (this.#tokens !== undefined && this.#tokens.nowMs < validUntilMs);
  }

  #remember(key: string, known: Known): Known {
    this.#known.set(key, known);
    if (this.#known.size > principalsMax) this.#known.delete(this.#known.keys().next().value as string);
    return known;
  }
}

/** The token of a call. An empty one counts. */
function tokenOf(metadata: Metadata): string | undefined {
  const token = metadata.get('token') ?? metadata.get('authorization');
  return token?.startsWith(bearer) ? token.slice(bearer.length) : token;
}

/** The identity for a token from a login; undefined without a token. */
export async function principalOf(auth: HostAuth, token: string | undefined): Promise<EncodedPrincipal> {
  if (token === undefined) return undefined;
  const verified = await auth.tokens?.verify(token);
  return verified === undefined
    ? encodeTokenPrincipal(token)
    : encodeClaimsPrincipal(verified.userName, verified.revision);
}
