/** Parses the address of an endpoint. */
import { invalidOption } from '../arguments.js';

const DEFAULT_PORT = 2379;
const PORT_MAX = 65_535;

/** A TCP address. An IPv6 host has no brackets. */
export interface HostAndPort {
  readonly host: string;
  readonly port: number;
}

/** A TCP address or a Unix socket. */
export type Target = HostAndPort | { readonly path: string };

export interface Address {
  readonly target: Target;
  /** The value of HTTP's `:authority`. */
  readonly authority: string;
  /** Undefined if the address has no scheme. */
  readonly isSecure: boolean | undefined;
  readonly isLoopback: boolean;
}

const UNIX_SOCKET = /^(unixs?):(?:\/\/)?([^?#]+)$/;
/** As in Go, the user, path, query and fragment of a URL are ignored. */
const HTTP_URL = /^(https?):\/\/(?:[^\s/?#]*@)?([^/?#]*)(?:[/?#]\S*)?$/i;
const HOST_AND_PORT = /^(\[[0-9a-f:.]+(?:%[^\s\]]+)?\]|[^\s/:[\]]*)(?::(\d+))?\/?$/i;

/** Accepts the spellings of etcd's Go client, and a host without a port. Throws a TypeError for an invalid address. */
export function parseAddress(text: string): Address {
  const [, socketScheme, path] = UNIX_SOCKET.exec(text.trim()) ?? [];
  if (path !== undefined) {
    return { target: { path }, authority: 'localhost', isSecure: socketScheme === 'unixs', isLoopback: true };
  }
  const [, scheme, hostAndPort = text.trim()] = HTTP_URL.exec(text.trim()) ?? [];
  // A URL escapes the percent sign of an IPv6 zone.
  const [, givenHost, givenPort] = HOST_AND_PORT.exec(scheme ? hostAndPort.replace('%25', '%') : hostAndPort) ?? [];
  const port = Number(givenPort ?? DEFAULT_PORT);
  if ((!givenHost && givenPort === undefined) || port > PORT_MAX) {
    throw invalidOption(`"${text}" is not an endpoint; use host:port, http://host:port or unix:///path`);
  }
  const host = givenHost || 'localhost';
  return {
    target: { host: withoutBrackets(host), port },
    authority: `${host}:${givenPort ?? port}`,
    isSecure: scheme === undefined ? undefined : scheme.toLowerCase() === 'https',
    isLoopback: /^(localhost|127(\.\d+){3}|\[(::ffff:127(\.\d+){3}|[0:]+:0*1)\])$/i.test(host),
  };
}

/** Turns `[::1]` into `::1`. */
export function withoutBrackets(host: string): string {
  return host.replace(/^\[(.*)\]$/, '$1');
}
