/** A minimal client of the Kubernetes API: JSON over HTTP/2. Only a pending request keeps the process alive. */
import type { ClientHttp2Session, ClientHttp2Stream, IncomingHttpHeaders } from 'node:http2';
import { loadBuiltIn } from '../runtime/built-in.js';
import { keepAliveUntil } from '../runtime/hold-process.js';
import { keepNodeTicksRunning } from '../runtime/next-tick.js';

/** Node counts the unsent bodies of requests against this limit, and by default fails every stream beyond 10 MB. */
const SESSION_MEGABYTES_MAX = 1_024;

export type HttpMethod = 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE';

export interface ApiAccess {
  readonly url: string;
  readonly ca: string;
  readonly token: string;
}

interface RequestOptions {
  /** Sent as JSON, unless it is a Buffer. For PATCH, the default content type is that of a merge patch. */
  readonly body?: unknown;
  /** In lower case. */
  readonly headers?: Readonly<Record<string, string>>;
  readonly signal?: AbortSignal | undefined;
}

export interface ApiResponse<Body> {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  /** The parsed JSON, or else the text. */
  readonly body: Body;
  /** The body as it was received, in which no integer is rounded. */
  readonly text: string;
}

interface ApiWatchEvent<Item> {
  readonly type: 'ADDED' | 'MODIFIED' | 'DELETED' | 'BOOKMARK' | 'ERROR';
  readonly object: Item;
}

/** A response whose status is not 2xx. The message is the API server's. */
export class ApiError extends Error {
  override readonly name = 'ApiError';
  readonly status: number;

  constructor({ status, body }: Pick<ApiResponse<unknown>, 'status' | 'body'>) {
    super((body as { message?: string } | null)?.message ?? `status ${status}: ${String(body).trim()}`);
    this.status = status;
  }
}

export class ApiClient {
  readonly #access: ApiAccess;
  readonly #sessions = new Set<ClientHttp2Session>();
  #isClosed = false;

  constructor(access: ApiAccess) {
    this.#access = access;
  }

  /** Resolves with the response, whatever its status. Rejects if the connection fails or the signal is aborted. */
  send<Body = unknown>(method: HttpMethod, path: string, options: RequestOptions = {}): Promise<ApiResponse<Body>> {
    return keepAliveUntil(this.#send(method, path, options) as Promise<ApiResponse<Body>>);
  }

  /** Resolves with the body. Rejects with {@link ApiError} unless the status is 2xx. */
  async request<Body = unknown>(method: HttpMethod, path: string, options: RequestOptions = {}): Promise<Body> {
    const response = await this.send<Body>(method, path, options);
    if (response.status >= 300) throw new ApiError(response);
    return response.body;
  }

  /**
   * Watches the collection at `path`, which may have a query. Resolves when the server ends the watch. Rejects with
   * {@link ApiError}, if the connection fails, or if the signal is aborted.
   */
  async watch<Item>(path: string, onEvent: (event: ApiWatchEvent<Item>) => void, signal?: AbortSignal): Promise<void> {
    let rest = '';
    const url = `${path}${path.includes('?') ? '&' : '?'}watch=true`;
    const headers = await this.#exchange('GET', url, { signal }, (chunk, status) => {
      rest += chunk;
      if (status !== 200) return;
      const lines = rest.split('\n');
      rest = lines.pop() as string;
      for (const line of lines) onEvent(JSON.parse(line));
    });
    const status = Number(headers[':status']);
    if (status !== 200) throw new ApiError({ status, body: parseBody(headers, rest) });
  }

  /** Closes the connection. Pending and later requests reject. */
  close(): void {
    this.#isClosed = true;
    for (const session of this.#sessions) session.destroy();
  }

  async #send(method: HttpMethod, path: string, options: RequestOptions): Promise<ApiResponse<unknown>> {
    let text = '';
    const headers = await this.#exchange(method, path, options, chunk => {
      text += chunk;
    });
    return { status: Number(headers[':status']), headers, body: parseBody(headers, text), text };
  }

  /** Resolves with the response's headers once its body is complete. */
  #exchange(
    method: HttpMethod,
    path: string,
    { body, headers, signal }: RequestOptions,
    onData: (chunk: string, status: number) => void,
  ): Promise<IncomingHttpHeaders> {
    return new Promise((resolve, reject) => {
      signal?.throwIfAborted();
      const stream = this.#open(method, path, headers, body === undefined);
      const fail = (error: unknown): void => {
        reject(error);
        stream.destroy();
      };
      const onAbort = (): void => fail(signal?.reason);
      signal?.addEventListener('abort', onAbort);
      let received: IncomingHttpHeaders | undefined;
      stream.setEncoding('utf8').on('error', reject);
      stream.on('response', responseHeaders => {
        received = responseHeaders;
      });
      stream.on('data', (chunk: string) => {
        try {
          onData(chunk, Number(received?.[':status']));
        } catch (error) {
          fail(error);
        }
      });
      stream.on('end', () => {
        if (received === undefined || stream.rstCode !== 0 || stream.writableFinished) return;
        // The server has responded without reading the whole request, as with status 413. Node would keep the stream
        // open for the rest, and count it against the memory of the session even after the stream is destroyed.
        resolve(received);
        const { session } = stream;
        stream.destroy();
        session?.close();
      });
      stream.on('close', () => {
        signal?.removeEventListener('abort', onAbort);
        if (received !== undefined && stream.rstCode === 0) resolve(received);
        else reject(new Error(`the connection to the API server closed during ${method} ${path}`));
      });
      if (body !== undefined) stream.end(Buffer.isBuffer(body) ? body : JSON.stringify(body));
    });
  }

  #open(method: HttpMethod, path: string, headers: RequestOptions['headers'], endStream: boolean): ClientHttp2Stream {
    if (this.#isClosed) throw new Error('the client of the API server is closed');
    keepNodeTicksRunning();
    const defaults = {
      ':method': method,
      ':path': path,
      authorization: `Bearer ${this.#access.token}`,
      'content-type': method === 'PATCH' ? 'application/merge-patch+json' : 'application/json',
      'user-agent': 'kvorum',
    };
    return this.#connect().request({ ...defaults, ...headers }, { endStream });
  }

  #connect(): ClientHttp2Session {
    for (const session of this.#sessions) if (!session.closed && !session.destroyed) return session;
    const { url, ca } = this.#access;
    const session = loadBuiltIn<typeof import('node:http2')>('node:http2').connect(url, {
      ca,
      maxSessionMemory: SESSION_MEGABYTES_MAX,
    });
    // The error also reaches every stream.
    session.on('error', () => {}).on('close', () => this.#sessions.delete(session));
    session.unref();
    this.#sessions.add(session);
    return session;
  }
}

function parseBody(headers: IncomingHttpHeaders, text: string): unknown {
  return text !== '' && headers['content-type']?.includes('json') ? JSON.parse(text) : text;
}
