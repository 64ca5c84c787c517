/** etcdctl's global flags for the connection, for the subcommands that etcdctl has too. */
import { invalidOption } from '../../base/start-error.js';
import type { InternalConnectOptions } from '../../client/connect-options.js';
import { isValidToken } from '../../client/environment.js';
import type { FlagTable, SomeFlagValues } from '../args/flag.js';
import { reportWait } from '../terminal/waiting.js';
import { prepareServer } from './prepare-server.js';
import { type ConnectionValues, findTarget } from './running-cluster.js';
import type { Server } from './server.js';

export const ETCDCTL_DEFAULTS = { endpoints: '127.0.0.1:2379', commandMs: 5_000, dialMs: 2_000 } as const;

export const etcdctlConnectionFlags = {
  'command-timeout': { kind: 'duration', variable: 'ETCDCTL_COMMAND_TIMEOUT', help: 'request timeout' },
  'dial-timeout': { kind: 'duration', variable: 'ETCDCTL_DIAL_TIMEOUT', help: 'connection timeout' },
  'max-request-bytes': {
    kind: 'integer',
    min: 0,
    variable: 'ETCDCTL_MAX_REQUEST_BYTES',
    help: 'largest request to send',
  },
  'max-recv-bytes': { kind: 'integer', min: 0, variable: 'ETCDCTL_MAX_RECV_BYTES', help: 'largest response to accept' },
  'auth-jwt-token': {
    kind: 'text',
    placeholder: 'TOKEN',
    variable: 'ETCDCTL_AUTH_JWT_TOKEN',
    help: 'token to use instead of --user',
  },
  'discovery-srv': { kind: 'text', short: 'd', placeholder: 'DOMAIN', help: 'find the endpoints in SRV records' },
  'discovery-srv-name': { kind: 'text', placeholder: 'NAME', help: 'suffix of their service name' },
  'insecure-discovery': { kind: 'boolean', default: true, help: 'also use records without TLS' },
  // Accepted and ignored, for scripts that were written for etcdctl.
  debug: { kind: 'boolean' },
  'insecure-transport': { kind: 'boolean' },
  'keepalive-time': { kind: 'duration' },
  'keepalive-timeout': { kind: 'duration' },
} as const satisfies FlagTable;

type Values = ConnectionValues & SomeFlagValues<typeof etcdctlConnectionFlags>;

/** Finds the cluster as `findTarget` does, and returns the settings of a client. Rejects with StartError. */
export async function findEtcdctlServer(
  values: Values,
  defaultEndpoints: string | undefined,
): Promise<Server & InternalConnectOptions> {
  const { 'dial-timeout': dialMs, 'command-timeout': commandMs, 'discovery-srv': domain } = values;
  const authToken = values['auth-jwt-token'] || undefined;
  if (!isValidToken(authToken ?? ''))
    throw invalidOption('--auth-jwt-token must be printable ASCII; pass the token as it was issued');
  if (domain && values.endpoints !== undefined)
    throw invalidOption('--discovery-srv and --endpoints both name the cluster; use one of them');
  // As in etcdctl, only the request has a timeout if the connection has none.
  const waitMs = dialMs === undefined || dialMs > 0 ? dialMs : commandMs && Math.max(commandMs, 0);
  const given = {
    ...values,
    ...(domain && { endpoints: await discoverEndpoints(domain, values) }),
    ...(authToken && { user: '', password: undefined }),
  };
  const target = await findTarget(given, process.env, { defaultEndpoints, ...(waitMs !== undefined && { waitMs }) });
  const server = await prepareServer(target, waitMs);
  return {
    ...server,
    ...(waitMs !== undefined && { connectTimeoutMs: waitMs }),
    // A forged record could name any host, so the certificate must be one for the domain.
    ...(domain && values['insecure-discovery'] === false && { tls: { ...server.tls, serverName: domain } }),
    authToken,
    messageLimits: {
      sendBytes: values['max-request-bytes'] || Number.POSITIVE_INFINITY,
      receiveBytes: values['max-recv-bytes'] || Number.POSITIVE_INFINITY,
    },
  };
}

/** Returns the endpoints in the SRV records of a domain, separated by commas. Rejects with StartError if it has none. */
async function discoverEndpoints(domain: string, values: Values): Promise<string> {
  const dns = process.getBuiltinModule('node:dns/promises');
  const suffix = values['discovery-srv-name'] ? `-${values['discovery-srv-name']}` : '';
  const endpoints: string[] = [];
  const failures: string[] = [];
  for (const scheme of values['insecure-discovery'] === false ? ['https'] : ['https', 'http']) {
    try {
      const name = `_etcd-client${scheme === 'https' ? '-ssl' : ''}${suffix}._tcp.${domain}`;
      const records = await reportWait(`the SRV records of ${domain}`, dns.resolveSrv(name));
      endpoints.push(...records.map(({ name, port }) => `${scheme}://${name}:${port}`));
    } catch (error) {
      failures.push((error as Error).message);
    }
  }
  if (endpoints.length > 0) return endpoints.join();
  throw invalidOption(
    `--discovery-srv found no endpoint (${failures.join(', ')}); check the domain, or use --endpoints`,
  );
}
