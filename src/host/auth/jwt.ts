/**
 * JWTs, which the host signs at login and verifies without a member.
 *
 *     { alg, typ } . { username, revision, exp } . signature        revision: the auth store's at the login
 *
 * Only the configured method is accepted, regardless of the token's header. An invalid or expired token yields
 * undefined, and the member decides whether to reject the call.
 *
 * Only loaded if the cluster uses such tokens.
 */

import { createPrivateKey, createPublicKey, createSecretKey, type KeyObject } from 'node:crypto';
import { jwtVerify, SignJWT } from 'jose';
import type { StartError } from '../../base/start-error.js';
import { decodePem } from '../../base/text-encoding.js';
import { readBoundedFile } from '../../runtime/bounded-input.js';
import { CREDENTIAL_FILE } from '../../runtime/input-limits.js';
import { realClock } from '../../runtime/real-clock.js';
import { invalidTokenOption, type JwtOptions, SIGN_METHODS, type SignMethod } from './token-options.js';

/** The content of a valid token. */
interface VerifiedToken {
  readonly userName: string;
  /** The revision of the auth store when the token was signed. */
  readonly revision: number;
  /** When the token expires, by `JwtTokens.nowMs`; Infinity if it does not. */
  readonly validUntilMs: number;
}

/** The signing library rejects smaller keys. */
const RSA_BITS_MIN = 2_048;

export class JwtTokens {
  /** How far `cluster.advance()` and `expireAll` have moved the clock of the tokens ahead of the wall clock. */
  clockOffsetMs = 0;
  readonly #method: SignMethod;
  readonly #ttlMs: number;
  /** Undefined if the tokens are issued elsewhere and only verified here. */
  readonly #signingKey: KeyObject | undefined;
  readonly #verifyingKey: KeyObject;
  #issued = 0;

  /** Reads the keys. Throws StartError if they are missing or do not fit the method. */
  constructor({ method, publicKeyPath, privateKeyPath, ttlMs }: JwtOptions) {
    this.#method = method;
    this.#ttlMs = ttlMs;
    const isSecret = SIGN_METHODS[method].keyType === 'secret';
    const privatePem = privateKeyPath === undefined ? undefined : readKey(privateKeyPath);
    const publicPem = publicKeyPath === undefined || isSecret ? undefined : readKey(publicKeyPath);
    if (privatePem === undefined && publicPem === undefined) {
      throw invalidTokenOption(`missing key data: ${method} needs ${isSecret ? 'priv-key' : 'priv-key or pub-key'}`);
    }
    if (isSecret) {
      this.#signingKey = createSecretKey(privatePem as Buffer);
      this.#verifyingKey = this.#signingKey;
      return;
    }
    this.#signingKey = privatePem && parseKey(privatePem, privateKeyPath as string, createPrivateKey, method);
    const derived = this.#signingKey && createPublicKey(this.#signingKey);
    const published = publicPem && parseKey(publicPem, publicKeyPath as string, createPublicKey, method);
    if (derived !== undefined && published !== undefined && !derived.equals(published)) {
      throw invalidTokenOption("public and private keys don't match");
    }
    this.#verifyingKey = (derived ?? published) as KeyObject;
  }

  /** Whether there is a key to sign with. */
  get canSign(): boolean {
    return this.#signingKey !== undefined;
  }

  /** The time by which tokens expire, in milliseconds since 1970. */
  get nowMs(): number {
    return realClock.wallMs() + this.clockOffsetMs;
  }

  /** Creates a token for a user who has just logged in. */
  sign(userName: string, revision: number): Promise<string> {
    this.#issued += 1;
    const expiresSeconds = Math.floor((this.nowMs + this.#ttlMs) / 1_000);
    return new SignJWT({ username: userName, revision })
      .setProtectedHeader({ alg: this.#method, typ: 'JWT' })
      .setExpirationTime(expiresSeconds)
      .sign(this.#signingKey as KeyObject);
  }

  /** Moves the clock past the expiry of every issued token. Returns how many were issued since the last call. */
  expireAll(): number {
    const issued = this.#issued;
    this.#issued = 0;
    this.clockOffsetMs += this.#ttlMs;
    return issued;
  }

  /** The content of a token; undefined if it is not a token, is expired, or was not signed with the key. */
  async verify(token: string): Promise<VerifiedToken | undefined> {
    try {
      const options = { algorithms: [this.#method], currentDate: new Date(this.nowMs) };
      const { payload } = await jwtVerify(token, this.#verifyingKey, options);
      const { username, revision, exp } = payload;
      if (typeof username !== 'string' || typeof revision !== 'number') return undefined;
      if (!Number.isSafeInteger(Math.trunc(revision)) || revision < 0) return undefined;
      const validUntilMs = exp === undefined ? Number.POSITIVE_INFINITY : exp * 1_000;
      return { userName: username, revision: Math.trunc(revision), validUntilMs };
    } catch {
      return undefined;
    }
  }
}

function readKey(path: string): Buffer {
  const bytes = readBoundedFile(path, CREDENTIAL_FILE, ({ code }) =>
    invalidTokenOption(`invalid auth options: cannot read ${path}: ${code}`),
  );
  if (bytes.length === 0) throw invalidTokenOption(`missing key data: ${path} is empty`);
  return bytes;
}

function parseKey(bytes: Buffer, path: string, parse: (pem: string) => KeyObject, method: SignMethod): KeyObject {
  const required = SIGN_METHODS[method];
  let key: KeyObject;
  try {
    key = parse(decodePem(bytes, path));
  } catch {
    throw wrongKeyError(method, path);
  }
  const { namedCurve, modulusLength = 0 } = key.asymmetricKeyDetails ?? {};
  if (key.asymmetricKeyType !== required.keyType) throw wrongKeyError(method, path);
  if ('curve' in required && namedCurve !== required.curve) throw wrongKeyError(method, path);
  if (required.keyType === 'rsa' && modulusLength < RSA_BITS_MIN) {
    throw invalidTokenOption(`the RSA key in ${path} has ${modulusLength} bits; use one of at least ${RSA_BITS_MIN}`);
  }
  return key;
}

function wrongKeyError(method: SignMethod, path: string): StartError {
  const required = SIGN_METHODS[method];
  const kind =
    'curve' in required ? `${required.keyType} key on the curve ${required.curve}` : `${required.keyType} key`;
  return invalidTokenOption(`${path} contains no ${kind} in PEM format, which ${method} requires`);
}
