/** Requests to the lab of a running cluster. */

import type { IncomingMessage } from 'node:http';
import { json } from 'node:stream/consumers';
import { urlToHttpOptions } from 'node:url';
import { invalidOption, StartError } from '../../base/start-error.js';
import type { Credentials } from '../../client/environment.js';
import { EtcdErrorCode, etcdError } from '../../wire/errors.js';
import { reportWait } from '../terminal/waiting.js';
import { LOGIN_REMEDY } from './credentials.js';
import { httpRequest } from './http.js';

export interface LabAddress {
  readonly url: string;
  readonly token: string;
  /** The result of a login, for the permissions of an etcd user. */
  readonly etcdToken?: string;
}

interface LabRequest {
  readonly method?: 'POST';
  readonly body?: string;
  readonly signal?: AbortSignal;
}

/** An action such as an incident may take minutes. */
const IDLE_TIMEOUT_MS = 300_000;

/** Extracts the origin and token from either form of the lab URL. Throws StartError if it is invalid. */
export function parseLabUrl(text: string): LabAddress {
  const url = URL.canParse(text) ? new URL(text) : undefined;
  const token = url?.password || url?.hash.slice(1) || '';
  if (url?.protocol === 'http:' && token !== '') return { url: url.origin, token };
  throw invalidOption('invalid lab URL: expected http://127.0.0.1:PORT/#TOKEN');
}

/** Sends a request and returns its JSON response. Rejects with StartError if the lab is unreachable or returns an error. */
export async function requestLab(lab: LabAddress, path: string, request: LabRequest): Promise<unknown> {
  return await readJson(lab, await send(lab, `/lab/${path}`, request));
}

/** Opens a stream of server-sent events. Rejects like {@link requestLab}. */
export async function streamLab(lab: LabAddress, path: string): Promise<ReadableStream<Uint8Array>> {
  const response = await send(lab, `/lab/${path}`, {});
  if (response.headers['content-type'] === 'text/event-stream') return toWebStream(response);
  await readJson(lab, response);
  throw notALab(lab);
}

/** Returns `lab` with the login of an etcd user. As in etcdctl, a cluster without authentication ignores the user. */
export async function logInToLab(lab: LabAddress, credentials: Credentials | undefined): Promise<LabAddress> {
  if (credentials === undefined) return lab;
  const body = JSON.stringify({ name: credentials.username, password: credentials.password });
  const response = await send(lab, '/v3/auth/authenticate', { method: 'POST', body });
  const { token, message } = (await readJson(lab, response)) as { token?: string; message?: string };
  if (token !== undefined) return { ...lab, etcdToken: token };
  if (message === etcdError(EtcdErrorCode.AuthNotEnabled).message) return lab;
  throw new StartError('KVORUM_COMMAND_FAILED', `cannot log in as ${credentials.username}: ${message}`);
}

/** Formats the parameters of a query. */
export function formatQuery(params: object): string {
  const entries = Object.entries(params).map(([field, value]): [string, string] => [field, String(value)]);
  return String(new URLSearchParams(entries));
}

function send(
  { url, token, etcdToken }: LabAddress,
  path: string,
  { body, ...request }: LabRequest,
): Promise<IncomingMessage> {
  const login = etcdToken === undefined ? {} : { 'etcd-token': etcdToken };
  const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json', ...login };
  const subject = `the lab at ${url} to respond to ${path.split('?')[0]}`;
  const options = { ...urlToHttpOptions(new URL(url + path)), ...request, headers, timeout: IDLE_TIMEOUT_MS };
  return reportWait(subject, httpRequest(options, false, body)).catch((error: NodeJS.ErrnoException) => {
    throw new StartError(
      'KVORUM_COMMAND_FAILED',
      `cannot connect to the lab at ${url}: ${error.message || error.code}`,
    );
  });
}

/** Not every runtime has `ReadableStream.from`. */
function toWebStream(response: IncomingMessage): ReadableStream<Uint8Array> {
  // A slow reader, such as a pager, also leaves the connection idle.
  response.setTimeout(0);
  const chunks = response[Symbol.asyncIterator]();
  return new ReadableStream({
    async pull(controller) {
      const { done, value } = await chunks.next();
      if (done) controller.close();
      else controller.enqueue(value);
    },
    cancel: () => void response.destroy(),
  });
}

async function readJson(lab: LabAddress, response: IncomingMessage): Promise<unknown> {
  const result = (await json(response).catch(() => {
    throw notALab(lab);
  })) as { readonly error?: string | { readonly code: string; readonly message: string } };
  // A rule has an `error` too, and so has a response of etcd's gateway. Both are strings.
  if (typeof result.error !== 'object') return result;
  const remedy = result.error.code === 'login' && lab.etcdToken === undefined ? LOGIN_REMEDY : '';
  throw new StartError('KVORUM_COMMAND_FAILED', result.error.message + remedy);
}

function notALab({ url }: LabAddress): StartError {
  return new StartError(
    'KVORUM_COMMAND_FAILED',
    `the server at ${url} is not a lab; set KVORUM_LAB to the value that kvorum start --lab printed`,
  );
}
