/** Translates the client's TLS options into those of node:tls. */
import type { ConnectionOptions } from 'node:tls';
import { readBoundedFile } from '../../runtime/bounded-input.js';
import { CREDENTIAL_FILE } from '../../runtime/input-limits.js';
import { invalidOption } from '../arguments.js';
import type { TlsOptions } from '../connect-options.js';
import type { Address } from './address.js';
import { loadNet, loadTls } from './built-ins.js';

/** Returns the options for `tls.connect`. Throws a TypeError for an invalid certificate or key. */
export function tlsConnectionOptions({ target }: Address, tls: TlsOptions): ConnectionOptions {
  const host = tls.serverName || ('host' in target ? target.host : 'localhost');
  return {
    secureContext: createSecureContext(tls),
    ALPNProtocols: ['h2'],
    rejectUnauthorized: tls.insecureSkipVerify !== true,
    ...serverNameOptions(host),
  };
}

/** Returns the options that check a certificate against `host`. SNI must not be an IP address (RFC 6066, section 3). */
export function serverNameOptions(host: string): ConnectionOptions {
  return loadNet().isIP(host) === 0 ? { host, servername: host } : { host };
}

function createSecureContext({ ca, cert, key }: TlsOptions): ConnectionOptions['secureContext'] {
  // The variables that gRPC libraries read.
  const { GRPC_DEFAULT_SSL_ROOTS_FILE_PATH: rootsFile, GRPC_SSL_CIPHER_SUITES: ciphers } = process.env;
  try {
    return loadTls().createSecureContext({
      ca: toBuffer(ca) ?? (rootsFile ? readBoundedFile(rootsFile, CREDENTIAL_FILE) : undefined),
      cert: toBuffer(cert),
      key: toBuffer(key),
      ciphers,
      // As in Go, any certificate in `ca` is trusted, not only a self-signed one.
      allowPartialTrustChain: ca !== undefined,
    });
  } catch (error) {
    const remedy = 'use a PEM certificate and its unencrypted key';
    throw invalidOption(`invalid TLS settings: ${(error as Error).message}; ${remedy}`);
  }
}

function toBuffer(pem: string | Uint8Array | undefined): Buffer | undefined {
  return pem === undefined ? undefined : Buffer.from(pem);
}
