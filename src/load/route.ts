/** The addresses, TLS settings and credentials with which the load generator reaches a cluster. */
import type { ConnectionOptions } from 'node:tls';
import type { TlsOptions } from '../client/connect-options.js';
import { type Address, parseAddress } from '../client/grpc/address.js';
import { tlsConnectionOptions } from '../client/grpc/tls.js';

/** The source of auth tokens. */
export interface TokenSource {
  /** Returns the current token, or an empty string if the cluster needs none. */
  token(): string | Promise<string>;
  /** Returns true if a request failed only because of `token`, which is then replaced. */
  isExpired(status: number, message: string, token: string): boolean;
}

export interface ClusterAccess {
  /** Endpoints in the forms that the client accepts. */
  readonly endpoints: readonly string[];
  readonly tls?: TlsOptions | undefined;
  readonly tokens?: TokenSource | undefined;
}

export interface Route {
  /** As the user wrote it. */
  readonly endpoint: string;
  readonly address: Address;
  /** Undefined for cleartext. */
  readonly tls: ConnectionOptions | undefined;
}

/** Parses an endpoint as the client does. Throws a TypeError for an invalid address, certificate or key. */
export function createRoute(endpoint: string, tls?: TlsOptions): Route {
  const address = parseAddress(endpoint);
  const isSecure = address.isSecure ?? tls !== undefined;
  return { endpoint, address, tls: isSecure ? tlsConnectionOptions(address, tls ?? {}) : undefined };
}
