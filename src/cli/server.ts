/**
 * The server that a verb talks to, as etcdctl reads it: --endpoints, --cacert, --cert, --key, --insecure-skip-tls-verify,
 * --user and --password, or ETCDCTL_ENDPOINTS, ETCDCTL_CACERT and so on.
 */
import type { EtcdClient } from '../client/client.js';
import { type ConnectOptions, connect } from '../client/connect.js';
import { invalidOption } from '../host/start-error.js';
import { settingIn } from './arguments.js';
import { askAtTerminal, credentialFlags, readCredentials } from './credentials.js';
import type { FlagTable } from './help.js';
import { tlsFlags, tlsOptionsOf } from './tls.js';

export const endpointsFlag = {
  endpoints: { type: 'string', placeholder: 'HOST:PORT,…', help: 'members to ask; ETCDCTL_ENDPOINTS names them, too' },
} as const satisfies FlagTable;

export const accessFlags = { ...tlsFlags, ...credentialFlags };

export const serverFlags = { ...endpointsFlag, ...accessFlags };

/** What a client is made with. */
export interface Server extends ConnectOptions {
  readonly endpoints: readonly string[];
}

type Given = { readonly [Name in keyof typeof serverFlags]?: string | boolean | undefined };

/** What a verb's flags and the environment say. Rejects with StartError. */
export async function serverOf(
  given: Given,
  environment: NodeJS.ProcessEnv,
  endpointsDefault: string,
): Promise<Server> {
  const tls = tlsOptionsOf(given, environment);
  const credentials = { user: textOf(given.user), password: textOf(given.password) };
  return {
    endpoints: endpointsOf(textOf(given.endpoints), environment, endpointsDefault),
    ...(tls === undefined ? {} : { tls }),
    ...(await readCredentials(credentials, environment, askAtTerminal())),
  };
}

/** A client of it; throws StartError for what is no endpoint. */
export function connectTo(server: ConnectOptions): EtcdClient {
  try {
    return connect(server);
  } catch (error) {
    if (error instanceof TypeError) throw invalidOption(error.message.replace(/^connect: /, ''));
    throw error;
  }
}

/** The flag's endpoints, or the variable's; one that is empty says nothing. */
export function endpointsOf(
  given: string | undefined,
  environment: NodeJS.ProcessEnv,
  endpointsDefault: string,
): readonly string[] {
  return (given ?? settingIn(environment, 'ETCDCTL_ENDPOINTS') ?? endpointsDefault)
    .split(',')
    .map(endpoint => endpoint.trim());
}

function textOf(value: string | boolean | undefined): string | undefined {
  return value === undefined ? undefined : String(value);
}
