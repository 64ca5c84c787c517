/**
 * Obtains and caches the auth token that all calls of a client share.
 *
 *     first call -> log in --token--> calls -- token rejected --> log in again --> retry the call
 *
 * Password hashing makes logins slow, so concurrent calls wait for the same login. A server with authentication
 * disabled issues no token. Calls are then sent without one, until the server requires it.
 */

import { EtcdErrorCode, etcdError } from '../../wire/errors.js';
import { EtcdError } from '../channel.js';
import { isTokenRejection } from '../retry/failure.js';

const PERMISSION_DENIED = etcdError(EtcdErrorCode.PermissionDenied).message;
const AUTH_NOT_ENABLED = etcdError(EtcdErrorCode.AuthNotEnabled).message;

/** The token of a client whose server does not require one. */
export const NO_TOKEN = '';

export class Login {
  readonly #logIn: () => Promise<string>;
  #token: string | undefined;
  #pendingLogin: Promise<string> | undefined;

  /** `logIn` must resolve with a token or reject with an EtcdError. */
  constructor(logIn: () => Promise<string>) {
    this.#logIn = logIn;
  }

  /**
   * Returns the current token or NO_TOKEN, and logs in if necessary. After a failed login, the next call tries again.
   */
  token(): string | Promise<string> {
    if (this.#token !== undefined) return this.#token;
    if (this.#pendingLogin !== undefined) return this.#pendingLogin;
    const login = this.#renew().finally(() => {
      if (this.#pendingLogin === login) this.#pendingLogin = undefined;
    });
    this.#pendingLogin = login;
    return login;
  }

  /** Makes the next call start another login instead of waiting for the pending one, whose token is still accepted. */
  abandon(): void {
    this.#pendingLogin = undefined;
  }

  /**
   * Returns true if a call was rejected only because of `token`, and discards it so that the next call logs in again.
   */
  isTokenError(error: EtcdError, token: string): boolean {
    // Authentication has been enabled since the login, and the call was attributed to the client certificate's user.
    const isLoginRequired = token === NO_TOKEN && error.message === PERMISSION_DENIED;
    if (!isLoginRequired && !isTokenRejection(error)) return false;
    if (this.#token === token) this.#token = undefined;
    return true;
  }

  async #renew(): Promise<string> {
    try {
      this.#token = await this.#logIn();
    } catch (error) {
      if (!(error instanceof EtcdError) || error.message !== AUTH_NOT_ENABLED) throw error;
      this.#token = NO_TOKEN;
    }
    return this.#token;
  }
}
