/** Runs kube-apiserver on any etcd, with generated credentials, and waits until it is ready. */
import { StartError } from '../base/start-error.js';
import type { Workspace } from '../host/workspace/workspace.js';
import { loadBuiltIn } from '../runtime/built-in.js';
import { toListenOptions } from '../runtime/listen-options.js';
import { realClock } from '../runtime/real-clock.js';
import { retry } from '../runtime/retry.js';
import { ApiClient } from './api-client.js';
import { type Credentials, type ServingCertificate, writeCredentials } from './credentials.js';
import { DEFAULT_FLAGS, mergeFlags } from './flags.js';
import { type Flags, type Program, runProgram } from './program.js';
import { waitFor } from './wait.js';

export interface ApiServer {
  readonly program: Program;
  readonly credentials: Credentials;
  readonly api: ApiClient;
  readonly version: string;
  /** The flags with which it runs. A default that a given flag has replaced is absent. */
  readonly flags: Flags;
}

export interface ApiServerLaunch {
  readonly binary: string;
  readonly workspace: Workspace;
  readonly certificate: ServingCertificate;
  /** Must include `etcd-servers`. They take precedence over {@link DEFAULT_FLAGS}. */
  readonly flags: Flags;
  /** By default a free one. */
  readonly port?: number | undefined;
  /** The post-start hooks that need not have finished. */
  readonly ignoredHooks?: readonly string[];
  /** Runs while the API server loads. */
  readonly whileLoading?: (signal: AbortSignal) => Promise<unknown>;
  /** Runs once the API server reports that it is ready. Like `whileLoading`, it is aborted if the program exits. */
  readonly whenReady?: (version: string, signal: AbortSignal) => Promise<unknown>;
}

const PORT_ATTEMPTS_MAX = 5;
/** The texts of Unix and of Windows. */
const PORT_IN_USE = /address already in use|Only one usage of each socket address/;
/** Kubernetes 1.17 lacks a default flag. 1.18 and 1.19 also listen on a fixed port, so only one of them can run. */
const TOO_OLD = /unknown flag: --enable-priority-and-fairness|:8080: bind/;

/** Rejects with StartError, or with the signal's reason. Closing the workspace stops the program in either case. */
export async function launchApiServer(launch: ApiServerLaunch, signal: AbortSignal): Promise<ApiServer> {
  const { port = 0 } = launch;
  const isTooOld = (error: unknown): boolean =>
    port !== 8080 && error instanceof StartError && TOO_OLD.test(error.message);
  // Another process can take a port between its selection and the API server's bind.
  const shouldRetry = (error: unknown, attempt: number): boolean =>
    port === 0 && attempt < PORT_ATTEMPTS_MAX && !isTooOld(error) && PORT_IN_USE.test(String(error));
  try {
    const launchOnce = async () => launchOnPort(launch, await findPort(port), signal);
    return await retry(realClock, launchOnce, { delayMs: 0, shouldRetry });
  } catch (cause) {
    if (!isTooOld(cause)) throw cause;
    const remedy = 'this release is too old, so install Kubernetes 1.20 or later';
    throw new StartError('KVORUM_KUBERNETES_EXITED', `${(cause as Error).message}; ${remedy}`, { cause });
  }
}

async function launchOnPort(launch: ApiServerLaunch, port: number, outer: AbortSignal): Promise<ApiServer> {
  const { binary, workspace, certificate, ignoredHooks = [] } = launch;
  outer.throwIfAborted();
  const credentials = writeCredentials(workspace, port, certificate, launch.flags);
  const flags = mergeFlags({ ...credentials.flags, ...DEFAULT_FLAGS }, launch.flags);
  const program = runProgram(workspace, binary, flags);
  const api = new ApiClient(credentials);
  const aborter = new AbortController();
  const { signal } = aborter;
  outer.addEventListener('abort', () => aborter.abort(outer.reason));
  void program.exited.then(error => aborter.abort(error));
  try {
    await launch.whileLoading?.(signal);
    const query = ignoredHooks.map(hook => `exclude=poststarthook/${hook}`).join('&');
    await waitFor('kube-apiserver', () => isReady(api, query), { signal });
    const readVersion = () => api.request<{ gitVersion: string }>('GET', '/version');
    const { gitVersion: version } = await waitFor('kube-apiserver', readVersion, { signal });
    await launch.whenReady?.(version, signal);
    return { program, credentials, api, version, flags };
  } catch (error) {
    api.close();
    throw error;
  }
}

/** Throws an error that names the failed checks. */
async function isReady(api: ApiClient, query: string): Promise<true> {
  const { status, body } = await api.send('GET', `/readyz?${query}`);
  if (status === 200) return true;
  const failed = String(body).match(/(?<=^\[-\])\S+/gm);
  throw new Error(failed === null ? `status ${status}` : `not ready: ${failed.join(', ')}`);
}

/** Returns `port` if it is free, or any free port for 0. */
function findPort(port: number): Promise<number> {
  const server = loadBuiltIn<typeof import('node:net')>('node:net').createServer();
  return new Promise((resolve, reject) => {
    server.on('error', (cause: NodeJS.ErrnoException) => {
      const code = cause.code === 'EADDRINUSE' ? 'KVORUM_ADDRESS_IN_USE' : 'KVORUM_LISTEN_FAILED';
      const message = `kube-apiserver cannot listen on 127.0.0.1:${port}: ${cause.code}`;
      reject(new StartError(code, message, { cause, remedy: 'choose another port' }));
    });
    server.listen(toListenOptions('127.0.0.1', port), () => {
      const { port: bound } = server.address() as { port: number };
      server.close(() => resolve(bound));
    });
  });
}
