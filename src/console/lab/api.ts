/**
 * The console's HTTP client for the lab API.
 *
 *     printed URL #token ──> session storage (removed from the URL) ──> Authorization header of every request
 */
import { signal } from '@preact/signals';
import { parseEvents } from '../../lab/event-stream.js';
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

type Refusal = Pick<ApiError, 'status' | 'code' | 'message'>;

/** The lab's token. */
export const token = signal(sessionStorage.getItem(TOKEN_STORAGE_KEY) ?? '');
/** The token of the etcd user, which is kept in memory only. */
export const etcdToken = signal<string | undefined>(undefined);
/** The last error with which the lab has asked for a login. */
export const logInError = signal<ApiError | null>(null);

function readHeaders(): Record<string, string> {
  const login = etcdToken.peek();
  // A header cannot hold every character that may be pasted.
  const authorization = `Bearer ${token.peek().replace(/[^!-~]/g, '?')}`;
  return login === undefined ? { authorization } : { authorization, 'etcd-token': login };
}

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
  const headers = readHeaders();
  const options = body === undefined ? { headers } : { method: 'POST', headers, body };
  const response = await fetch(path, options).catch(() => {
    throw new ApiError(0, undefined, 'cannot connect to the server');
  });
  if (!response.ok) throw await parseError(response);
  return response;
}

/** Sends an action without a body. The request completes even if the page is being closed. */
export function sendBeforeClose(path: string): void {
  fetch(path, { method: 'POST', headers: readHeaders(), keepalive: true }).catch(() => undefined);
}

async function parseError(response: Response): Promise<ApiError> {
  const body = await response.json().catch(() => ({}));
  const { message = body.message, code } = typeof body.error === 'object' ? body.error : {};
  const { status } = response;
  return toApiError({ status, code, message: message ?? `the server responded with status ${status}` });
}

function toApiError({ status, code, message }: Refusal): ApiError {
  const error = new ApiError(status, code, message);
  if (code === 'login') logInError.value = error;
  return error;
}

/**
 * Streams server-sent events until `signal` aborts or the server closes. They arrive through a WebSocket, because the
 * windows of a browser share six HTTP connections. Rejects with ApiError, or with the error that `onEvent` throws.
 */
export async function listen<Events>(
  path: string,
  onEvent: (...event: StreamEvent<Events>) => void,
  signal: AbortSignal,
): Promise<void> {
  // A failed handshake tells no cause, and makes the browser delay the next one.
  await send('/lab/state');
  signal.throwIfAborted();
  const protocols = ['Bearer', token.peek(), etcdToken.peek() ?? []].flat();
  const socket = new WebSocket(`ws://${location.host}${path}`, protocols);
  await new Promise((resolve, reject) => {
    const fail = (error: unknown): void => {
      socket.onmessage = null;
      // Closing during the handshake would count as a failure.
      if (socket.readyState === WebSocket.CONNECTING) socket.onopen = () => socket.close();
      else socket.close();
      reject(error);
    };
    signal.addEventListener('abort', () => fail(signal.reason));
    socket.onclose = resolve;
    socket.onmessage = ({ data }: MessageEvent<string>) => {
      try {
        for (const event of parseEvents<Events>(data.split('\n\n'))) {
          if (event[0] !== 'refused') onEvent(...event);
          else throw toApiError(event[1] as Refusal);
        }
      } catch (error) {
        fail(error);
      }
    };
  });
}
