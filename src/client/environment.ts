/** Reads the options of `connect()` from etcdctl's variables, which `kvorum exec` sets too. An empty variable is unset. */
import { parseDurationMs } from '../base/duration.js';
import { parseGoBoolean } from '../base/go-format.js';
import { readPemFile } from '../runtime/pem-file.js';
import { invalidOption } from './arguments.js';
import type { InternalConnectOptions, TlsOptions } from './connect-options.js';

export interface Credentials {
  readonly username: string;
  readonly password: string;
}

/** Throws a TypeError for a missing or invalid variable, and a KvorumError for a file that is unreadable or not PEM. */
export function readConnectOptions(environment: NodeJS.ProcessEnv): InternalConnectOptions {
  const endpoints = environment.ETCDCTL_ENDPOINTS;
  if (!endpoints) {
    const remedy = "set it, run the program with kvorum exec, or write connect({ endpoints: 'host:port' })";
    throw invalidOption(`connect() has no options, and ETCDCTL_ENDPOINTS is not set; ${remedy}`);
  }
  const tls = readTls(environment);
  const connectTimeoutMs = readTimeout(environment, 'ETCDCTL_DIAL_TIMEOUT');
  const timeoutMs = readTimeout(environment, 'ETCDCTL_COMMAND_TIMEOUT');
  return {
    endpoints,
    ...(tls && { tls }),
    ...readLogin(environment),
    ...(connectTimeoutMs !== undefined && { connectTimeoutMs }),
    ...(timeoutMs !== undefined && { timeoutMs }),
  };
}

/** Splits etcdctl's `NAME[:PASSWORD]`. Returns undefined if there is no password in either argument. */
export function parseCredentials(user: string, password: string | undefined): Credentials | undefined {
  // With a separate password, a colon is part of the user name.
  if (password) return { username: user, password };
  const colon = user.indexOf(':');
  return colon === -1 ? undefined : { username: user.slice(0, colon), password: user.slice(colon + 1) };
}

/** Returns false for a token that cannot be the value of an HTTP header. */
export function isValidToken(token: string): boolean {
  return !/[^ -~]/.test(token);
}

function readLogin(environment: NodeJS.ProcessEnv): Credentials | { authToken: string } | undefined {
  const { ETCDCTL_AUTH_JWT_TOKEN: authToken, ETCDCTL_USER: user, ETCDCTL_PASSWORD: password } = environment;
  if (!isValidToken(authToken ?? ''))
    throw invalidOption('ETCDCTL_AUTH_JWT_TOKEN must be printable ASCII; set it to the token as it was issued');
  if (authToken) return { authToken };
  if (!user) return undefined;
  const credentials = parseCredentials(user, password);
  if (credentials !== undefined) return credentials;
  throw invalidOption(`no password for ETCDCTL_USER ${user}; set ETCDCTL_PASSWORD`);
}

function readTls(environment: NodeJS.ProcessEnv): TlsOptions | undefined {
  const { ETCDCTL_CACERT: ca, ETCDCTL_CERT: cert, ETCDCTL_KEY: key } = environment;
  if (!cert !== !key)
    throw invalidOption(`ETCDCTL_CERT and ETCDCTL_KEY must be set together; set ETCDCTL_${cert ? 'KEY' : 'CERT'}`);
  const insecureSkipVerify = readBoolean(environment, 'ETCDCTL_INSECURE_SKIP_TLS_VERIFY') === true;
  const requiresTls = readBoolean(environment, 'ETCDCTL_INSECURE_TRANSPORT') === false;
  if (!ca && !cert && !insecureSkipVerify && !requiresTls) return undefined;
  return {
    ...(ca && { ca: readPemFile('ETCDCTL_CACERT', ca, 'certificate') }),
    ...(cert && { cert: readPemFile('ETCDCTL_CERT', cert, 'certificate') }),
    ...(key && { key: readPemFile('ETCDCTL_KEY', key, 'private key') }),
    insecureSkipVerify,
  };
}

function readBoolean(environment: NodeJS.ProcessEnv, variable: string): boolean | undefined {
  const text = environment[variable];
  const value = text ? parseGoBoolean(text) : undefined;
  if (text && value === undefined)
    throw invalidOption(`${variable} must be true or false, not ${JSON.stringify(text)}`);
  return value;
}

function readTimeout(environment: NodeJS.ProcessEnv, variable: string): number | undefined {
  const text = environment[variable];
  if (!text) return undefined;
  const timeoutMs = parseDurationMs(text);
  if (timeoutMs !== undefined && timeoutMs > 0) return timeoutMs;
  throw invalidOption(`${variable} must be a positive duration such as 5s, not ${JSON.stringify(text)}`);
}
