/**
 * The TLS settings of the client endpoints: etcd's flags as options, with the checks that need no file.
 */

import { invalidOption } from '../../base/start-error.js';
import type { ClusterTlsOptions } from '../config/options.js';
import { cipherList } from './cipher-suites.js';

/** The settings besides the files, ready for node:tls. */
export interface ProtocolSettings {
  readonly ciphers: string;
  readonly minVersion: 'TLSv1.2' | 'TLSv1.3';
  readonly maxVersion: 'TLSv1.2' | 'TLSv1.3';
}

const VERSIONS = { 'TLS1.2': 'TLSv1.2', 'TLS1.3': 'TLSv1.3' } as const;

/** Versions and cipher suites. Throws StartError with etcd's texts. */
export function protocolSettings(
  options: Pick<ClusterTlsOptions, 'cipherSuites' | 'tlsMinVersion' | 'tlsMaxVersion'>,
): ProtocolSettings {
  const { cipherSuites = [], tlsMinVersion = '', tlsMaxVersion = '' } = options;
  const minVersion = parseVersion(tlsMinVersion) ?? 'TLSv1.2';
  const maxVersion = parseVersion(tlsMaxVersion) ?? 'TLSv1.3';
  if (minVersion > maxVersion) {
    throw invalidOption(`min version (${tlsMinVersion}) is greater than max version (${tlsMaxVersion})`);
  }
  if (minVersion === 'TLSv1.3' && cipherSuites.length > 0) {
    throw invalidOption('cipher suites cannot be configured when only TLS1.3 is enabled');
  }
  return { ciphers: cipherList(cipherSuites), minVersion, maxVersion };
}

function parseVersion(text: string): 'TLSv1.2' | 'TLSv1.3' | undefined {
  if (text === '') return undefined;
  if (text === 'TLS1.2' || text === 'TLS1.3') return VERSIONS[text];
  throw invalidOption(`unexpected TLS version ${JSON.stringify(text)} (must be one of: TLS1.2, TLS1.3)`);
}
