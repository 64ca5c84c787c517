/**
 * The identity of a call's client, as determined by the host. The host sends it with the Open record, and the member
 * authorizes the call.
 *
 *     Open with FLAG_PRINCIPAL: u16 length (LE) | u8 kind | data, depending on the kind | the request
 *         token:      the text as the client sent it (simple, or a JWT that is not valid)
 *         claims:     f64 (LE) auth revision | user name (a JWT that was verified)
 *         commonName: the CN of a verified client certificate
 *
 * The host encodes this prefix once per token or certificate and sends it before every request of that client. A call
 * without an identity has neither prefix nor flag. All texts are UTF-8.
 */
import { assert } from '../base/assert.js';

const PrincipalKind = { none: 0, token: 1, claims: 2, commonName: 3 } as const;
type PrincipalKind = (typeof PrincipalKind)[keyof typeof PrincipalKind];

/** A principal as the member sees it. */
export interface Principal {
  /** `server` means a request of the server itself, which needs no permission. */
  readonly kind: 'token' | 'claims' | 'commonName' | 'server';
  /** The token, or the name of the user. */
  readonly text: string;
  /** The auth revision that was current when the claims were signed; 0 for other kinds. */
  readonly revision: number;
}

/** Size of the length field before a principal. */
const LENGTH_BYTES = 2;
const REVISION_BYTES = 8;
/** A longer token cannot be valid, so it is truncated. */
const PRINCIPAL_BYTES_MAX = 0xffff;

const encoder = new TextEncoder();
/** A leading U+FEFF is part of a name. Without it, the name would be that of another user. */
const decoder = new TextDecoder('utf-8', { ignoreBOM: true });

/** Encodes the prefix for a token. */
export function encodeTokenPrincipal(token: string): Uint8Array {
  return encodePrincipal(PrincipalKind.token, encoder.encode(token));
}

/** Encodes the prefix for a verified JWT. `revision` is the auth revision in its claims. */
export function encodeClaimsPrincipal(userName: string, revision: number): Uint8Array {
  const name = encoder.encode(userName);
  const text = new Uint8Array(REVISION_BYTES + name.length);
  new DataView(text.buffer).setFloat64(0, revision, true);
  text.set(name, REVISION_BYTES);
  return encodePrincipal(PrincipalKind.claims, text);
}

/** Encodes the prefix for a verified client certificate with this common name. */
export function encodeCommonNamePrincipal(commonName: string): Uint8Array {
  return encodePrincipal(PrincipalKind.commonName, encoder.encode(commonName));
}

function encodePrincipal(kind: PrincipalKind, text: Uint8Array): Uint8Array {
  const truncated = text.subarray(0, PRINCIPAL_BYTES_MAX - 1);
  const prefix = new Uint8Array(LENGTH_BYTES + 1 + truncated.length);
  new DataView(prefix.buffer).setUint16(0, 1 + truncated.length, true);
  prefix[LENGTH_BYTES] = kind;
  prefix.set(truncated, LENGTH_BYTES + 1);
  return prefix;
}

/** Returns the number of bytes in `payload` before the request. */
export function principalBytes(payload: Uint8Array): number {
  assert(payload.length > LENGTH_BYTES, 'payload is too short to contain a principal', { bytes: payload.length });
  return LENGTH_BYTES + (payload[0] as number) + 256 * (payload[1] as number);
}

/** Decodes the principal at the start of `payload`, which may be shared memory. */
export function decodePrincipal(payload: Uint8Array): Principal {
  const kind = payload[LENGTH_BYTES];
  // Copied, because text cannot be decoded from shared memory.
  const text = payload.slice(LENGTH_BYTES + 1, principalBytes(payload));
  if (kind === PrincipalKind.token) return { kind: 'token', text: decoder.decode(text), revision: 0 };
  if (kind === PrincipalKind.commonName) return { kind: 'commonName', text: decoder.decode(text), revision: 0 };
  assert(kind === PrincipalKind.claims && text.length >= REVISION_BYTES, 'invalid principal kind', { kind });
  const revision = new DataView(text.buffer, text.byteOffset).getFloat64(0, true);
  return { kind: 'claims', text: decoder.decode(text.subarray(REVISION_BYTES)), revision };
}

/** The server itself. */
export const SERVER_PRINCIPAL: Principal = { kind: 'server', text: '', revision: 0 };

/** Returns a principal for the same user that a change of the auth revision does not invalidate. */
export function withoutAuthRevision(encoded: Uint8Array): Uint8Array {
  const { kind, text } = decodePrincipal(encoded);
  return kind === 'claims' ? encodeCommonNamePrincipal(text) : encoded;
}
