/**
 * etcd's --auth-token: the kind of tokens that a login returns.
 *
 *     simple                                                              random letters that only the members know
 *     jwt,sign-method=RS256,pub-key=FILE,priv-key=FILE,ttl=10m            signed; the public key is enough to verify them
 *
 * The errors contain etcd's words: `invalid auth options`, `invalid auth signature method`.
 */

import { parseDurationMs } from '../config/duration.js';
import { nameOf } from '../config/option-names.js';
import { invalidOption, type StartError } from '../start-error.js';

/** The signature methods for JWTs, by their names in RFC 7518, with the kind of key for each. */
export const signMethods = {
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
export type SignMethod = keyof typeof signMethods;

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
const ttlDefaultMs = 5 * 60 * 1000;
const known: ReadonlySet<string> = new Set(['sign-method', 'pub-key', 'priv-key', 'ttl']);

/** Parses `simple` or `jwt,name=value,…` without reading the files. Throws StartError. */
export function parseTokenOptions(text: string): TokenOptions {
  const [kind, ...pairs] = text.split(',');
  const options = new Map<string, string>();
  for (const pair of pairs) {
    const [name = '', value, more] = pair.split('=');
    if (value === undefined || more !== undefined) throw refusal(`invalid auth options: ${pair} is not name=value`);
    if (options.has(name)) throw refusal(`invalid auth options: ${name} is given twice`);
    options.set(name, value);
  }
  if (kind === 'simple') return undefined;
  if (kind !== 'jwt') throw refusal(`invalid auth options: ${kind} is neither simple nor jwt`);
  const unknown = [...options.keys()].find(name => !known.has(name));
  if (unknown !== undefined) {
    throw refusal(`invalid auth options: unknown JWT option ${unknown}; there are ${[...known].join(', ')}`);
  }
  return {
    method: methodOf(options.get('sign-method')),
    publicKeyPath: options.get('pub-key') || undefined,
    privateKeyPath: options.get('priv-key') || undefined,
    ttlMs: ttlOf(options.get('ttl')),
  };
}

/** A StartError about --auth-token. */
export function refusal(text: string): StartError {
  return invalidOption(`${nameOf('authToken')}: ${text}`);
}

function methodOf(name: string | undefined): SignMethod {
  if (name !== undefined && Object.hasOwn(signMethods, name)) return name as SignMethod;
  const methods = Object.keys(signMethods).join(', ');
  const wrong = name === undefined ? 'sign-method is missing' : `sign-method ${name} is none`;
  throw refusal(`invalid auth signature method: ${wrong}; use one of ${methods}`);
}

function ttlOf(text: string | undefined): number {
  if (text === undefined || text === '') return ttlDefaultMs;
  const ttlMs = parseDurationMs(text);
  if (ttlMs === undefined || ttlMs < 1_000) {
    throw refusal(`invalid auth options: ttl is a duration of at least 1s, like 10m, not ${text}`);
  }
  return ttlMs;
}
