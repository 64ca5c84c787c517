/**
 * Issues X.509 certificates (ECDSA P-256): a self-signed CA and the certificates that it signs.
 *
 * This runs in a task thread, because the X.509 library takes 200 ms to load and needs functions on the global Reflect,
 * which starting a cluster must not add to the user's program.
 */
import { randomBytes, webcrypto } from 'node:crypto';
import type * as X509 from '@peculiar/x509';
import type { CertificateTask, CredentialsPem, IssuedCertificates } from '../transport/tasks.js';

const ALGORITHM = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' } as const;
/** Certificates are backdated by this much to tolerate clock skew. */
const CLOCK_SKEW_MS = 5 * 60_000;
const ORGANIZATION = 'kvorum';
const IP_ADDRESS = /^\d+(\.\d+){3}$|:/;

export interface CertificateRequest {
  readonly commonName: string;
  /** Host names and IP addresses for the subject alternative names. */
  readonly hosts?: readonly string[];
  readonly usages: readonly ('serverAuth' | 'clientAuth')[];
  /** Validity period, in milliseconds since the epoch. `fromMs` defaults to shortly before now. */
  readonly fromMs?: number;
  readonly untilMs: number;
  /** Whether the certificate may sign other certificates. */
  readonly isAuthority?: boolean;
}

let loading: Promise<typeof X509> | undefined;

/** Issues the server and client certificates for --auto-tls, and a CA unless the task has one. */
export async function issueCertificates(task: CertificateTask): Promise<IssuedCertificates> {
  const { hosts, untilMs, authorityUntilMs } = task;
  const authority =
    task.authority ?? (await issueAuthority({ commonName: 'kvorum CA', usages: [], untilMs: authorityUntilMs }));
  const server = { commonName: 'kvorum server', hosts, usages: ['serverAuth'], untilMs } as const;
  const client = { commonName: 'kvorum-client', usages: ['clientAuth'], untilMs } as const;
  return { authority, server: await issue(authority, server), client: await issue(authority, client) };
}

/** Issues a self-signed CA certificate and its key. */
export async function issueAuthority(request: CertificateRequest): Promise<CredentialsPem> {
  const x509 = await load();
  const keys = await webcrypto.subtle.generateKey(ALGORITHM, true, ['sign', 'verify']);
  const certificate = await x509.X509CertificateGenerator.createSelfSigned({
    ...(await buildCommonParameters(x509, { ...request, isAuthority: true }, keys.publicKey)),
    name: nameOf(request.commonName),
    keys,
  });
  return { cert: `${certificate.toString('pem')}\n`, key: await exportKeyPem(x509, keys.privateKey) };
}

/** Issues a certificate signed by `authority`, and its key. */
export async function issue(authority: CredentialsPem, request: CertificateRequest): Promise<CredentialsPem> {
  const x509 = await load();
  const keys = await webcrypto.subtle.generateKey(ALGORITHM, true, ['sign', 'verify']);
  const issuer = new x509.X509Certificate(authority.cert);
  const parameters = await buildCommonParameters(x509, request, keys.publicKey);
  const certificate = await x509.X509CertificateGenerator.create({
    ...parameters,
    subject: nameOf(request.commonName),
    issuer: issuer.subjectName,
    publicKey: keys.publicKey,
    signingKey: await importSigningKey(x509, authority),
    extensions: [
      ...parameters.extensions,
      await x509.AuthorityKeyIdentifierExtension.create(await issuer.publicKey.export()),
    ],
  });
  return { cert: `${certificate.toString('pem')}\n`, key: await exportKeyPem(x509, keys.privateKey) };
}

/** Issues a certificate revocation list (CRL) in DER format. */
export async function issueRevocationList(authority: CredentialsPem, revoked: readonly string[]): Promise<Buffer> {
  const x509 = await load();
  const entries = revoked.map(pem => ({
    serialNumber: new x509.X509Certificate(pem).serialNumber,
    revocationDate: new Date(),
  }));
  const list = await x509.X509CrlGenerator.create({
    issuer: new x509.X509Certificate(authority.cert).subject,
    thisUpdate: new Date(Date.now() - CLOCK_SKEW_MS),
    nextUpdate: new Date(Date.now() + 24 * 3_600_000),
    entries,
    signingAlgorithm: ALGORITHM,
    signingKey: await importSigningKey(x509, authority),
  });
  return Buffer.from(list.rawData);
}

async function buildCommonParameters(x509: typeof X509, request: CertificateRequest, publicKey: webcrypto.CryptoKey) {
  const { hosts = [], usages, isAuthority = false, fromMs = Date.now() - CLOCK_SKEW_MS, untilMs } = request;
  const { KeyUsageFlags, ExtendedKeyUsage } = x509;
  const keyUsage = isAuthority ? KeyUsageFlags.keyCertSign | KeyUsageFlags.cRLSign : KeyUsageFlags.digitalSignature;
  const extensions: X509.Extension[] = [
    new x509.BasicConstraintsExtension(isAuthority, undefined, true),
    new x509.KeyUsagesExtension(keyUsage, true),
    await x509.SubjectKeyIdentifierExtension.create(publicKey),
  ];
  if (usages.length > 0) extensions.push(new x509.ExtendedKeyUsageExtension(usages.map(one => ExtendedKeyUsage[one])));
  const names = hosts.map(value => ({ type: IP_ADDRESS.test(value) ? 'ip' : 'dns', value }) as const);
  if (names.length > 0) extensions.push(new x509.SubjectAlternativeNameExtension(names));
  // Clear the top bit, so that every parser reads the serial number as positive.
  const serialNumber = (0x40 | ((randomBytes(1)[0] as number) & 0x3f)).toString(16) + randomBytes(15).toString('hex');
  const dates = { notBefore: new Date(fromMs), notAfter: new Date(untilMs) };
  return { serialNumber, ...dates, signingAlgorithm: ALGORITHM, extensions };
}

/** Builds the name in structured form, because `,` and `=` in a test's common name would be special in a string. */
function nameOf(commonName: string): X509.JsonName {
  return [{ O: [ORGANIZATION] }, { CN: [commonName] }];
}

async function importSigningKey(x509: typeof X509, { key }: CredentialsPem): Promise<webcrypto.CryptoKey> {
  return webcrypto.subtle.importKey('pkcs8', x509.PemConverter.decodeFirst(key), ALGORITHM, false, ['sign']);
}

async function exportKeyPem(x509: typeof X509, key: webcrypto.CryptoKey): Promise<string> {
  return `${x509.PemConverter.encode(await webcrypto.subtle.exportKey('pkcs8', key), 'PRIVATE KEY')}\n`;
}

function load(): Promise<typeof X509> {
  loading ??= loadOnce();
  return loading;
}

/**
 * Loads the library with stubs for the Reflect metadata API. Its dependency injection queries type metadata, but
 * declares none, so the stubs can return undefined.
 */
async function loadOnce(): Promise<typeof X509> {
  const reflect = Reflect as { getMetadata?: unknown; getOwnMetadata?: unknown; defineMetadata?: unknown };
  const isMissing = reflect.getMetadata === undefined;
  if (isMissing) Object.assign(reflect, { getMetadata: noop, getOwnMetadata: noop, defineMetadata: noop });
  const x509 = await import('@peculiar/x509');
  if (isMissing) for (const name of ['getMetadata', 'getOwnMetadata', 'defineMetadata'] as const) delete reflect[name];
  return x509;
}

function noop(): undefined {}
