/**
 * The messages between host and member during a login. The member has the password hash; the host compares it.
 *
 *     AuthPassword   user name (UTF-8)                        ─> JSON: PasswordInfo, from a linearizable read
 *     Authenticate   f64 (LE) revision | InternalAuthenticateRequest ─> f64 (LE) auth revision | AuthenticateResponse
 *
 * Authenticate goes through the log, so that every member knows the token. `revision` comes from the PasswordInfo. If
 * users have changed since the password was compared, the response is ErrAuthOldRevision and the host retries, as etcd
 * does.
 */
import { decode, encode } from '../wire/schema.js';

/** A user's password record, as read by a member. */
export interface PasswordInfo {
  /** Whether auth is on. */
  readonly enabled: boolean;
  /** The bcrypt hash; empty if there is no such user or it has no password. */
  readonly hash: string;
  /** The user was created without a password and cannot log in with one. */
  readonly noPassword: boolean;
  /** The auth revision of this information. */
  readonly revision: number;
}

const REVISION_BYTES = 8;

export function encodePasswordInfo(info: PasswordInfo): Uint8Array {
  return Buffer.from(JSON.stringify(info), 'utf8');
}

/** Decodes the response to AuthPassword. */
export function decodePasswordInfo(reply: Uint8Array): PasswordInfo {
  return JSON.parse(Buffer.from(reply).toString('utf8')) as PasswordInfo;
}

/** Encodes Authenticate for a password that was valid at `revision`. `tokenPrefix` is empty without simple tokens. */
export function encodeAuthenticate(revision: number, name: string, tokenPrefix: string): Uint8Array {
  const request = encode('etcdserverpb.InternalAuthenticateRequest', { name, simple_token: tokenPrefix });
  return withRevision(revision, request);
}

/** Splits the payload of Authenticate, or of its response, into the revision and the message. */
export function splitRevision(bytes: Uint8Array): { revision: number; message: Uint8Array } {
  const revision = new DataView(bytes.buffer, bytes.byteOffset, REVISION_BYTES).getFloat64(0, true);
  return { revision, message: bytes.subarray(REVISION_BYTES) };
}

/** Prefixes a message with a revision. The inverse of splitRevision. */
export function withRevision(revision: number, message: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(REVISION_BYTES + message.length);
  new DataView(bytes.buffer).setFloat64(0, revision, true);
  bytes.set(message, REVISION_BYTES);
  return bytes;
}

/** Decodes the response to Authenticate: the auth revision for a signed token, and etcd's response. */
export function decodeAuthenticated(reply: Uint8Array) {
  const { revision, message } = splitRevision(reply);
  return { revision, response: decode('etcdserverpb.AuthenticateResponse', message) };
}
