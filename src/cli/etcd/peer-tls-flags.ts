/**
 * Converts etcd's flags for TLS between members to the options of the peer port. A flag that restricts access is
 * rejected wherever it could not be enforced; etcd ignores it there.
 */

import { invalidOption } from '../../base/start-error.js';
import type { PeerTlsOptions } from '../../host/config/peer-tls-options.js';
import { findFlag, isEtcd2Flag } from '../args/etcd-flags.js';
import type { FlagTexts } from '../args/parse.js';
import { isTrue } from '../args/values.js';

/** The flags that make callers present a certificate. */
const AUTHENTICATING_FLAGS = ['peer-client-cert-auth', 'peer-trusted-ca-file'];
/** The flags that reject some verified certificates. */
const FILTERING_FLAGS = ['peer-cert-allowed-cn', 'peer-cert-allowed-hostname', 'peer-crl-file'];

/** Throws StartError if the flags contradict each other or the listen URLs. */
export function peerTlsOptions(values: FlagTexts): PeerTlsOptions {
  const text = (flag: string) => values.get(flag) || undefined;
  const list = (flag: string) => (values.get(flag) ?? '').split(',').flatMap(item => item.trim() || []);
  checkPair(values, 'peer-cert-file', 'peer-key-file');
  checkPair(values, 'peer-client-cert-file', 'peer-client-key-file');
  checkRestrictions(values);
  return {
    certFile: text('peer-cert-file'),
    keyFile: text('peer-key-file'),
    clientCertFile: text('peer-client-cert-file'),
    clientKeyFile: text('peer-client-key-file'),
    trustedCaFile: text('peer-trusted-ca-file'),
    clientCertAuth: isSet(values, 'peer-client-cert-auth'),
    crlFile: text('peer-crl-file'),
    allowedCommonNames: list('peer-cert-allowed-cn'),
    allowedHostnames: list('peer-cert-allowed-hostname'),
    skipClientSanVerification: isSet(values, 'peer-skip-client-san-verification'),
    autoTls: isSet(values, 'peer-auto-tls'),
    cipherSuites: list('cipher-suites'),
    tlsMinVersion: text('tls-min-version') ?? '',
    tlsMaxVersion: text('tls-max-version') ?? '',
  };
}

/** Returns a warning if a process that opens no peer port has flags for its TLS. */
export function unusedPeerTlsWarnings(values: FlagTexts): string[] {
  const flags = [...values.keys()].filter(
    flag => flag.startsWith('peer-') && !isEtcd2Flag(flag) && isSet(values, flag),
  );
  if (flags.length === 0) return [];
  return [`this process opens no peer port, so these flags have no effect: --${flags.join(', --')}`];
}

function checkPair(values: FlagTexts, cert: string, key: string): void {
  if (isSet(values, cert) !== isSet(values, key)) throw invalidOption(`--${cert} and --${key} must both be present`);
}

function checkRestrictions(values: FlagTexts): void {
  const authenticating = AUTHENTICATING_FLAGS.find(flag => isSet(values, flag));
  const restricting = authenticating ?? FILTERING_FLAGS.find(flag => isSet(values, flag));
  if (restricting === undefined) return;
  const unenforceable = (reason: string) => invalidOption(`--${restricting} cannot be enforced ${reason}`);
  const urls = values.get('listen-peer-urls') || (findFlag('listen-peer-urls')?.defaultText as string);
  const plain = urls.split(',').find(url => !/^\s*(https|unixs):/i.test(url));
  if (plain !== undefined) throw unenforceable(`on ${plain}; use https in --listen-peer-urls, or remove the flag`);
  if (!isSet(values, 'peer-cert-file')) {
    const cause = isSet(values, 'peer-auto-tls') ? 'with --peer-auto-tls' : 'without a certificate';
    throw unenforceable(`${cause}; set --peer-cert-file and --peer-key-file`);
  }
  if (authenticating === undefined) {
    throw unenforceable('while peers need no certificate; set --peer-client-cert-auth and --peer-trusted-ca-file');
  }
  if (isSet(values, 'peer-cert-allowed-cn') && isSet(values, 'peer-cert-allowed-hostname')) {
    throw invalidOption('--peer-cert-allowed-cn and --peer-cert-allowed-hostname are mutually exclusive; remove one');
  }
}

function isSet(values: FlagTexts, flag: string): boolean {
  return findFlag(flag)?.kind === 'boolean' ? isTrue(values.get(flag)) : Boolean(values.get(flag));
}
