/**
 * Cipher suites: from the names in etcd's flag (IANA's, as in Go) to those of OpenSSL.
 *
 * As in Go, the suites of TLS 1.3 are always enabled, and no flag changes them. The server chooses the suite, the
 * fastest secure one first.
 */

import { invalidOption } from '../../base/start-error.js';
import { nameOf } from '../config/option-names.js';

const TLS13 = ['TLS_AES_128_GCM_SHA256', 'TLS_AES_256_GCM_SHA384', 'TLS_CHACHA20_POLY1305_SHA256'];

/** The default: the suites of TLS 1.2 that HTTP/2 allows. */
const TLS12_DEFAULT = [
  'ECDHE-ECDSA-AES128-GCM-SHA256',
  'ECDHE-RSA-AES128-GCM-SHA256',
  'ECDHE-ECDSA-AES256-GCM-SHA384',
  'ECDHE-RSA-AES256-GCM-SHA384',
  'ECDHE-ECDSA-CHACHA20-POLY1305',
  'ECDHE-RSA-CHACHA20-POLY1305',
];

/** From Go's name to OpenSSL's; undefined if OpenSSL no longer has the suite. */
const SUITES: Readonly<Record<string, string | undefined>> = {
  ...Object.fromEntries(TLS13.map(name => [name, name])),
  TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256: 'ECDHE-ECDSA-AES128-GCM-SHA256',
  TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384: 'ECDHE-ECDSA-AES256-GCM-SHA384',
  TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305: 'ECDHE-ECDSA-CHACHA20-POLY1305',
  TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256: 'ECDHE-ECDSA-CHACHA20-POLY1305',
  TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA: 'ECDHE-ECDSA-AES128-SHA',
  TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA256: 'ECDHE-ECDSA-AES128-SHA256',
  TLS_ECDHE_ECDSA_WITH_AES_256_CBC_SHA: 'ECDHE-ECDSA-AES256-SHA',
  TLS_ECDHE_ECDSA_WITH_RC4_128_SHA: undefined,
  TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256: 'ECDHE-RSA-AES128-GCM-SHA256',
  TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384: 'ECDHE-RSA-AES256-GCM-SHA384',
  TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305: 'ECDHE-RSA-CHACHA20-POLY1305',
  TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256: 'ECDHE-RSA-CHACHA20-POLY1305',
  TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA: 'ECDHE-RSA-AES128-SHA',
  TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA256: 'ECDHE-RSA-AES128-SHA256',
  TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA: 'ECDHE-RSA-AES256-SHA',
  TLS_ECDHE_RSA_WITH_3DES_EDE_CBC_SHA: undefined,
  TLS_ECDHE_RSA_WITH_RC4_128_SHA: undefined,
  TLS_RSA_WITH_AES_128_GCM_SHA256: 'AES128-GCM-SHA256',
  TLS_RSA_WITH_AES_256_GCM_SHA384: 'AES256-GCM-SHA384',
  TLS_RSA_WITH_AES_128_CBC_SHA: 'AES128-SHA',
  TLS_RSA_WITH_AES_128_CBC_SHA256: 'AES128-SHA256',
  TLS_RSA_WITH_AES_256_CBC_SHA: 'AES256-SHA',
  TLS_RSA_WITH_3DES_EDE_CBC_SHA: undefined,
  TLS_RSA_WITH_RC4_128_SHA: undefined,
};

/** Whether Go has a suite of this name and OpenSSL does not. */
export function isUnavailableSuite(name: string): boolean {
  return Object.hasOwn(SUITES, name) && SUITES[name] === undefined;
}

/** OpenSSL's cipher list for `--cipher-suites`; empty means the default. Throws StartError with etcd's text. */
export function cipherList(names: readonly string[]): string {
  const chosen = names.map(name => {
    if (!Object.hasOwn(SUITES, name)) throw invalidOption(`unexpected TLS cipher suite ${JSON.stringify(name)}`);
    const suite = SUITES[name];
    if (suite === undefined) {
      throw invalidOption(
        `${nameOf('cipherSuites')}: ${name} is too weak and no longer available; use ECDHE with AES-GCM`,
      );
    }
    return suite;
  });
  const tls12 = names.length === 0 ? TLS12_DEFAULT : chosen.filter(suite => !TLS13.includes(suite));
  return [...TLS13, ...tls12].join(':');
}
