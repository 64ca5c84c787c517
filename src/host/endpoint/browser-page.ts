/**
 * The page shown when a client URL is opened in a browser: what the server is, with links. Clients that do not accept
 * HTML get a 404, as from etcd.
 */
import { ETCD_VERSION, KVORUM_VERSION } from '../../base/version.js';
import { type Exchange, headerOf } from '../gateway/exchange.js';

const LINKED_PATHS = [
  ['/metrics', 'metrics for Prometheus'],
  ['/health', 'health check'],
  ['/readyz?verbose', 'readiness checks, in detail'],
  ['/version', 'the etcd version that this server is compatible with'],
  ['/debug/vars', 'Raft status and memory statistics'],
] as const;

/** The escapes that Go writes for special characters in HTML. */
const HTML_ESCAPES: Readonly<Record<string, string>> = {
  '&': '&amp;',
  '<': '&lt;',
  '>': '&gt;',
  "'": '&#39;',
  '"': '&#34;',
};

/** Escapes text for HTML, including attributes. */
export function escapeHtml(text: string): string {
  return text.replace(/[&<>'"]/g, character => HTML_ESCAPES[character] as string);
}

/** Serves the page to a browser. Returns false for any other request. */
export function serveBrowserPage(exchange: Exchange): boolean {
  if (exchange.method !== 'GET' || !/\btext\/html\b/.test(headerOf(exchange, 'accept') ?? '')) return false;
  const endpoint = escapeHtml(`${exchange.secure ? 'https://' : ''}${exchange.host}`);
  const links = LINKED_PATHS.map(([path, what]) => `<li><a href="${path}">${path}</a> ${what}`);
  const page = `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width">
<title>kvorum</title>
<style>body { font: 16px/1.5 system-ui, sans-serif; max-width: 40em; margin: 3em auto; padding: 0 1em }</style>
<h1>kvorum</h1>
<p>This is a member of a kvorum ${KVORUM_VERSION} cluster.
It implements the etcd ${ETCD_VERSION} API for etcdctl and client libraries:
<pre>etcdctl --endpoints=${endpoint} put greeting hello</pre>
<ul>
${links.join('\n')}
</ul>
`;
  const policy = "default-src 'none'; style-src 'unsafe-inline'";
  exchange.respond(
    200,
    [
      ['Content-Type', 'text/html; charset=utf-8'],
      ['Content-Security-Policy', policy],
    ],
    page,
  );
  return true;
}
