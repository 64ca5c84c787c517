/** Requests to the lab of a running cluster. */
import { invalidOption, StartError } from '../host/start-error.js';

export interface LabAddress {
  readonly url: string;
  readonly token: string;
}

/** Extracts the origin and token from either form of the lab URL. Throws StartError if it is invalid. */
export function parseLabUrl(text: string): LabAddress {
  const url = URL.canParse(text) ? new URL(text) : undefined;
  const token = url?.password || url?.hash.slice(1) || '';
  if (url?.protocol === 'http:' && token !== '') return { url: url.origin, token };
  throw invalidOption('invalid lab URL: expected http://127.0.0.1:PORT/#TOKEN');
}

/** Sends a request. Rejects with StartError if the lab is unreachable or returns an error. */
export async function requestLab({ url, token }: LabAddress, path: string, request: RequestInit): Promise<unknown> {
  const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' };
  const response = await fetch(`${url}/lab/${path}`, { ...request, headers }).catch((error: Error) => {
    throw new StartError(
      'KVORUM_COMMAND_FAILED',
      `cannot connect to the lab at ${url}: ${(error.cause as Error | undefined)?.message ?? error.message}`,
    );
  });
  const result = (await response.json().catch(() => {
    throw new StartError(
      'KVORUM_COMMAND_FAILED',
      `the server at ${url} is not a lab; set KVORUM_LAB to the value that kvorum start --lab printed`,
    );
  })) as { readonly error?: { readonly message: string } };
  if (result.error !== undefined) throw new StartError('KVORUM_COMMAND_FAILED', result.error.message);
  return result;
}
