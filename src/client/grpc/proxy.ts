/**
 * HTTP proxies from the environment. The variables and the matching rules are those of Go's gRPC library, which etcdctl
 * uses. `grpc_proxy`, `http_proxy` and `no_grpc_proxy` are those that other gRPC libraries add.
 */
import type { Socket } from 'node:net';
import { unescape as percentDecode } from 'node:querystring';
import { URL } from 'node:url';
import { type Address, type HostAndPort, withoutBrackets } from './address.js';
import { loadHttp, loadNet } from './built-ins.js';

const PROXY_VARIABLES = ['grpc_proxy', 'HTTPS_PROXY', 'https_proxy', 'http_proxy'] as const;
const HTTP_PORT = 80;
const HTTPS_PORT = 443;

interface HttpProxy extends HostAndPort {
  /** Whether the connection to the proxy itself uses TLS. */
  readonly isSecure: boolean;
  /** `user:password` */
  readonly credentials: string | undefined;
}

const directAuthorities = new Set<string>();

/** Exempts `http(s)://host:port` from proxies in this process, because kvorum itself serves it on this machine. */
export function bypassProxy(url: string): void {
  directAuthorities.add(url.replace(/^https?:\/\//, ''));
}

/**
 * Returns the proxy for an address, or undefined for a direct connection. As in Go, loopback is always direct. Throws
 * for a proxy that the client cannot use, because a direct connection would take a route that the user has ruled out.
 */
export function findProxy({ target, authority, isLoopback }: Address, env: NodeJS.ProcessEnv): HttpProxy | undefined {
  const variable = PROXY_VARIABLES.find(name => env[name]);
  if (variable === undefined || isLoopback || 'path' in target || directAuthorities.has(authority)) return undefined;
  const exclusions = env.no_grpc_proxy || env.NO_PROXY || env.no_proxy || '';
  if (exclusions.split(',').some(entry => isExcluded(target.host, authority, entry.trim().toLowerCase())))
    return undefined;
  const value = env[variable] ?? '';
  const text = value.includes('://') ? value : `http://${value}`;
  const url = URL.canParse(text) ? new URL(text) : undefined;
  if (url?.protocol !== 'http:' && url?.protocol !== 'https:') {
    throw new Error(`${variable} must be http(s)://host:port; correct it, or add ${target.host} to NO_PROXY`);
  }
  const { hostname, port, username, password } = url;
  const credentials = percentDecode(password === '' ? username : `${username}:${password}`);
  const isSecure = url.protocol === 'https:';
  return {
    host: withoutBrackets(hostname),
    port: Number(port || (isSecure ? HTTPS_PORT : HTTP_PORT)),
    isSecure,
    credentials: credentials || undefined,
  };
}

/** Asks the proxy at the other end of `socket` for a tunnel to `authority`. */
export function openTunnel(socket: Socket, proxy: HttpProxy, authority: string): Promise<void> {
  const headers: Record<string, string> = { host: authority };
  if (proxy.credentials !== undefined) {
    headers['proxy-authorization'] = `Basic ${Buffer.from(proxy.credentials).toString('base64')}`;
  }
  return new Promise((resolve, reject) => {
    const fail = (reason: string): void => reject(new Error(`proxy ${proxy.host}:${proxy.port}: ${reason}`));
    loadHttp()
      .request({ method: 'CONNECT', path: authority, headers, createConnection: () => socket })
      .on('error', error => fail(error.message))
      .on('connect', ({ statusCode }, _socket, head) => {
        if (statusCode !== 200) return fail(`CONNECT failed with HTTP status ${statusCode}`);
        // The server's first bytes may have arrived together with the proxy's response.
        if (head.length > 0) socket.unshift(head);
        resolve();
      })
      .end();
  });
}

/** Returns true if a host matches an entry of no_proxy: `*`, a subnet, or an address or domain with an optional port. */
function isExcluded(hostName: string, authority: string, entry: string): boolean {
  if (entry === '*') return true;
  const { isIP } = loadNet();
  const host = hostName.toLowerCase();
  const [, network, prefixLength] = /^(.+)\/(\d+)$/.exec(entry) ?? [];
  if (network !== undefined) return isInSubnet(host, network, Number(prefixLength));
  const [, pattern = entry, port] = /^(\[.*\]|[^:]*):(\d*)$/.exec(entry) ?? [];
  if (pattern === '' || (port && !authority.endsWith(`:${port}`))) return false;
  const address = withoutBrackets(pattern);
  if (isIP(address) !== 0) return isInSubnet(host, address);
  if (isIP(host) !== 0) return false;
  // A domain matches itself and its subdomains. After `.` or `*.`, it matches only the subdomains.
  const domain = pattern.replace(/^\*\./, '.');
  return domain.startsWith('.') ? host.endsWith(domain) : `.${host}`.endsWith(`.${domain}`);
}

/** Returns false unless both are IP addresses. Without `prefixLength`, the subnet is one address. */
function isInSubnet(host: string, network: string, prefixLength?: number): boolean {
  const { BlockList, isIP } = loadNet();
  const [family, bits] = isIP(network) === 4 ? (['ipv4', 32] as const) : (['ipv6', 128] as const);
  if (isIP(host) === 0 || isIP(host) !== isIP(network) || (prefixLength ?? bits) > bits) return false;
  const subnet = new BlockList();
  subnet.addSubnet(network, prefixLength ?? bits, family);
  return subnet.check(host, family);
}
