/**
 * Signed tokens, which the host creates at a login and verifies by itself.
 *
 *     { alg, typ } . { username, revision, exp } . signature        revision: the auth store's at the login
 *
 * Only the configured method is accepted, whatever the token's own header says. For an invalid or expired token the
 * result is undefined, and the member decides about its client.
 *
 * Only loaded if the cluster uses such tokens.
 */
import { createPrivateKey, createPublicKey, createSecretKey, type KeyObject } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { jwtVerify, SignJWT } from 'jose';
import { realClock } from '../../runtime/real-clock.js';
import type { StartError } from '../start-error.js';
import { type JwtOptions, refusal, type SignMethod, signMethods } from './token-options.js';

/** The content of a valid token. */
export interface VerifiedToken {
  readonly userName: string;
  /** The revision of the auth store when the token was signed. */
  readonly revision: number;
  /** When the token expires, by `JwtTokens.nowMs`; Infinity if it does not. */
  readonly validUntilMs: number;
}

/** The signing library refuses smaller keys. */
const rsaBitsMin = 2_048;

export class JwtTokens {
  /** How far `cluster.advance()` has moved the clock of the tokens ahead of the wall clock. */
  clockOffsetMs = 0;
  readonly #method: SignMethod;
  readonly #ttlMs: number;
  /** Undefined if the tokens are issued elsewhere and only verified here. */
  readonly #signingKey: KeyObject | undefined;
  readonly #readingKey: KeyObject;

  /** Reads the keys. Throws StartError if they are missing or do not fit the method. */
  constructor({ method, publicKeyPath, privateKeyPath, ttlMs }: JwtOptions) {
    this.#method = method;
    this.#ttlMs = ttlMs;
    const isSecret = signMethods[method].keyType === 'secret';
    const given = privateKeyPath === undefined ? undefined : readKey(privateKeyPath);
    const open = publicKeyPath === undefined || isSecret ? undefined : readKey(publicKeyPath);
    if (given === undefined && open === undefined) {
      throw refusal(`missing key data: ${method} needs ${isSecret ? 'priv-key' : 'priv-key or pub-key'}`);
    }
    if (isSecret) {
      this.#signingKey = createSecretKey(given as Buffer);
      this.#readingKey = this.#signingKey;
      return;
    }
    this.#signingKey = given && parsed(given, privateKeyPath as string, createPrivateKey, method);
    const derived = this.#signingKey && createPublicKey(this.#signingKey);
    const published = open && parsed(open, publicKeyPath as string, createPublicKey, method);
    if (derived !== undefined && published !== undefined && !derived.equals(published)) {
      throw refusal("public and private keys don't match");
    }
    this.#readingKey = (derived ?? published) as KeyObject;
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
    const expiresSeconds = Math.floor((this.nowMs + this.#ttlMs) / 1_000);
    return new SignJWT({ username: userName, revision })
      .setProtectedHeader({ alg: this.#method, typ: 'JWT' })
      .setExpirationTime(expiresSeconds)
      .sign(this.#signingKey as KeyObject);
  }

  /** The content of a token; undefined if it is not a token, is expired, or was not signed with the key. */
  async verify(token: string): Promise<VerifiedToken | undefined> {
    try {
      const options = { algorithms: [this.#method], currentDate: new Date(this.nowMs) };
      const { payload } = await jwtVerify(token, this.#readingKey, options);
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
  let bytes: Buffer;
  try {
    bytes = readFileSync(path);
  } catch (error) {
    throw refusal(`invalid auth options: cannot read ${path}: ${(error as NodeJS.ErrnoException).code}`);
  }
  if (bytes.length === 0) throw refusal(`missing key data: ${path} is empty`);
  return bytes;
}

function parsed(pem: Buffer, path: string, parse: (pem: Buffer) => KeyObject, method: SignMethod): KeyObject {
  const wanted = signMethods[method];
  let key: KeyObject;
  try {
    key = parse(pem);
  } catch {
    throw notFor(method, path);
  }
  const { namedCurve, modulusLength = 0 } = key.asymmetricKeyDetails ?? {};
  if (key.asymmetricKeyType !== wanted.keyType) throw notFor(method, path);
  if ('curve' in wanted && namedCurve !== wanted.curve) throw notFor(method, path);
  if (wanted.keyType === 'rsa' && modulusLength < rsaBitsMin) {
    throw refusal(`the RSA key in ${path} has ${modulusLength} bits; use one of at least ${rsaBitsMin}`);
  }
  return key;
}

function notFor(method: SignMethod, path: string): StartError {
  const wanted = signMethods[method];
  const kind = 'curve' in wanted ? `${wanted.keyType} key on the curve ${wanted.curve}` : `${wanted.keyType} key`;
  return refusal(`${path} holds no ${kind} in PEM, which ${method} needs`);
}
