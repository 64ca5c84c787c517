/**
 * HTTP requests to kvorum's own servers. They never use `fetch` or Node's global agents: NODE_USE_ENV_PROXY or a preloaded
 * module may send those to a proxy, which would get the lab's token.
 */
import http, { type IncomingMessage } from 'node:http';
import https, { type RequestOptions } from 'node:https';
import { text } from 'node:stream/consumers';

/** Sends a request on a direct connection of its own. Rejects after `options.timeout` of silence. */
export function httpRequest(options: RequestOptions, isSecure: boolean, body?: string): Promise<IncomingMessage> {
  const transport = isSecure ? https : http;
  return new Promise((resolve, reject) => {
    const request = transport.request({ ...options, agent: new transport.Agent() }, resolve);
    request.on('error', reject).on('timeout', () => request.destroy(new Error('no response')));
    request.end(body);
  });
}

/** Returns the body of a response with status 200. Rejects for any other status, and like {@link httpRequest}. */
export async function httpGet(options: RequestOptions, isSecure: boolean): Promise<string> {
  const response = await httpRequest(options, isSecure);
  const body = await text(response);
  if (response.statusCode !== 200) throw new Error(`HTTP status ${response.statusCode}`);
  return body;
}
