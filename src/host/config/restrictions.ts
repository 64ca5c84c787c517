/**
 * The settings with which a cluster restricts its clients and peers. No call of etcd's API returns them, and no snapshot
 * has them, so a running cluster records them for `kvorum migrate`.
 */
import { formatDuration } from '../../base/duration.js';
import { withDefaults } from './defaults.js';
import type { OptionSpec } from './option-spec.js';
import type { ClusterOptions, ClusterTlsOptions } from './options.js';
import type { PeerTlsOptions } from './peer-tls-options.js';
import { OPTIONS } from './schema.js';

/** The options outside of TLS that restrict clients, and whose defaults are etcd's. */
const RESTRICTING_OPTIONS = [
  'hostWhitelist',
  'enableGrpcGateway',
  'authToken',
  'authTokenTtlSeconds',
  'maxTxnOps',
  'maxRequestBytes',
  'quotaBackendBytes',
  'maxConcurrentStreams',
  'grpcKeepaliveMinTimeMs',
] as const;

/** Values by etcd's flag, without dashes. A setting that has etcd's default is absent. */
export type Restrictions = Readonly<Record<string, string>>;

/** Stands for the empty list of origins, which in etcd means any. No page has this origin. */
const NO_ORIGIN = 'http://none.invalid:1';

/** `tls` is undefined if no endpoint uses TLS, and `peerTls` if the cluster has no peer port. */
export function listRestrictions(
  { given, tls }: { readonly given: ClusterOptions; readonly tls: ClusterTlsOptions | undefined },
  peerTls: PeerTlsOptions | undefined,
): Restrictions {
  const options = withDefaults(given);
  const changed = RESTRICTING_OPTIONS.map(name => {
    const { flag, kind, default: usual }: OptionSpec = OPTIONS[name];
    const value = options[name];
    if (String(value) === String(usual)) return [flag, undefined];
    return [flag, kind === 'duration' ? formatDuration(value as number) : value];
  });
  const protocol = tls ?? peerTls;
  const values: Record<string, unknown> = {
    ...Object.fromEntries(changed),
    cors: options.cors.includes('*') ? undefined : options.cors.join() || NO_ORIGIN,
    // A lower cost only makes tests fast.
    'bcrypt-cost': options.bcryptCost > OPTIONS.bcryptCost.default ? options.bcryptCost : undefined,
    'client-crl-file': tls?.clientCrlFile,
    'client-cert-allowed-hostname': tls?.clientCertAllowedHostname,
    'cipher-suites': protocol?.cipherSuites,
    'tls-min-version': protocol?.tlsMinVersion === 'TLS1.2' ? undefined : protocol?.tlsMinVersion,
    'tls-max-version': protocol?.tlsMaxVersion === 'TLS1.3' ? undefined : protocol?.tlsMaxVersion,
    'peer-cert-file': peerTls?.certFile,
    'peer-auto-tls': peerTls?.autoTls || undefined,
    'peer-trusted-ca-file': peerTls?.trustedCaFile,
    'peer-client-cert-auth': peerTls?.clientCertAuth || undefined,
    'peer-crl-file': peerTls?.crlFile,
    'peer-cert-allowed-cn': peerTls?.allowedCommonNames,
    'peer-cert-allowed-hostname': peerTls?.allowedHostnames,
  };
  const texts = Object.entries(values).map(([flag, value]) => [flag, String(value ?? '')]);
  return Object.fromEntries(texts.filter(([, text]) => text !== ''));
}
