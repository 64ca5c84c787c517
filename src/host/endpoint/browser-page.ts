/**
 * The page for a person who opens a client URL in a browser: what the server is, and where to find things. Programs do
 * not ask for HTML and get a 404, as from etcd.
 */
import { ETCD_VERSION, KVORUM_VERSION } from '../../base/version.js';
import { type Exchange, headerOf } from '../gateway/exchange.js';

const places = [
  ['/metrics', 'metrics for Prometheus'],
  ['/health', 'whether the member serves'],
  ['/readyz?verbose', 'the same, check by check'],
  ['/version', 'the release of etcd that this behaves as'],
  ['/debug/vars', 'what the member says of itself'],
] as const;

/** The escapes that Go writes for special characters in HTML. */
const references: Readonly<Record<string, string>> = {
  '&': '&amp;',
  '<': '&lt;',
  '>': '&gt;',
  "'": '&#39;',
  '"': '&#34;',
};

/** Escapes text for HTML, including attributes. */
export function htmlText(text: string): string {
  return text.replace(/[&<>'"]/g, character => references[character] as string);
}

/** Answers a browser that asks for the root. Returns false for any other request. */
export function answerBrowser(exchange: Exchange): boolean {
  if (exchange.method !== 'GET' || !/\btext\/html\b/.test(headerOf(exchange, 'accept') ?? '')) return false;
  const endpoint = htmlText(`${exchange.secure ? 'https://' : ''}${exchange.host}`);
  const links = places.map(([path, what]) => `<li><a href="${path}">${path}</a> ${what}`);
  const page = `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width">
<title>kvorum</title>
<style>body { font: 16px/1.5 system-ui, sans-serif; max-width: 40em; margin: 3em auto; padding: 0 1em }</style>
<h1>kvorum</h1>
<p>This is a member of a kvorum ${KVORUM_VERSION} cluster.
It speaks the API of etcd ${ETCD_VERSION}, for etcdctl and client libraries:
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
