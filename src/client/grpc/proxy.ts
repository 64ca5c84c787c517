/** HTTP proxies from the environment, with the variables and the precedence that gRPC libraries use. */
import type { Socket } from 'node:net';
import { unescape as percentDecode } from 'node:querystring';
import { URL } from 'node:url';
import { type Address, type HostAndPort, withoutBrackets } from './address.js';
import { loadHttp, loadNet } from './built-ins.js';

const PROXY_VARIABLES = ['grpc_proxy', 'https_proxy', 'http_proxy'] as const;
const HTTP_PORT = 80;

export interface HttpProxy extends HostAndPort {
  /** `user:password` */
  readonly credentials: string | undefined;
}

let hasWarned = false;

/** Returns the proxy for an address, or undefined for a direct connection. As in Go, loopback is always direct. */
export function findProxy({ target, isLoopback }: Address, env: NodeJS.ProcessEnv): HttpProxy | undefined {
  const variable = PROXY_VARIABLES.find(name => env[name]);
  if (variable === undefined || isLoopback || 'path' in target) return undefined;
  const exclusions = env.no_grpc_proxy || env.no_proxy;
  if (exclusions?.split(',').some(pattern => isExcluded(target.host, pattern.trim())) === true) return undefined;
  const text = env[variable] ?? '';
  const url = URL.canParse(text) ? new URL(text) : undefined;
  if (url?.protocol !== 'http:') {
    if (!hasWarned) process.emitWarning(`kvorum connects without a proxy: ${variable} must be http://host:port`);
    hasWarned = true;
    return undefined;
  }
  const { hostname, port, username, password } = url;
  const credentials = percentDecode(password === '' ? username : `${username}:${password}`);
  return { host: withoutBrackets(hostname), port: Number(port || HTTP_PORT), credentials: credentials || undefined };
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

/** Returns true if `host` matches an entry of no_proxy: `*`, an IPv4 subnet, or the end of a name. */
function isExcluded(host: string, pattern: string): boolean {
  const { BlockList, isIPv4 } = loadNet();
  const [, network = '', prefixLength] = /^(.+)\/(\d+)$/.exec(pattern) ?? [];
  if (!isIPv4(network) || Number(prefixLength) > 32) return pattern === '*' || host.endsWith(pattern);
  const subnet = new BlockList();
  subnet.addSubnet(network, Number(prefixLength));
  return isIPv4(host) && subnet.check(host);
}
