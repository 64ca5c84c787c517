/**
 * Simple tokens: maps the token that a login returned to its user. Every member keeps all tokens in memory.
 *
 *   token = 16 random letters from the host, '.', the log index of the login
 *
 * A member knows a token once it has applied the login, and the index shows a lagging member that it must wait. A token
 * expires when it has not been used on this member for its TTL. It is also invalidated when its user is deleted, the
 * password changes, auth is disabled, or the process exits. Role changes do not affect it.
 *
 * The current time is that of the turn, in monotonic milliseconds, and is set by `advance`.
 */

/** How often expired tokens are removed (etcd: simpleTokenTTLResolution). */
const SWEEP_INTERVAL_MS = 1_000;

const DECIMAL = /^\d{1,20}$/;

interface Login {
  readonly userName: string;
  expiryMs: number;
}

export class SimpleTokens {
  readonly #ttlMs: number;
  readonly #logins = new Map<string, Login>();
  #nowMs = 0;
  #sweptMs = 0;

  constructor(ttlSeconds: number) {
    this.#ttlMs = ttlSeconds * 1_000;
  }

  get size(): number {
    return this.#logins.size;
  }

  /** Sets the time of the turn, which never decreases, and periodically removes expired tokens. */
  advance(nowMs: number): void {
    if (nowMs > this.#nowMs) this.#nowMs = nowMs;
    if (this.#logins.size === 0 || this.#nowMs - this.#sweptMs < SWEEP_INTERVAL_MS) return;
    this.#sweptMs = this.#nowMs;
    for (const [token, { expiryMs }] of this.#logins) if (expiryMs <= this.#nowMs) this.#logins.delete(token);
  }

  /** Yields every token with the name of its user. */
  *users(): Iterable<readonly [token: string, userName: string]> {
    for (const [token, { userName }] of this.#logins) yield [token, userName];
  }

  /** Registers the token of an applied login. */
  assign(token: string, userName: string): void {
    this.#logins.set(token, { userName, expiryMs: this.#nowMs + this.#ttlMs });
  }

  /** Returns the user of a valid token and resets its TTL. Returns undefined for an unknown or expired token. */
  use(token: string): string | undefined {
    const login = this.#logins.get(token);
    if (login === undefined || login.expiryMs <= this.#nowMs) return undefined;
    login.expiryMs = this.#nowMs + this.#ttlMs;
    return login.userName;
  }

  /** Invalidates all tokens of a user who was deleted or has a new password. */
  invalidateUser(userName: string): void {
    for (const [token, login] of this.#logins) if (login.userName === userName) this.#logins.delete(token);
  }

  clear(): void {
    this.#logins.clear();
  }
}

/** Returns the log index in a token, or undefined if the text is not a simple token. */
export function parseLoginIndex(token: string): number | undefined {
  const parts = token.split('.');
  const [, index = ''] = parts;
  return parts.length === 2 && DECIMAL.test(index) ? Number(index) : undefined;
}
