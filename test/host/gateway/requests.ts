/** HTTP requests to the gateway of kvorum or etcd. */
import type { Subject } from '../../support/subject.js';
import { base64 } from './fixture.js';

/** A server, by its client addresses as `host:port`. */
export type Gateway = Pick<Subject, 'endpoints'>;

export type Json = Record<string, unknown>;

export function url(subject: Gateway, path: string): string {
  return `http://${subject.endpoints[0]}${path}`;
}

export async function send(subject: Gateway, path: string, body: unknown): Promise<{ status: number; body: Json }> {
  const text = typeof body === 'string' ? body : JSON.stringify(body);
  const response = await fetch(url(subject, path), { method: 'POST', body: text });
  return { status: response.status, body: (await response.json()) as Json };
}

/** Reads the first `count` lines of a streamed response, then disconnects. */
export async function lines(subject: Gateway, path: string, body: string, count: number): Promise<Json[]> {
  const abort = new AbortController();
  const response = await fetch(url(subject, path), { method: 'POST', body, signal: abort.signal });
  let text = '';
  let newlines = 0;
  for await (const chunk of response.body as AsyncIterable<Uint8Array>) {
    const part = Buffer.from(chunk).toString();
    text += part;
    newlines += part.split('\n').length - 1;
    if (newlines >= count) break;
  }
  abort.abort();
  return text
    .split('\n')
    .slice(0, count)
    .map(line => JSON.parse(line) as Json);
}

export const key = (text: string) => base64(text);

export const put = (name: string, value: string, more: Json = {}) =>
  ['/v3/kv/put', { key: key(name), value: key(value), ...more }] as const;
