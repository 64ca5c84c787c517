/** One HTTP GET request. */
import { get as getPlain, type IncomingMessage } from 'node:http';
import { get as getSecure, type RequestOptions } from 'node:https';
import { text } from 'node:stream/consumers';

/** Returns the body of a response with status 200. Rejects for any other status, and after `options.timeout` of silence. */
export async function httpGet(options: RequestOptions, isSecure: boolean): Promise<string> {
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    const request = (isSecure ? getSecure : getPlain)(options, resolve);
    request.on('error', reject).on('timeout', () => request.destroy(new Error('no response')));
  });
  const body = await text(response);
  if (response.statusCode !== 200) throw new Error(`HTTP status ${response.statusCode}`);
  return body;
}
