/**
 * The host's part of auth, created once per cluster: signed tokens and password hashing. The members check permissions.
 * The host identifies the caller (principals.ts) and keeps passwords away from the members (password-calls.ts).
 */
import type { Logger } from 'pino';
import { lazyImport } from '../../runtime/lazy-import.js';
import { ThrottledLog } from '../../runtime/throttled-log.js';
import type { JwtTokens } from './jwt.js';
import type { TokenOptions } from './token-options.js';
import { TokenUsers } from './token-users.js';

const loadJwt = lazyImport(() => import('./jwt.js'));

/** The host's part of a cluster's options. */
export interface AuthSettings {
  readonly tokens: TokenOptions;
  readonly bcryptCost: number;
  /** Whether client certificates name users (etcd's --client-cert-auth). */
  readonly commonNames: boolean;
}

export interface HostAuth {
  /** Signed tokens; undefined if the members issue simple ones. */
  readonly tokens: JwtTokens | undefined;
  readonly bcryptCost: number;
  readonly commonNames: boolean;
  /** The users of tokens; absent where no client logs in. */
  readonly users?: TokenUsers;
  /** The log for failed logins. */
  readonly log: Pick<ThrottledLog, 'warn'>;
}

/** Reads the keys for signed tokens, if there are any. Rejects with StartError. */
export async function prepareAuth({ tokens, ...settings }: AuthSettings, logger: Logger): Promise<HostAuth> {
  const rest = { ...settings, users: new TokenUsers(), log: new ThrottledLog(logger) };
  if (tokens === undefined) return { tokens, ...rest };
  const { JwtTokens } = await loadJwt();
  return { tokens: new JwtTokens(tokens), ...rest };
}
