/**
 * Prepares TLS for the endpoints according to the options. Only loaded by clusters with TLS.
 */
import { resolve } from 'node:path';
import type { Logger } from 'pino';
import { invalidOption } from '../../base/start-error.js';
import type { ClusterTlsOptions } from '../config/options.js';
import { TLS_OPTIONS } from '../config/schema.js';
import type { RecordedTls } from '../data/running-record.js';
import { autoTls, type ClientCredentials } from './auto.js';
import { TlsContexts, type TlsFiles } from './contexts.js';
import { type Ready, TlsFront } from './front.js';
import { protocolSettings } from './settings.js';

export interface OpenTls {
  /** Creates the TLS side of an endpoint. */
  readonly front: (ready: Ready) => TlsFront;
  /** For --auto-tls: what a client needs to connect. */
  readonly credentials: ClientCredentials | undefined;
  /** The files that commands use. A certificate that the user has given is trusted by itself: its CA is unknown. */
  readonly clientFiles: RecordedTls;
  /** The paths that --auto-tls has written in the data directory. */
  readonly ownPaths: readonly string[];
}

interface OpenSettings {
  readonly allowsExpired?: boolean | undefined;
  /** May throw to keep generated certificates from being saved. */
  readonly beforeWrite?: () => void;
}

/** Reads or generates the certificates. `hosts` are the listen addresses. Rejects with StartError. */
export async function openTls(
  options: ClusterTlsOptions,
  hosts: readonly string[],
  directory: string,
  logger: Logger,
  { allowsExpired = false, beforeWrite }: OpenSettings = {},
): Promise<OpenTls> {
  const protocol = protocolSettings(options);
  const { certFile = '', keyFile = '', trustedCaFile, clientCrlFile, clientCertAllowedHostname = [] } = options;
  const isGiven = certFile !== '' || keyFile !== '';
  if (isGiven && (certFile === '' || keyFile === '')) {
    throw invalidOption(`KeyFile and CertFile must both be present[key: ${keyFile}, cert: ${certFile}]`);
  }
  if (isGiven && options.autoTls === true) logger.warn('ignoring client auto TLS since certs given');
  const generated = isGiven
    ? undefined
    : await autoTls(
        directory,
        hosts,
        options.selfSignedCertValidity ?? TLS_OPTIONS.selfSignedCertValidity.default,
        beforeWrite,
      );
  if (generated?.warning !== undefined) logger.warn(generated.warning);
  const files: TlsFiles = {
    ...(generated?.server ?? { certFile, keyFile }),
    trustedCaFile: trustedCaFile ?? (options.clientCertAuth === true ? generated?.caFile : undefined),
    clientCrlFile,
    clientCertAuth: options.clientCertAuth === true || trustedCaFile !== undefined,
    allowedHostnames: clientCertAllowedHostname,
    allowsExpired,
  };
  const contexts = new TlsContexts(files, protocol, logger);
  const clientFiles = generated?.client.files ?? { ca: resolve(certFile) };
  return {
    clientFiles,
    ownPaths: generated?.ownPaths ?? [],
    front: ready => new TlsFront(contexts, logger, ready),
    credentials: generated?.client,
  };
}
