/**
 * The console's HTTP client for the lab API.
 *
 *     printed URL #token ──> session storage (removed from the URL) ──> Authorization header of every request
 */
import { signal } from '@preact/signals';
import type { LabEventListener, LabEvents } from '../../lab/responses.js';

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

const fragment = location.hash.slice(1);
if (fragment !== '' && !fragment.startsWith('/')) {
  sessionStorage.setItem(TOKEN_STORAGE_KEY, fragment);
  history.replaceState(null, '', `${location.pathname}#/`);
}

const headers: Record<string, string> = { authorization: `Bearer ${sessionStorage.getItem(TOKEN_STORAGE_KEY)}` };

/** Sends a request to the lab, or to etcd's JSON gateway under /v3/. Throws ApiError. */
export async function request<Result>(path: string, body?: object): Promise<Result> {
  const options = body === undefined ? { headers } : { method: 'POST', headers, body: JSON.stringify(body) };
  const response = await fetch(path, options).catch(() => {
    throw new ApiError(0, undefined, 'cannot connect to the server');
  });
  if (!response.ok) throw await parseError(response);
  return (await response.json().catch(() => ({}))) as Result;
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
  const { token } = await request<{ token: string }>('/v3/auth/authenticate', { name, password });
  headers['etcd-token'] = token;
  user.value = name;
}

export function logOut(): void {
  delete headers['etcd-token'];
  user.value = null;
}

/** Streams server-sent events until `signal` aborts or the server closes. EventSource cannot send the token header. */
export async function listen(path: string, onEvent: LabEventListener, signal: AbortSignal): Promise<void> {
  const response = await fetch(path, { headers, signal });
  if (!response.ok || response.body === null) throw await parseError(response);
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  let rest = '';
  for (;;) {
    const { done, value } = await reader.read();
    if (done) return;
    const blocks = (rest + value).split('\n\n');
    rest = blocks.pop() as string;
    for (const block of blocks) {
      const [, event, data] = /^event: (.*)\ndata: (.*)$/m.exec(block) ?? [];
      if (event !== undefined && data !== undefined) onEvent(event as keyof LabEvents, JSON.parse(data));
    }
  }
}
