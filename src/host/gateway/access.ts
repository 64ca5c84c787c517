/**
 * Which clients may use plain HTTP: etcd's checks of the Host header, and its CORS headers.
 *
 * `--cors` lists the web origins whose scripts may send requests and read the responses. Unlike in etcd, there are none
 * by default. `--host-whitelist` lists the Host values allowed without TLS, which blocks DNS rebinding. `*` in a list
 * means any, and so does an empty list of hosts.
 */
import { isIP } from 'node:net';
import { isLoopback } from '../config/connection-limits.js';
import { nameOf } from '../config/option-names.js';
import { type Exchange, type HeaderPair, headerOf, respondText } from './exchange.js';

export interface AccessRules {
  /** Web origins, or `*`. If empty, no CORS headers are sent. */
  readonly cors: readonly string[];
  /** Host names, or `*`. */
  readonly hostWhitelist: readonly string[];
  /** The hosts in the client URLs, in lower case. */
  readonly ownHosts: readonly string[];
}

/** Applies the access rules and serves preflight requests. Returns false if it has sent a response. */
export function admit(rules: AccessRules, exchange: Exchange): boolean {
  if (!exchange.secure && !isHostAllowed(rules, exchange.host)) {
    const text =
      `etcd received your request, but the Host header was unrecognized.\n` +
      `Use TLS, or add ${JSON.stringify(hostName(exchange.host))} to ${nameOf('hostWhitelist')}.`;
    respondText(exchange, 421, text);
    return false;
  }
  const origin = headerOf(exchange, 'origin');
  exchange.addHeaders(corsHeaders(rules, origin));
  if (exchange.method === 'OPTIONS') {
    exchange.respond(200, [], '');
    return false;
  }
  if (isOriginAllowed(rules, origin, exchange.host, exchange.peer.address)) return true;
  respondText(exchange, 403, `Origin ${origin} is not allowed; add it to ${nameOf('cors')}.`);
  return false;
}

export function isHostAllowed({ hostWhitelist }: AccessRules, host: string): boolean {
  return hostWhitelist.length === 0 || hostWhitelist.includes('*') || hostWhitelist.includes(hostName(host));
}

/**
 * Returns whether a page with this origin may send requests. Clients other than browsers send no origin. Browsers let
 * any page open a websocket or post text, and CORS only hides the response. Without this check, any page could write to
 * its visitor's local cluster.
 *
 * A page on a loopback address comes from a program on that machine, which could also connect without a browser. An
 * origin equal to the request's host is trusted only if a third party cannot point that name at our address. Any machine
 * on the network can claim a private name. It gains nothing if it can reach the address itself, but it would gain access
 * to loopback. `client` is the address from which the request has come.
 */
export function isOriginAllowed(rules: AccessRules, origin: string | undefined, host: string, client: string): boolean {
  if (origin === undefined || rules.cors.includes('*') || rules.cors.includes(origin)) return true;
  const page = /^https?:\/\//.test(origin) ? urlOf(origin) : undefined;
  if (page === undefined) return false; // also for `null`, which hides the origin
  const name = hostName(page.host);
  if (isLoopbackName(name) || rules.hostWhitelist.includes(name)) return true;
  if (page.host !== urlOf(`${page.protocol}//${host}`)?.host) return false;
  return isIP(name) !== 0 || rules.ownHosts.includes(name) || (isPrivateName(name) && !isLoopback(client));
}

function urlOf(text: string): URL | undefined {
  return URL.canParse(text) ? new URL(text) : undefined;
}

function isLoopbackName(name: string): boolean {
  return isIP(name) === 0 ? /(^|\.)localhost$/.test(name) : isLoopback(name);
}

/** Whether the name cannot be registered on the internet, because it has no dot or is in a reserved domain. */
function isPrivateName(name: string): boolean {
  return !name.includes('.') || /\.(local|internal|test|svc)$/.test(name);
}

function corsHeaders({ cors }: AccessRules, origin: string | undefined): HeaderPair[] {
  const allowed = cors.includes('*') ? '*' : origin !== undefined && cors.includes(origin) ? origin : undefined;
  if (allowed === undefined) return [];
  return [
    ['Access-Control-Allow-Methods', 'POST, GET, OPTIONS, PUT, DELETE'],
    ['Access-Control-Allow-Origin', allowed],
    ['Access-Control-Allow-Headers', 'accept, content-type, authorization'],
  ];
}

/** `localhost:2379` -> `localhost`, `[::1]:2379` -> `::1` */
function hostName(host: string): string {
  const match = /^(?:\[([^\]]*)\]|([^:]*)):\d*$/.exec(host);
  return match === null ? host : (match[1] ?? match[2] ?? '');
}
