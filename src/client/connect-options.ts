/** The options of `connect()` and their validation. */

import { utf8Encode } from '../base/bytes.js';
import { optionRules } from '../runtime/option-rules.js';
import {
  BOOLEAN,
  DURATION,
  isBytes,
  isObject,
  isRecord,
  mustBe,
  orNull,
  type Rule,
  STRING,
  UNCHECKED,
} from '../runtime/value-rules.js';
import { CLIENT_NAME_BYTES_MAX } from '../wire/request-hints.js';
import { checkOptions, invalidOption } from './arguments.js';

/** The TLS settings of a client. Certificates and keys are PEM, as a string or as bytes. */
export interface TlsOptions {
  /** The certificate authorities to trust. By default, those that Node.js trusts. */
  readonly ca?: string | Uint8Array;
  /** The client's certificate, for servers that require one. Needs `key`. */
  readonly cert?: string | Uint8Array;
  /** The private key of `cert`. */
  readonly key?: string | Uint8Array;
  /** The name that the server's certificate must have. By default, the endpoint's host. */
  readonly serverName?: string;
  /** Accepts any server certificate. For tests only: the server is not authenticated. */
  readonly insecureSkipVerify?: boolean;
}

/** The options of `connect()`. */
export interface ConnectOptions {
  /** `host:port`, `http://host:port`, `https://host:port` or `unix:///path`. The first reachable one is used. */
  readonly endpoints: string | readonly string[];
  /**
   * A name that kvorum shows next to the client's address, in `kvorum top`, traces and the log of slow requests. It has
   * 1 to 128 bytes of UTF-8, and need not be unique. etcd ignores it.
   */
  readonly name?: string | undefined;
  /**
   * Enables TLS for all endpoints except those with `http://` or `unix://`. If an endpoint has `https://` or `unixs://`,
   * the default is `{}`.
   */
  readonly tls?: TlsOptions;
  /** The user to log in as, if authentication is enabled. */
  readonly username?: string;
  /** The password of `username`. The client keeps it, to log in again when its token expires. */
  readonly password?: string;
  /**
   * How long a call tries to reach a server. Once the client has been connected, a call with a timeout tries until then.
   *
   * @default 5000
   */
  readonly connectTimeoutMs?: number;
  /**
   * The timeout of each request that has no `timeoutMs` of its own, including its retries; `timeoutMs: Infinity` exempts
   * a call. It does not limit watches, streams, or the wait for a lock or leadership. By default there is none.
   */
  readonly timeoutMs?: number;
}

/** The options that only kvorum's commands use. */
export interface InternalConnectOptions extends ConnectOptions {
  /** Runs before every attempt to connect. A rejection fails the attempt. */
  readonly checkEndpoint?: (endpoint: string) => Promise<void>;
  /** A token that calls carry, instead of one from a login. */
  readonly authToken?: string | undefined;
  /** The endpoints at which the client logs in if its own member is a learner, which serves no logins. */
  readonly loginEndpoints?: readonly string[] | undefined;
  readonly messageLimits?: MessageLimits | undefined;
  /** Ends the retries after `connectTimeoutMs` even if the call has time left, so that its error is the server's. */
  readonly failsEarly?: boolean;
}

/**
 * The largest messages that a call may send and receive, in bytes.
 *
 * @internal
 */
export interface MessageLimits {
  readonly sendBytes: number;
  readonly receiveBytes: number;
}

const ENDPOINTS: Rule = value => {
  if (typeof value === 'string') return undefined;
  if (!Array.isArray(value)) return mustBe('a string or an array of strings', value);
  if (value.length === 0) return 'is empty; add at least one host:port';
  const invalid = value.findIndex(endpoint => typeof endpoint !== 'string');
  if (invalid === -1) return undefined;
  const advice = isObject(value[invalid]) && 'endpoint' in value[invalid] ? 'pass its endpoint property' : '';
  return `at index ${invalid} ${mustBe('a string such as host:port', value[invalid], advice)}`;
};

const NAME: Rule = value => {
  if (typeof value !== 'string') return STRING(value);
  if (value === '') return 'is empty; omit it for no name';
  if (!value.isWellFormed()) return 'has a lone surrogate, which UTF-8 cannot encode; call toWellFormed() on it';
  const { length } = utf8Encode(value);
  if (length <= CLIENT_NAME_BYTES_MAX) return undefined;
  return `must be at most ${CLIENT_NAME_BYTES_MAX} bytes of UTF-8, not ${length}; shorten it`;
};

const PEM: Rule = value => {
  if (!isBytes(value)) return mustBe('PEM as a string or Uint8Array', value);
  const isPem = typeof value !== 'string' || value === '' || value.includes('-----BEGIN');
  return isPem ? undefined : 'is not PEM; pass the content of the file, not its path';
};

const CONNECT_OPTIONS = optionRules<InternalConnectOptions>({
  endpoints: ENDPOINTS,
  name: NAME,
  tls: UNCHECKED,
  username: STRING,
  password: STRING,
  connectTimeoutMs: orNull(DURATION),
  timeoutMs: value => (value === 0 ? 'must be above 0; omit it for no timeout' : DURATION(value)),
  checkEndpoint: UNCHECKED,
  authToken: UNCHECKED,
  loginEndpoints: UNCHECKED,
  messageLimits: UNCHECKED,
  failsEarly: UNCHECKED,
});

const TLS_OPTIONS = optionRules<TlsOptions & { files: unknown }>({
  ca: PEM,
  cert: PEM,
  key: PEM,
  serverName: STRING,
  insecureSkipVerify: orNull(BOOLEAN),
  // `cluster.tls` has this property too, and can be passed as it is.
  files: UNCHECKED,
});

/** Throws a TypeError for invalid options. The syntax of the endpoints is checked when they are parsed. */
export function checkConnectOptions(options: ConnectOptions): void {
  if (!isRecord(options)) {
    throw invalidOption(`options ${mustBe('an object', options, "write connect({ endpoints: 'host:port' })")}`);
  }
  checkOptions(options, CONNECT_OPTIONS);
  const { endpoints, tls, username, password = '' } = options;
  if (endpoints === undefined) throw invalidOption("endpoints is required; write connect({ endpoints: 'host:port' })");
  if (username === undefined && password !== '') throw invalidOption('password needs a username; add one');
  if (tls === undefined) return;
  if (!isRecord(tls)) throw invalidOption(`tls ${mustBe('an object', tls, 'use {} for the defaults, or omit it')}`);
  checkOptions(tls, TLS_OPTIONS, 'tls option');
  if ((tls.cert === undefined) !== (tls.key === undefined)) {
    throw invalidOption(`tls.cert and tls.key must be given together; add ${tls.cert === undefined ? 'cert' : 'key'}`);
  }
}

/** Returns the endpoints as a list, without the empty entries of stray commas. If all are empty, parsing rejects them. */
export function endpointsOf({ endpoints }: ConnectOptions): readonly string[] {
  const entries = typeof endpoints === 'string' ? endpoints.split(',') : endpoints;
  const given = entries.filter(endpoint => endpoint.trim() !== '');
  return given.length > 0 ? given : entries;
}
