/**
 * The certificates of --auto-tls. They are generated once and stored in the data directory for later starts.
 *
 *     <data directory>/tls/    ca.pem ca-key.pem           signs the others
 *                              server.pem server-key.pem   for the listen addresses, localhost, 127.0.0.1 and ::1
 *                              client.pem client-key.pem   for etcdctl and other clients
 *
 * The CA is valid for longer than the certificates, so that clients keep trusting renewed ones. A certificate is reused
 * as long as it is complete, valid, and covers every listen address. Otherwise a new one is issued, by the existing CA
 * if possible. Only the owner can read the files.
 */

import { createPrivateKey, X509Certificate } from 'node:crypto';
import { existsSync, mkdirSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { invalidOption, StartError } from '../../base/start-error.js';
import { readBoundedFile } from '../../runtime/bounded-input.js';
import { explainFileError, isMissingPath, withPath } from '../../runtime/file-errors.js';
import { CREDENTIAL_FILE } from '../../runtime/input-limits.js';
import { realClock } from '../../runtime/real-clock.js';
import type { CredentialsPem } from '../../transport/tasks.js';
import { nameOf } from '../config/option-names.js';
import { DESCRIPTION_FILE } from '../data/description-file.js';
import { describeFileError } from '../data/files.js';
import { findOwnGitIgnore, GIT_IGNORE_FILE, writeGitIgnore } from '../data/git-ignore.js';
import { ACCESS_REMEDY } from '../data/remedies.js';
import { writeOutputFiles } from '../output/files.js';
import { runTask } from '../tasks.js';
import { matchesHost } from './peer-certificate.js';

/**
 * The generated credentials that a client needs to connect, as PEM text and as files.
 *
 * @example
 * const client = connect({ endpoints: cluster.endpoints, tls: cluster.tls });
 */
export interface ClientCredentials {
  /** The client's certificate, in PEM format. */
  readonly cert: string;
  /** The private key of that certificate, in PEM format. */
  readonly key: string;
  /** The certificate of the CA that signed the server's certificate, in PEM format. */
  readonly ca: string;
  /** Absolute paths of files with the same contents, for other programs such as etcdctl. */
  readonly files: { readonly ca: string; readonly cert: string; readonly key: string };
}

interface AutoTls {
  readonly server: { readonly certFile: string; readonly keyFile: string };
  readonly caFile: string;
  readonly client: ClientCredentials;
  readonly warning: string | undefined;
  /** The folder, and the files in it that kvorum has written. The CA may be the user's. */
  readonly ownPaths: readonly string[];
}

const DAY_MS = 24 * 3_600_000;
const YEAR_MS = 365 * DAY_MS;
const AUTHORITY_YEARS = 10;
/** A certificate that expires sooner than this is renewed at a start. */
const RENEW_MS = 30 * DAY_MS;
const PARTS = ['ca', 'server', 'client'] as const;
const IGNORED_NAMES = [GIT_IGNORE_FILE, ...PARTS.flatMap(part => [`/${part}.pem`, `/${part}-key.pem`])];
const LOCAL_HOSTS = ['localhost', '127.0.0.1', '::1'];

/** Returns the certificates in `directory`, generating or renewing them if necessary. Rejects with StartError. */
export async function autoTls(
  directory: string,
  listenHosts: readonly string[],
  years: number,
  beforeWrite?: () => void,
): Promise<AutoTls> {
  if (!Number.isInteger(years) || years < 1) {
    throw invalidOption('selfSignedCertValidity is invalid,it should be greater than 0');
  }
  // Absolute, because the paths are printed for programs that run elsewhere.
  const folder = resolve(directory, 'tls');
  const hosts = [...new Set([...listenHosts, ...LOCAL_HOSTS])];
  const now = realClock.wallMs();
  const authority = readIfUsable(folder, 'ca', now);
  const server = authority && readIfUsable(folder, 'server', now, authority);
  const client = authority && readIfUsable(folder, 'client', now, authority);
  const isComplete = server !== undefined && client !== undefined && coversAll(server, hosts);
  if (!isComplete) {
    const replaced: readonly Part[] = authority === undefined ? PARTS : ['server', 'client'];
    const untilMs = now + years * YEAR_MS;
    const authorityUntilMs = Math.max(untilMs, now + AUTHORITY_YEARS * YEAR_MS);
    const issued = await runTask('issueCertificates', { authority, hosts, untilMs, authorityUntilMs });
    const parts = { ca: issued.authority, server: issued.server, client: issued.client };
    beforeWrite?.();
    await save(folder, parts, replaced, existsSync(join(directory, DESCRIPTION_FILE)));
  }
  // The data directory's own file may be the user's, and is not written if the start fails.
  const warning = writeGitIgnore(folder, () => IGNORED_NAMES);
  const generated = PARTS.filter(part => isGenerated(folder, part, false));
  const ownFiles = generated.flatMap(part => [pathOf(folder, part), keyPathOf(folder, part)]);
  const [ca, cert, key] = [pathOf(folder, 'ca'), pathOf(folder, 'client'), keyPathOf(folder, 'client')];
  const [caPem, certPem, keyPem] = [ca, cert, key].map(readPem) as [string, string, string];
  return {
    server: { certFile: pathOf(folder, 'server'), keyFile: keyPathOf(folder, 'server') },
    caFile: ca,
    warning,
    ownPaths: [folder, ...ownFiles, ...findOwnGitIgnore(folder, [IGNORED_NAMES])],
    client: { ca: caPem, cert: certPem, key: keyPem, files: { ca, cert, key } },
  };
}

type Part = (typeof PARTS)[number];

function pathOf(folder: string, part: Part): string {
  return join(folder, `${part}.pem`);
}

function keyPathOf(folder: string, part: Part): string {
  return join(folder, `${part}-key.pem`);
}

function readPem(path: string): string {
  return readBoundedFile(path, CREDENTIAL_FILE, cause => withPath(cause, path)).toString();
}

/** Reads a certificate and its key. Returns undefined if they must be issued again. */
function readIfUsable(folder: string, part: Part, now: number, authority?: CredentialsPem): CredentialsPem | undefined {
  try {
    const cert = readPem(pathOf(folder, part));
    const key = readPem(keyPathOf(folder, part));
    const certificate = new X509Certificate(cert);
    const signer = new X509Certificate(authority?.cert ?? cert);
    const isOurs = certificate.checkIssued(signer) && certificate.verify(signer.publicKey);
    const isValidNow = Date.parse(certificate.validTo) > now + RENEW_MS && Date.parse(certificate.validFrom) <= now;
    const isPair = certificate.checkPrivateKey(createPrivateKey(key));
    return isOurs && isValidNow && isPair ? { cert, key } : undefined;
  } catch (error) {
    // Clients may trust a CA that is only unreadable, so it is not replaced like a missing or damaged one.
    if (part === 'ca' && 'syscall' in Object(error) && !isMissingPath(error)) throw explainFileError(error);
    return undefined;
  }
}

/**
 * Returns true if kvorum has issued a certificate, and thus its key. In a directory that has a cluster, an unreadable
 * certificate counts as a damaged one of kvorum.
 */
function isGenerated(folder: string, part: Part, hasCluster: boolean): boolean {
  try {
    return new X509Certificate(readPem(pathOf(folder, part))).subject.startsWith('O=kvorum\nCN=kvorum');
  } catch {
    return hasCluster;
  }
}

function coversAll({ cert }: CredentialsPem, hosts: readonly string[]): boolean {
  const certificate = new X509Certificate(cert);
  return hosts.every(host => matchesHost(certificate, host));
}

/** Writes the files. If the process dies midway, a certificate and its key do not match and are issued again. */
async function save(
  folder: string,
  parts: Readonly<Record<Part, CredentialsPem>>,
  replaced: readonly Part[],
  hasCluster: boolean,
): Promise<void> {
  const files = replaced.flatMap(part => {
    const isOwn = (): boolean => isGenerated(folder, part, hasCluster);
    // The certificate comes first, because it shows that the key is kvorum's.
    return [
      { name: `${part}.pem`, text: parts[part].cert, mode: 0o600, isOwn },
      { name: `${part}-key.pem`, text: parts[part].key, mode: 0o600, isOwn },
    ];
  });
  const remedy = `${nameOf('autoTls')} needs that name, so move it away or choose another ${nameOf('dataDir')}`;
  try {
    mkdirSync(folder, { recursive: true, mode: 0o700 });
    await writeOutputFiles(folder, files, { remedy });
  } catch (error) {
    if (error instanceof StartError) throw error;
    const message = `${nameOf('autoTls')}: cannot write ${folder}: ${describeFileError(error)}`;
    throw new StartError('KVORUM_FILE_ACCESS', message, { cause: error, remedy: ACCESS_REMEDY });
  }
}
