/**
 * Client certificates: the user that they identify, and etcd's checks on them.
 *
 * The handshake has verified that the certificate leads to a trusted authority, is valid now and may be used by
 * clients. What is left are etcd's own checks: that it is not revoked, and that it has an allowed name.
 */
import { X509Certificate } from 'node:crypto';
import { isIP, type Socket, SocketAddress } from 'node:net';
import type { DetailedPeerCertificate, TLSSocket } from 'node:tls';

/** etcd's rules for client certificates besides their chain. */
export interface ClientRules {
  /** The revoked serial numbers in --client-crl-file (`normalizeSerial`); undefined if nothing is revoked. */
  readonly revoked: ReadonlySet<string> | undefined;
  /** Why the revocation list cannot be read now. Every certificate is then rejected, because it may be revoked. */
  readonly revocationError?: string | undefined;
  /** The SHA-256 fingerprints of the authorities in --trusted-ca-file; undefined if the system's are trusted. */
  readonly authorities: ReadonlySet<string> | undefined;
  /** --client-cert-allowed-hostname; empty for any. */
  readonly allowedHostnames: readonly string[];
  /** --peer-cert-allowed-cn; empty or absent for any. */
  readonly allowedCommonNames?: readonly string[];
}

const NOT_ALLOWED = 'client certificate authentication failed';

/**
 * The common name in a connection's verified client certificate, which is the user's name in etcd. Undefined without
 * TLS, without a verified certificate, or if the certificate has no common name.
 */
export function peerCommonName(socket: Socket): string | undefined {
  if (!isTls(socket) || !socket.authorized) return undefined;
  // Several names are an array. Go, and so etcd, uses the last.
  const name: string | string[] | undefined = socket.getPeerCertificate().subject?.CN;
  const last = Array.isArray(name) ? name.at(-1) : name;
  return last === '' ? undefined : last;
}

/**
 * Returns the reason to reject a client with a verified certificate, or undefined to accept it. `now` is the Unix time
 * in milliseconds.
 */
export function checkClientCertificate(socket: TLSSocket, rules: ClientRules, now: number): string | undefined {
  if (!socket.authorized) return undefined; // no certificate was required
  const { revocationError, allowedHostnames, allowedCommonNames = [] } = rules;
  if (revocationError !== undefined) return revocationError;
  const leaf = socket.getPeerCertificate(true);
  // A resumed session is not verified again.
  if (Date.parse(leaf.valid_to) < now) return 'certificate has expired';
  const serial = findRevokedSerial(socket, leaf, rules);
  if (serial !== undefined) return `transport: certificate serial ${serial} revoked`;
  if (allowedCommonNames.length > 0 && !allowedCommonNames.includes(peerCommonName(socket) ?? '')) return NOT_ALLOWED;
  if (allowedHostnames.length === 0) return undefined;
  const certificate = new X509Certificate(leaf.raw);
  const isAllowed = allowedHostnames.some(name => matchesHost(certificate, name));
  return isAllowed ? undefined : NOT_ALLOWED;
}

/** The names in the client's certificate, as etcd's log shows them. */
export function namesOf(socket: TLSSocket): { readonly 'ip-addresses': string[]; readonly 'dns-names': string[] } {
  const all = (socket.getPeerCertificate().subjectaltname ?? '').split(', ');
  const of = (kind: string): string[] => all.filter(one => one.startsWith(kind)).map(one => one.slice(kind.length));
  return { 'ip-addresses': of('IP Address:').map(shortenAddress), 'dns-names': of('DNS:') };
}

/** OpenSSL writes `::1` as `0:0:0:0:0:0:0:1`. */
function shortenAddress(address: string): string {
  return isIP(address) === 6 ? new SocketAddress({ address, family: 'ipv6' }).address : address;
}

/** Returns Go's error text if the certificate of the other end is not valid for `host`, and otherwise undefined. */
export function checkHostName(socket: TLSSocket, host: string): string | undefined {
  if (matchesHost(new X509Certificate(socket.getPeerCertificate().raw), host)) return undefined;
  const isAddress = isIP(host) !== 0;
  const valid = namesOf(socket)[isAddress ? 'ip-addresses' : 'dns-names'];
  if (valid.length > 0) return `x509: certificate is valid for ${valid.join(', ')}, not ${host}`;
  return isAddress
    ? `x509: cannot validate certificate for ${host} because it doesn't contain any IP SANs`
    : `x509: certificate is not valid for any names, but wanted to match ${host}`;
}

/** A serial number in a canonical form: lower-case hexadecimal without leading zeros. */
export function normalizeSerial(hex: string): string {
  return hex.toLowerCase().replace(/^0+(?=.)/, '');
}

function isTls(socket: Socket): socket is TLSSocket {
  return 'encrypted' in socket;
}

/** Matches a host like Go's VerifyHostname: only alternative names count, and a wildcard matches one label. */
export function matchesHost(certificate: X509Certificate, name: string): boolean {
  const address = name.replace(/^\[|\]$/g, '');
  if (isIP(address) !== 0) return certificate.checkIP(address) !== undefined;
  return certificate.checkHost(name, { subject: 'never', partialWildcards: false }) !== undefined;
}

/**
 * The first revoked serial number among the certificates that the client has sent, which are those that etcd compares.
 * Node's chain continues with our authorities, and serial numbers are only unique for one issuer.
 */
function findRevokedSerial(
  socket: TLSSocket,
  leaf: DetailedPeerCertificate,
  { revoked = new Set(), authorities }: ClientRules,
): string | undefined {
  const suspects = chainOf(leaf).filter(({ serialNumber }) => revoked.has(normalizeSerial(serialNumber)));
  const sent = suspects.find(one => one === leaf || authorities?.has(one.fingerprint256) === false);
  if (sent !== undefined || suspects.length === 0) return sent && normalizeSerial(sent.serialNumber);
  // The certificate is one of our CAs, but the client may have sent it too, which only this call reveals. It comes last
  // because Node leaks some memory each time.
  let certificate = socket.getPeerX509Certificate();
  while (certificate !== undefined && !revoked.has(normalizeSerial(certificate.serialNumber))) {
    certificate = certificate.issuerCertificate;
  }
  return certificate && normalizeSerial(certificate.serialNumber);
}

/** A client's certificate and the authorities to which it leads. */
function chainOf(leaf: DetailedPeerCertificate): DetailedPeerCertificate[] {
  const chain: DetailedPeerCertificate[] = [];
  for (let one: DetailedPeerCertificate | undefined = leaf; one?.serialNumber !== undefined; ) {
    chain.push(one);
    const issuer: DetailedPeerCertificate | undefined = one.issuerCertificate;
    one = issuer === one ? undefined : issuer;
  }
  return chain;
}
