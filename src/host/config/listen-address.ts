/**
 * The address of an endpoint: a TCP port or a unix socket, given by its URL.
 *
 *     http://127.0.0.1:2379   https://[::1]:2379   unix:///run/etcd.sock   unixs:///run/etcd.sock (with TLS)
 */

import { invalidOption } from '../../base/start-error.js';
import { currentPath } from '../../runtime/base-directory.js';
import { platform } from '../../runtime/platform.js';
import { reachableHost } from './connection-limits.js';
import { nameOf } from './option-names.js';

export interface ListenAddress {
  /** For a unix socket `localhost`, which its clients expect as the server's name. */
  readonly host: string;
  /** 0 for a free port, and for every unix socket. */
  readonly port: number;
  /** The file of a unix socket; undefined for TCP. */
  readonly path?: string;
  /** The directory of a relative `path`, which stays relative in the URL. By default, the working directory. */
  readonly baseDirectory?: string;
  /** Whether the endpoint uses TLS. */
  readonly secure: boolean;
  /** Whether the address serves clients with and without TLS. `secure` is then the scheme of its first URL. */
  readonly hasBothSchemes?: boolean;
  /** If the port is in use, take the next free one. */
  readonly orNextFree?: boolean;
  /** With port 0: the ports to try before any other, because the listener had them in earlier runs. */
  readonly earlierPorts?: readonly number[];
  /** Whether the listener was bound with port 0, and so has chosen `port` itself. */
  readonly isPortChosen?: boolean;
}

/** The options that hold URLs. */
export type UrlOption = 'listenClientUrls' | 'advertiseClientUrls' | 'listenMetricsUrls' | 'listenPeerUrls';

/** The longest path of a unix socket. Node would silently truncate a longer one. */
const PATH_BYTES_MAX = platform.socketPathBytesMax;

/** Parses a client URL. Throws StartError. */
export function parseClientUrl(text: string, option: UrlOption = 'listenClientUrls'): ListenAddress {
  const url = text.trim();
  const socket = /^unix(s?):(?:\/\/|(?=\/(?!\/)))([^?#]+)$/i.exec(url);
  if (socket !== null) return socketAddress(socket[2] as string, socket[1] !== '', text, option);
  const match = /^http(s?):\/\/(\[[0-9a-fA-F:.]+\]|[^:/?#[\]]+):(\d+)\/?$/i.exec(url);
  if (match === null) {
    const [kind, port] = option === 'listenPeerUrls' ? ['peer', 2380] : ['client', 2379];
    throw invalidOption(`${nameOf(option)}: ${text} is not a ${kind} URL; write http://127.0.0.1:${port}`);
  }
  const host = (match[2] as string).replace(/^\[|\]$/g, '');
  return checkedPort({ host, port: Number(match[3]), secure: match[1] !== '' }, text, option);
}

/** Parses the URL of an endpoint for metrics. Throws StartError. */
export function parseMetricsUrl(text: string): ListenAddress {
  return parseClientUrl(text, 'listenMetricsUrls');
}

/** Throws StartError if the port is invalid. `text` is what the user wrote. */
export function checkedPort(address: ListenAddress, text: string, option: UrlOption | 'ports'): ListenAddress {
  const { port } = address;
  if (!Number.isInteger(port) || port < 0 || port > 65_535) {
    throw invalidOption(`${nameOf(option)}: ${text} has no valid port; use 0 (any free port) to 65535`);
  }
  return address;
}

/** Throws StartError if two addresses are equal. */
export function rejectDuplicates(addresses: readonly ListenAddress[], option: UrlOption | 'ports'): void {
  const seen = new Set<string>();
  for (const address of addresses) {
    const label = formatAddress(address);
    if (isFixed(address) && seen.has(label)) {
      throw invalidOption(`${nameOf(option)} names ${label} twice; each member needs a unique address`);
    }
    seen.add(label);
  }
}

/** Returns an address that asks for a free port, and first tries the port of `address`. */
export function preferringPort(address: ListenAddress): ListenAddress {
  return address.port === 0 ? address : { ...address, port: 0, earlierPorts: [address.port] };
}

/** Returns the address of a listener that has bound `port`. Clients look for it there after a restart of its member. */
export function withBoundPort({ earlierPorts: _, ...address }: ListenAddress, port: number): ListenAddress {
  return { ...address, port, orNextFree: false, ...(!isFixed(address) && { isPortChosen: true }) };
}

/** Gives the unix sockets among `addresses` a base directory. */
export function anchorSockets(addresses: readonly ListenAddress[], baseDirectory: string | undefined): ListenAddress[] {
  return addresses.map(address => (address.path && baseDirectory ? { ...address, baseDirectory } : address));
}

/** Merges the pairs among one member's addresses that differ only in their scheme. */
export function mergeSchemes(addresses: readonly ListenAddress[]): ListenAddress[] {
  const merged: ListenAddress[] = [];
  for (const address of addresses) {
    const other = { ...address, secure: !address.secure };
    const at = isFixed(address) ? merged.findIndex(each => urlOf(each) === urlOf(other)) : -1;
    if (at === -1) merged.push(address);
    else merged[at] = { ...other, hasBothSchemes: true };
  }
  return merged;
}

/** Returns an address once for each of its schemes. */
export function splitSchemes({ hasBothSchemes, ...address }: ListenAddress): ListenAddress[] {
  return hasBothSchemes === true ? [address, { ...address, secure: !address.secure }] : [address];
}

/** Whether an address serves clients with TLS. */
export function acceptsTls({ secure, hasBothSchemes = false }: ListenAddress): boolean {
  return secure || hasBothSchemes;
}

/** Whether an address serves clients without TLS. */
export function acceptsPlaintext({ secure, hasBothSchemes = false }: ListenAddress): boolean {
  return !secure || hasBothSchemes;
}

/** Formats an address as a URL. */
export function urlOf({ host, port, path, baseDirectory, secure }: ListenAddress): string {
  if (path !== undefined) return `${secure ? 'unixs' : 'unix'}://${currentPath(baseDirectory, path)}`;
  return `${secure ? 'https' : 'http'}://${host.includes(':') ? `[${host}]` : host}:${port}`;
}

/** Returns the URL to advertise. A wildcard address is replaced, because clients would connect to their own machine. */
export function advertisedUrlOf(address: ListenAddress): string {
  return urlOf({ ...address, host: reachableHost(address.host) });
}

/** Formats an address for a message: `host:port`, or the path of a unix socket. */
export function formatAddress({ host, port, path }: ListenAddress): string {
  return path ?? `${host}:${port}`;
}

function isFixed({ path, port }: ListenAddress): boolean {
  return path !== undefined || port !== 0;
}

function socketAddress(escaped: string, secure: boolean, text: string, option: UrlOption): ListenAddress {
  let path = escaped;
  try {
    path = decodeURIComponent(escaped);
  } catch {
    // A `%` in the name that is not an escape.
  }
  if (Buffer.byteLength(path) > PATH_BYTES_MAX) {
    throw invalidOption(
      `${nameOf(option)}: ${text} is too long for a unix socket; choose a path of ${PATH_BYTES_MAX} bytes`,
    );
  }
  return { host: 'localhost', port: 0, path, secure };
}
