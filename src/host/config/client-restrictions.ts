/** Rejects TLS options that restrict clients, but would apply to none. etcd ignores them, and serves everyone. */
import { invalidOption } from '../../base/start-error.js';
import { nameOf } from './option-names.js';
import type { ClusterOptions } from './options.js';

/** The options that make clients present a certificate. */
const AUTHENTICATING_OPTIONS = ['clientCertAuth', 'trustedCaFile'] as const;
/** The options that reject some verified certificates. */
const FILTERING_OPTIONS = ['clientCrlFile', 'clientCertAllowedHostname'] as const;

/** Throws StartError. `hasSecureUrl` says whether any URL for clients or metrics uses TLS. */
export function checkClientRestrictions(tls: ClusterOptions['tls'], hasSecureUrl: boolean): void {
  if (!tls || tls === true) return;
  const isSet = (value: unknown): boolean => (Array.isArray(value) ? value.length > 0 : Boolean(value));
  const authenticating = AUTHENTICATING_OPTIONS.find(option => isSet(tls[option]));
  const restricting = authenticating ?? FILTERING_OPTIONS.find(option => isSet(tls[option]));
  if (restricting === undefined) return;
  const unenforceable = (reason: string) => invalidOption(`${nameOf(restricting)} cannot be enforced ${reason}`);
  if (!hasSecureUrl) {
    const certificate = `${nameOf('certFile')} and ${nameOf('keyFile')}`;
    throw unenforceable(`without TLS; use https in ${nameOf('listenClientUrls')} and set ${certificate}, or remove it`);
  }
  if (authenticating === undefined) {
    throw unenforceable(
      `while clients need no certificate; set ${nameOf('clientCertAuth')} and ${nameOf('trustedCaFile')}, or remove it`,
    );
  }
}
