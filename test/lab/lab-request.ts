/** An HTTP client for lab tests. It uses node:http, because fetch does not send a custom Host or Origin header. */
import { request } from 'node:http';
import { withDeadline } from '../support/wait.js';

interface LabResponse {
  readonly status: number;
  readonly headers: Readonly<Record<string, unknown>>;
  /** The parsed JSON body, or undefined for another content type. */
  readonly body: unknown;
}

/** Sends a request to the lab at `variable`, the value of KVORUM_LAB. Headers that are undefined are omitted. */
export function requestLab(
  variable: string,
  path: string,
  options: { readonly post?: unknown; readonly headers?: Readonly<Record<string, string | undefined>> } = {},
): Promise<LabResponse> {
  const { hostname, port, username, password } = new URL(variable);
  const authorization = `Basic ${Buffer.from(`${username}:${password}`).toString('base64')}`;
  const headers = Object.fromEntries(
    Object.entries({ authorization, ...options.headers }).filter(([, value]) => value !== undefined),
  );
  const method = options.post === undefined ? 'GET' : 'POST';
  const responded = new Promise<LabResponse>((resolve, reject) => {
    const sent = request({ hostname, port, path, method, headers, agent: false }, response => {
      let text = '';
      response.setEncoding('utf8').on('data', chunk => {
        text += chunk;
      });
      response.on('end', () => {
        const isJson = response.headers['content-type'] === 'application/json';
        resolve({
          status: response.statusCode ?? 0,
          headers: response.headers,
          body: isJson ? JSON.parse(text) : undefined,
        });
      });
    });
    sent.on('error', reject);
    sent.end(options.post === undefined ? undefined : JSON.stringify(options.post));
  });
  return withDeadline(responded, `the response to ${method} ${path.slice(0, 200)}`);
}
