/**
 * Reads the connection settings of a command as etcdctl does: from --endpoints, --cacert, --cert, --key,
 * --insecure-skip-tls-verify, --user and --password, or from ETCDCTL_ENDPOINTS, ETCDCTL_CACERT and so on.
 */

import { invalidOption } from '../../base/start-error.js';
import { EtcdClient } from '../../client/client.js';
import { type ConnectOptions, endpointsOf, type InternalConnectOptions } from '../../client/connect-options.js';
import type { FlagTable, SomeFlagValues } from '../args/flag.js';
import { readVariable } from '../args/parse.js';
import { createPrompt, credentialFlags, readCredentials } from './credentials.js';
import { ReportingChannel } from './reporting-channel.js';
import { readTlsOptions, tlsFlags } from './tls.js';

export const endpointsFlag = {
  endpoints: { kind: 'text', placeholder: 'HOST:PORT,…', help: 'client endpoints (or set ETCDCTL_ENDPOINTS)' },
} as const satisfies FlagTable;

export const accessFlags = { ...tlsFlags, ...credentialFlags };

export const serverFlags = { ...endpointsFlag, ...accessFlags };

/** The connection settings of a client. */
export interface Server extends ConnectOptions {
  readonly endpoints: readonly string[];
}

/** Reads the connection settings from the flags and the environment. Rejects with StartError. */
export async function readServer(
  given: SomeFlagValues<typeof serverFlags>,
  environment: NodeJS.ProcessEnv,
  defaultEndpoints: string,
): Promise<Server> {
  const tls = readTlsOptions(given);
  return {
    endpoints: parseEndpoints(given.endpoints, environment, defaultEndpoints),
    ...(tls === undefined ? {} : { tls }),
    ...(await readCredentials(given, environment, createPrompt())),
  };
}

/**
 * Returns a client of `server` that reports slow requests on a terminal. Background and measured requests therefore use
 * the library's client. Throws StartError for an invalid endpoint.
 */
export function connectTo(server: ConnectOptions): EtcdClient {
  return createClient(server, false);
}

/** Like {@link connectTo}, for requests that the user has not asked for. Rules and traces do not see them. */
export function connectInternally(server: ConnectOptions): EtcdClient {
  return createClient(server, true);
}

/** Returns the settings for a client of the one member at `endpoint`. For a learner, the client logs in at `server`. */
export function selectMember(server: Server, endpoint: string): Server & InternalConnectOptions {
  return { ...server, endpoints: [endpoint], loginEndpoints: server.endpoints };
}

function createClient(server: ConnectOptions, isInternal: boolean): EtcdClient {
  try {
    return new EtcdClient(new ReportingChannel(server, isInternal));
  } catch (error) {
    if (error instanceof TypeError) throw invalidOption(error.message.replace(/^connect: /, ''));
    throw error;
  }
}

/** Returns the endpoints from the flag, the environment or the default, in that order. An empty variable is unset. */
export function parseEndpoints(
  given: string | undefined,
  environment: NodeJS.ProcessEnv,
  defaultEndpoints: string,
): readonly string[] {
  const endpoints = given ?? readVariable(environment, 'ETCDCTL_ENDPOINTS') ?? defaultEndpoints;
  return endpointsOf({ endpoints }).map(endpoint => endpoint.trim());
}

/** Whether `endpoint`, as a user may write it, names the URL of a member. */
export function isSameEndpoint(url: string, endpoint: string): boolean {
  const normalize = (text: string): string =>
    text.replace(/(?<=^|\/\/)(localhost)?:(?=\d)/, '127.0.0.1:').replace(/\/$/, '');
  return ['', 'http://', 'https://'].some(scheme => normalize(url) === scheme + normalize(endpoint));
}
