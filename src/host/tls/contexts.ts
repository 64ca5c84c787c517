/**
 * The certificates in use, which are replaced when their files change.
 *
 *     new connection -> files unchanged? - yes --> the current context
 *                              `--- no --> read, check --- valid --> a new context
 *                                                 `--- invalid --> the current context, and a line in the log
 *
 * etcd reads its certificate for every handshake. kvorum checks at every handshake whether the files have changed,
 * which has the same effect and takes a few microseconds. A certificate and its key are two files that change one after
 * the other. While they do not match, the old pair is used.
 *
 * The revocation list is reloaded independently of the other files, and its previous version is never kept, because the
 * new one may revoke more. While it is invalid, every certificate is rejected and every connection reads it again.
 *
 * Invariant: with the context, the keys of session tickets change too. No session therefore outlives the files under
 * which it was created: neither the authorities that verified a client's certificate, nor the revocation list.
 */

import { createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto';
import { statSync } from 'node:fs';
import { createSecureContext, type SecureContextOptions } from 'node:tls';
import { isDeepStrictEqual } from 'node:util';
import type { Logger } from 'pino';
import { StartError } from '../../base/start-error.js';
import { decodePem } from '../../base/text-encoding.js';
import { readBoundedFile } from '../../runtime/bounded-input.js';
import { CREDENTIAL_FILE } from '../../runtime/input-limits.js';
import { realClock } from '../../runtime/real-clock.js';
import { nameOf } from '../config/option-names.js';
import type { ClientRules } from './peer-certificate.js';
import { revokedSerials } from './revocation-list.js';
import type { ProtocolSettings } from './settings.js';

/** The TLS files and the rules for client certificates. */
export interface TlsFiles {
  readonly certFile: string;
  readonly keyFile: string;
  /** Undefined to use the system's authorities, if clients need certificates at all. */
  readonly trustedCaFile: string | undefined;
  readonly clientCrlFile: string | undefined;
  readonly clientCertAuth: boolean;
  readonly allowedHostnames: readonly string[];
  readonly allowedCommonNames?: readonly string[];
  /** Whether a certificate outside its validity period is served with a warning, as by etcd, instead of rejected. */
  readonly allowsExpired?: boolean;
  /** The names of the files in messages. The default is the options of the client endpoints. */
  readonly names?: Readonly<Record<FileOption, string>>;
}

type FileOption = 'certFile' | 'keyFile' | 'trustedCaFile' | 'clientCrlFile';
type Revocations = Pick<ClientRules, 'revoked' | 'revocationError'>;

/** Everything that a handshake needs. */
export interface TlsContext {
  readonly options: SecureContextOptions;
  readonly rules: ClientRules;
}

/** Provides the context for each new connection. */
export interface TlsSource {
  readonly requiresCertificate: boolean;
  readonly current: TlsContext;
}

const ERROR_TEXTS: Readonly<Record<string, string>> = {
  ENOENT: 'no such file or directory',
  EACCES: 'permission denied',
  EISDIR: 'is a directory',
};

export class TlsContexts implements TlsSource {
  readonly files: TlsFiles;
  readonly #protocol: ProtocolSettings;
  readonly #logger: Logger;
  readonly #paths: readonly string[];
  #signature: string;
  #current: TlsContext;

  /** Reads the files. Throws a StartError that names the file, in one line. */
  constructor(files: TlsFiles, protocol: ProtocolSettings, logger: Logger) {
    this.files = files;
    this.#protocol = protocol;
    this.#logger = logger;
    const { certFile, keyFile, trustedCaFile, clientCrlFile } = files;
    this.#paths = [certFile, keyFile, trustedCaFile, clientCrlFile].filter(path => path !== undefined);
    // Taken before the files are read, so that a later write counts as a change.
    this.#signature = fileSignature(this.#paths);
    this.#current = withRevocations(load(files, protocol, logger), { revoked: readRevoked(files) });
  }

  get requiresCertificate(): boolean {
    return this.files.clientCertAuth;
  }

  /** The context for a new connection: the same object until the files change. */
  get current(): TlsContext {
    const signature = fileSignature(this.#paths);
    const hasChanged = signature !== this.#signature;
    if (!hasChanged && this.#current.rules.revocationError === undefined) return this.#current;
    this.#signature = signature;
    const loaded = withRevocations(hasChanged ? this.#reloadCertificates() : this.#current, this.#reloadRevoked());
    // New times alone, as after their renewal against cleaners, must not end the clients' sessions.
    if (isDeepStrictEqual(loaded, this.#current)) return this.#current;
    this.#current = loaded;
    const { revocationError: error } = loaded.rules;
    if (error === undefined)
      this.#logger.info({ certFile: this.files.certFile }, 'reloaded TLS files for new connections');
    else
      this.#logger.error(
        { error },
        'failed to reload the revocation list; rejecting new connections until it is valid',
      );
    return loaded;
  }

  #reloadCertificates(): TlsContext {
    try {
      return load(this.files, this.#protocol, this.#logger);
    } catch (error) {
      this.#logger.error({ err: error }, 'failed to reload TLS files; keeping the previous ones');
      return this.#current;
    }
  }

  #reloadRevoked(): Revocations {
    try {
      return { revoked: readRevoked(this.files) };
    } catch (error) {
      return { revoked: undefined, revocationError: (error as Error).message };
    }
  }
}

function withRevocations({ options, rules }: TlsContext, { revoked, revocationError }: Revocations): TlsContext {
  return { options, rules: { ...rules, revoked, revocationError } };
}

/** Returns a value that changes whenever one of the files does. */
function fileSignature(paths: readonly string[]): string {
  const signatures = paths.map(path => {
    try {
      const { ino, size, mtimeNs, ctimeNs } = statSync(path, { bigint: true });
      return `${ino} ${size} ${mtimeNs} ${ctimeNs}`;
    } catch (error) {
      return String((error as NodeJS.ErrnoException).code);
    }
  });
  return signatures.join('|');
}

/** Reads all files except the revocation list. */
function load(files: TlsFiles, protocol: ProtocolSettings, logger: Logger): TlsContext {
  const { certFile, keyFile, trustedCaFile, allowedHostnames, allowedCommonNames = [] } = files;
  const cert = readPem(fileName(files, 'certFile'), certFile);
  const key = readPem(fileName(files, 'keyFile'), keyFile);
  const certificate = parseCertificate(fileName(files, 'certFile'), certFile, cert);
  checkPair(certificate, parseKey(fileName(files, 'keyFile'), keyFile, key), files);
  checkValidity(certificate, files, logger);
  const ca = trustedCaFile === undefined ? undefined : readPem(fileName(files, 'trustedCaFile'), trustedCaFile);
  if (ca !== undefined) parseCertificate(fileName(files, 'trustedCaFile'), trustedCaFile as string, ca);
  const options = { cert, key, ...(ca === undefined ? {} : { ca }), ...protocol, honorCipherOrder: true };
  try {
    createSecureContext(options);
  } catch (error) {
    throw new StartError(
      'KVORUM_INVALID_CERTIFICATE',
      `cannot use ${certFile} and ${keyFile} for TLS: ${(error as Error).message}`,
    );
  }
  const authorities = ca === undefined ? undefined : fingerprintsOf(ca);
  return { options, rules: { revoked: undefined, authorities, allowedHostnames, allowedCommonNames } };
}

/** The fingerprint of every certificate in a PEM file. Other content is ignored. */
function fingerprintsOf(pem: string): ReadonlySet<string> {
  const blocks = pem.match(/-----BEGIN [\s\S]*?-----END [^\n]*/g) ?? [];
  return new Set(
    blocks.flatMap(block => {
      try {
        return [new X509Certificate(block).fingerprint256];
      } catch {
        return [];
      }
    }),
  );
}

function fileName({ names }: TlsFiles, option: FileOption): string {
  return names?.[option] ?? nameOf(option);
}

function readPem(flag: string, path: string): string {
  return decodePem(read(flag, path), `${flag}: ${path}`);
}

function read(flag: string, path: string): Buffer {
  return readBoundedFile(
    path,
    CREDENTIAL_FILE,
    ({ code = '' }) => new StartError('KVORUM_FILE_ACCESS', `${flag}: open ${path}: ${ERROR_TEXTS[code] ?? code}`),
  );
}

function parseCertificate(flag: string, path: string, pem: string): X509Certificate {
  try {
    if (pem.includes('-----BEGIN')) return new X509Certificate(pem);
  } catch {
    // The caller reports this.
  }
  throw new StartError('KVORUM_INVALID_CERTIFICATE', `${flag}: ${path} contains no certificate in PEM format`);
}

function parseKey(flag: string, path: string, pem: string): KeyObject {
  try {
    return createPrivateKey(pem);
  } catch {
    // The error's code depends on the version of OpenSSL. The word is in the label of PKCS #8, or else in a header.
    const problem = /^(-----BEGIN |Proc-Type: 4,)ENCRYPTED/m.test(pem)
      ? 'is encrypted with a passphrase; decrypt it'
      : 'contains no private key in PEM format';
    throw new StartError('KVORUM_INVALID_CERTIFICATE', `${flag}: ${path} ${problem}`);
  }
}

function checkPair(certificate: X509Certificate, key: KeyObject, files: TlsFiles): void {
  const { certFile, keyFile } = files;
  if (!certificate.checkPrivateKey(key)) {
    throw new StartError(
      'KVORUM_INVALID_CERTIFICATE',
      `tls: private key does not match public key: ${keyFile} is not the key of ${certFile}`,
    );
  }
}

function checkValidity({ validFrom, validTo }: X509Certificate, files: TlsFiles, logger: Logger): void {
  const now = realClock.wallMs();
  const isExpired = Date.parse(validTo) < now;
  const isEarly = Date.parse(validFrom) > now;
  if (!isExpired && !isEarly) return;
  const problem = isExpired ? `expired on ${validTo}; renew it` : `is not valid before ${validFrom}`;
  const message = `${fileName(files, 'certFile')}: ${files.certFile} ${problem}`;
  if (files.allowsExpired !== true) throw new StartError('KVORUM_INVALID_CERTIFICATE', message);
  logger.warn(`${message}; until then, clients and peers that verify it cannot connect`);
}

function readRevoked(files: TlsFiles): ReadonlySet<string> | undefined {
  const path = files.clientCrlFile;
  if (path === undefined) return undefined;
  const file = read(fileName(files, 'clientCrlFile'), path);
  try {
    return revokedSerials(file);
  } catch (error) {
    throw new StartError(
      'KVORUM_INVALID_CERTIFICATE',
      `${fileName(files, 'clientCrlFile')}: ${path}: ${(error as Error).message}`,
    );
  }
}
