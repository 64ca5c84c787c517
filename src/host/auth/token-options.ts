/**
 * etcd's --auth-token: the kind of tokens that a login returns.
 *
 *     simple                                                              random letters that only the members know
 *     jwt,sign-method=RS256,pub-key=FILE,priv-key=FILE,ttl=10m            signed; the public key is enough to verify them
 *
 * The errors contain etcd's texts: `invalid auth options`, `invalid auth signature method`.
 */

import { parseDurationMs } from '../../base/duration.js';
import { invalidOption, type StartError } from '../../base/start-error.js';
import { nameOf } from '../config/option-names.js';

/** The signature methods for JWTs, by their names in RFC 7518, with the kind of key for each. */
export const SIGN_METHODS = {
  RS256: { keyType: 'rsa' },
  RS384: { keyType: 'rsa' },
  RS512: { keyType: 'rsa' },
  PS256: { keyType: 'rsa' },
  PS384: { keyType: 'rsa' },
  PS512: { keyType: 'rsa' },
  ES256: { keyType: 'ec', curve: 'prime256v1' },
  ES384: { keyType: 'ec', curve: 'secp384r1' },
  ES512: { keyType: 'ec', curve: 'secp521r1' },
  EdDSA: { keyType: 'ed25519' },
  HS256: { keyType: 'secret' },
  HS384: { keyType: 'secret' },
  HS512: { keyType: 'secret' },
} as const;
export type SignMethod = keyof typeof SIGN_METHODS;

export interface JwtOptions {
  readonly method: SignMethod;
  /** The paths of the key files; undefined if not given. */
  readonly publicKeyPath: string | undefined;
  readonly privateKeyPath: string | undefined;
  readonly ttlMs: number;
}

/** Undefined for simple tokens. */
export type TokenOptions = JwtOptions | undefined;

/** etcd's default. */
const TTL_DEFAULT_MS = 5 * 60 * 1000;
export const JWT_TTL_MIN_MS = 1_000;
export const JWT_OPTION_NAMES: ReadonlySet<string> = new Set(['sign-method', 'pub-key', 'priv-key', 'ttl']);

/** Parses `simple` or `jwt,name=value,…` without reading the files. Throws StartError. */
export function parseTokenOptions(text: string): TokenOptions {
  const [kind, ...pairs] = text.split(',');
  const options = new Map<string, string>();
  for (const pair of pairs) {
    const [name = '', value, more] = pair.split('=');
    if (value === undefined || more !== undefined)
      throw invalidTokenOption(`invalid auth options: ${pair} is not name=value`);
    if (options.has(name)) throw invalidTokenOption(`invalid auth options: duplicate option ${name}`);
    options.set(name, value);
  }
  if (kind === 'simple') return undefined;
  if (kind !== 'jwt') throw invalidTokenOption(`invalid auth options: token type must be simple or jwt, got "${kind}"`);
  const unknown = [...options.keys()].find(name => !JWT_OPTION_NAMES.has(name));
  if (unknown !== undefined) {
    throw invalidTokenOption(
      `invalid auth options: unknown JWT option ${unknown}; valid options are ${[...JWT_OPTION_NAMES].join(', ')}`,
    );
  }
  return {
    method: parseSignMethod(options.get('sign-method')),
    publicKeyPath: options.get('pub-key') || undefined,
    privateKeyPath: options.get('priv-key') || undefined,
    ttlMs: parseTtl(options.get('ttl')),
  };
}

/** A StartError about --auth-token. */
export function invalidTokenOption(text: string): StartError {
  return invalidOption(`${nameOf('authToken')}: ${text}`);
}

function parseSignMethod(name: string | undefined): SignMethod {
  if (name !== undefined && Object.hasOwn(SIGN_METHODS, name)) return name as SignMethod;
  const methods = Object.keys(SIGN_METHODS).join(', ');
  const wrong = name === undefined ? 'sign-method is missing' : `unknown sign-method ${name}`;
  throw invalidTokenOption(`invalid auth signature method: ${wrong}; use one of ${methods}`);
}

function parseTtl(text: string | undefined): number {
  if (text === undefined || text === '') return TTL_DEFAULT_MS;
  const ttlMs = parseDurationMs(text);
  if (ttlMs === undefined || ttlMs < JWT_TTL_MIN_MS) {
    throw invalidTokenOption(`invalid auth options: ttl must be a duration of at least 1s, such as 10m, got ${text}`);
  }
  return ttlMs;
}
