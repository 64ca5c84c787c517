/**
 * The console's HTTP client for the lab API.
 *
 *     printed URL #token ──> session storage (removed from the URL) ──> Authorization header of every request
 */
import { signal } from '@preact/signals';
import { readEvents } from '../../lab/event-stream.js';
import type { StreamEvent } from '../../lab/responses.js';

const TOKEN_STORAGE_KEY = 'kvorum.token';

/** An error response from the lab or etcd, with a message to display. */
export class ApiError extends Error {
  constructor(
    readonly status: number,
    readonly code: string | undefined,
    message: string,
  ) {
    super(message);
  }
}

export const needsLogIn = (error: unknown): boolean => error instanceof ApiError && error.code === 'login';

/** The lab's token. */
export const token = signal(sessionStorage.getItem(TOKEN_STORAGE_KEY) ?? '');
const headers: Record<string, string> = {};
// A header cannot hold every character that may be pasted.
token.subscribe(value => {
  headers.authorization = `Bearer ${value.replace(/[^!-~]/g, '?')}`;
});

/** Sets the token. `text` is the token itself, the URL for a browser, or the value of KVORUM_LAB. */
export function setToken(text: string): void {
  const [, found = text.trim()] = /#(\S+)/.exec(text) ?? /\/\/lab:([^@]+)@/.exec(text) ?? [];
  sessionStorage.setItem(TOKEN_STORAGE_KEY, found);
  token.value = found;
}

function takeTokenFromUrl(): void {
  const fragment = location.hash.slice(1);
  if (fragment === '' || fragment.startsWith('/')) return;
  history.replaceState(null, '', `${location.pathname}#/`);
  setToken(fragment);
}

takeTokenFromUrl();
// A URL that is pasted into an open tab differs only in its fragment, so the page is not reloaded.
addEventListener('hashchange', takeTokenFromUrl);

/** Sends a request to the lab, or to etcd's JSON gateway under /v3/. Throws ApiError. */
export async function request<Result>(path: string, body?: object): Promise<Result> {
  const response = await send(path, body === undefined || body instanceof ArrayBuffer ? body : JSON.stringify(body));
  return (await response.json().catch(() => ({}))) as Result;
}

/** Like {@link request}, for a response that is not JSON. */
export async function send(path: string, body?: string | ArrayBuffer): Promise<Response> {
  const options = body === undefined ? { headers } : { method: 'POST', headers, body };
  const response = await fetch(path, options).catch(() => {
    throw new ApiError(0, undefined, 'cannot connect to the server');
  });
  if (!response.ok) throw await parseError(response);
  return response;
}

/** Sends an action without a body. The request completes even if the page is being closed. */
export function sendBeforeClose(path: string): void {
  fetch(path, { method: 'POST', headers, keepalive: true }).catch(() => undefined);
}

async function parseError(response: Response): Promise<ApiError> {
  const body = await response.json().catch(() => ({}));
  const { message = body.message, code } = typeof body.error === 'object' ? body.error : {};
  return new ApiError(response.status, code, message ?? `the server responded with status ${response.status}`);
}

/** The etcd user whose permissions apply to keys and values. Null if no user is logged in. */
export const user = signal<string | null>(null);

/** Logs in to etcd. The token is kept in memory only, until the page is closed or reloaded. */
export async function logIn(name: string, password: string): Promise<void> {
  const login = await request<{ token: string }>('/v3/auth/authenticate', { name, password });
  headers['etcd-token'] = login.token;
  user.value = name;
}

export function logOut(): void {
  delete headers['etcd-token'];
  user.value = null;
}

/** Streams server-sent events until `signal` aborts or the server closes. EventSource cannot send the token header. */
export async function listen<Events>(
  path: string,
  onEvent: (...event: StreamEvent<Events>) => void,
  signal: AbortSignal,
): Promise<void> {
  const response = await fetch(path, { headers, signal });
  if (!response.ok || response.body === null) throw await parseError(response);
  for await (const events of readEvents<Events>(response.body)) for (const event of events) onEvent(...event);
}
