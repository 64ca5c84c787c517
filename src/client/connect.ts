/** Creates clients for remote servers. */
import { EtcdClient } from './client.js';
import type { ConnectOptions } from './connect-options.js';
import { readConnectOptions } from './environment.js';
import { nodeNetwork } from './grpc/network.js';
import { RemoteChannel } from './remote/channel.js';

export type { ConnectOptions, TlsOptions } from './connect-options.js';

/**
 * Creates a client for remote kvorum or etcd servers. It connects on the first call and fails over between endpoints.
 * With `username` and `password`, it logs in before the first call and again when its token expires.
 *
 * @param options - The endpoints, TLS settings and credentials. Without this argument, they come from the variables of
 * etcdctl and `kvorum exec`, such as `ETCDCTL_ENDPOINTS` and `ETCDCTL_CACERT`. With it, no such variable is read.
 * @returns The client. Close it when it is no longer needed.
 * @throws `TypeError` for an invalid endpoint, option or variable, and without both `options` and `ETCDCTL_ENDPOINTS`.
 * @throws {@link KvorumError} if the file in a variable is unreadable or not PEM.
 * @example
 * using client = connect({ endpoints: ['10.0.0.1:2379', '10.0.0.2:2379'], tls: { ca, cert, key } });
 * await client.put('greeting', 'hello');
 */
export function connect(options: ConnectOptions = readConnectOptions(process.env)): EtcdClient {
  return new EtcdClient(new RemoteChannel(options));
}

/**
 * Like {@link connect}, for requests that the user has not asked for. Rules and traces do not see them.
 *
 * @internal
 */
export function connectInternally(options: ConnectOptions): EtcdClient {
  return new EtcdClient(new RemoteChannel({ ...options, failsEarly: true }, { ...nodeNetwork, isInternal: true }));
}
