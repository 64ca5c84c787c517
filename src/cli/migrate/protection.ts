/** Keeps a migration from giving the new cluster less protection than the source has. */
import { formatList } from '../../base/prose.js';
import { invalidOption } from '../../base/start-error.js';
import { parseAddress } from '../../client/grpc/address.js';
import type { Restrictions } from '../../host/config/restrictions.js';
import { probeEndpoint } from '../connect/probe.js';
import type { Server } from '../connect/server.js';
import type { Plan } from './plan.js';

const PROBE_TIMEOUT_MS = 2_000;

/**
 * Rejects with StartError if the source uses TLS or requires client certificates, and the plan does not. The same goes
 * for the peer URLs, at which etcd sends and accepts all data.
 */
export async function checkProtection({ clientTls, peerTls }: Plan, source: Server): Promise<void> {
  const secure = source.endpoints.filter(endpoint => parseAddress(endpoint).isSecure ?? source.tls !== undefined);
  if (secure.length === 0) return;
  const lacksCa = clientTls?.ca === undefined || peerTls?.ca === undefined;
  const needsCa = lacksCa && (await requiresCertificate({ ...source, endpoints: secure }));
  const missing = Object.entries({ '--': clientTls, '--peer-': peerTls }).flatMap(([prefix, tls]) => [
    ...(tls === undefined ? [`${prefix}cert-file`, `${prefix}key-file`] : []),
    ...(needsCa && tls?.ca === undefined ? [`${prefix}trusted-ca-file`] : []),
  ]);
  if (missing.length === 0) return;
  throw invalidOption(
    `the source ${needsCa ? 'requires client certificates' : 'uses TLS'}, but the new cluster would not on all of its ` +
      `URLs; add ${formatList(missing)}, or accept that with --plaintext`,
  );
}

/** Like {@link checkProtection}, for a source whose members use TLS between their processes. */
export function checkPeerProtection({ peerTls }: Plan, source: Restrictions): void {
  const needsCa = 'peer-trusted-ca-file' in source || 'peer-client-cert-auth' in source;
  const needsTls = 'peer-cert-file' in source || 'peer-auto-tls' in source;
  const missing = [
    ...(needsTls && peerTls === undefined ? ['--peer-cert-file', '--peer-key-file'] : []),
    ...(needsCa && peerTls?.ca === undefined ? ['--peer-trusted-ca-file'] : []),
  ];
  if (missing.length === 0) return;
  throw invalidOption(
    `the source ${needsCa ? 'requires certificates from peers' : 'uses TLS between peers'}, but the new cluster would ` +
      `not; add ${formatList(missing)}, or accept that with --plaintext`,
  );
}

/** The command may have a certificate that the source does not ask for, as with `--auto-tls`. */
async function requiresCertificate({ endpoints, tls = {} }: Server): Promise<boolean> {
  const { cert, key: _key, ...anonymous } = tls;
  if (cert === undefined) return false;
  const options = { server: { endpoints, tls: anonymous }, timeoutMs: PROBE_TIMEOUT_MS, isThorough: false };
  const probes = await Promise.all(endpoints.map(endpoint => probeEndpoint(endpoint, options)));
  return !probes.some(({ hasResponded }) => hasResponded);
}
