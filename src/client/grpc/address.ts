/** Parses the address of an endpoint. */
import { invalidOption } from '../arguments.js';

const DEFAULT_PORT = '2379';
const PORT_MAX = 65_535;

/** A TCP address. An IPv6 host has no brackets. */
export interface HostAndPort {
  readonly host: string;
  readonly port: number;
}

export interface Address {
  readonly target: HostAndPort | { readonly path: string };
  /** The value of HTTP's `:authority`. */
  readonly authority: string;
  /** Undefined if the address has no scheme. */
  readonly isSecure: boolean | undefined;
  readonly isLoopback: boolean;
}

/** Throws a TypeError for an invalid address. */
export function parseAddress(text: string): Address {
  const [, socketScheme, path] = /^(unixs?):(?:\/\/)?([^?#]+)$/.exec(text.trim()) ?? [];
  if (path !== undefined) {
    return { target: { path }, authority: 'localhost', isSecure: socketScheme === 'unixs', isLoopback: true };
  }
  const [, scheme, host, port = DEFAULT_PORT] =
    /^(?:(https?):\/\/)?(\[[0-9a-fA-F:.%]+\]|[^\s/:[\]]+)(?::(\d+))?\/?$/.exec(text.trim()) ?? [];
  if (host === undefined || Number(port) > PORT_MAX) {
    throw invalidOption(`"${text}" is not an endpoint; use host:port, http://host:port or unix:///path`);
  }
  return {
    target: { host: withoutBrackets(host), port: Number(port) },
    authority: `${host}:${port}`,
    isSecure: scheme === undefined ? undefined : scheme === 'https',
    isLoopback: /^(localhost|127(\.\d+){3}|\[::1\])$/i.test(host),
  };
}

/** Turns `[::1]` into `::1`. */
export function withoutBrackets(host: string): string {
  return host.replace(/^\[(.*)\]$/, '$1');
}
