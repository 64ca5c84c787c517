/** Keeps a migration from giving the new cluster less protection than the source has. */
import { formatList } from '../../base/prose.js';
import { invalidOption } from '../../base/start-error.js';
import { parseAddress } from '../../client/grpc/address.js';
import { probeEndpoint } from '../connect/probe.js';
import { findRunningCluster } from '../connect/running-cluster.js';
import { isSameEndpoint, type Server } from '../connect/server.js';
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

/** Throws StartError if the source has revocation lists. Call it if the user has named none for the new cluster. */
export function checkRevocations({ clientTls, peerTls }: Plan, crlFiles: readonly string[]): void {
  if (crlFiles.length === 0 || (clientTls?.ca ?? peerTls?.ca) === undefined) return;
  throw invalidOption(
    `the new cluster would accept the certificates that the source revokes in ${formatList(crlFiles)}; name a copy ` +
      'on the new hosts with --client-crl-file or --peer-crl-file, or pass an empty path if it has another CA',
  );
}

/** No call returns a server's settings, so only a cluster that runs in `dataDir` can have a result. */
export async function findRevocationLists({ endpoints }: Server, dataDir: string | undefined): Promise<string[]> {
  const { members = [], crlFiles = [] } = (await findRunningCluster(dataDir).catch(() => undefined)) ?? {};
  const urls = members.flatMap(({ clientUrls }) => clientUrls);
  return endpoints.some(endpoint => urls.some(url => isSameEndpoint(url, endpoint))) ? [...new Set(crlFiles)] : [];
}

/** The command may have a certificate that the source does not ask for, as with `--auto-tls`. */
async function requiresCertificate({ endpoints, tls = {} }: Server): Promise<boolean> {
  const { cert, key: _key, ...anonymous } = tls;
  if (cert === undefined) return false;
  const options = { server: { endpoints, tls: anonymous }, timeoutMs: PROBE_TIMEOUT_MS, isThorough: false };
  const probes = await Promise.all(endpoints.map(endpoint => probeEndpoint(endpoint, options)));
  return !probes.some(({ hasResponded }) => hasResponded);
}
