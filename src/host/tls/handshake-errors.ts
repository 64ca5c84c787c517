/**
 * Maps handshake errors to the texts in etcd's log (Go's crypto/tls), because operators search for those.
 */

/** The client disconnected during the handshake: a port probe, or it rejected the server's certificate. */
export const CLIENT_GONE = 'EOF';

const UNVERIFIED = 'tls: failed to verify certificate: x509: ';
const UNKNOWN_AUTHORITY = `${UNVERIFIED}certificate signed by unknown authority`;
const EXPIRED_OR_EARLY = `${UNVERIFIED}certificate has expired or is not yet valid`;

/** By the code of the certificate verification (X509_V_ERR_…). */
const CERTIFICATE_TEXTS: Readonly<Record<string, string>> = {
  CERT_HAS_EXPIRED: EXPIRED_OR_EARLY,
  CERT_NOT_YET_VALID: EXPIRED_OR_EARLY,
  INVALID_PURPOSE: `${UNVERIFIED}certificate specifies an incompatible key usage`,
  DEPTH_ZERO_SELF_SIGNED_CERT: UNKNOWN_AUTHORITY,
  SELF_SIGNED_CERT_IN_CHAIN: UNKNOWN_AUTHORITY,
  UNABLE_TO_GET_ISSUER_CERT: UNKNOWN_AUTHORITY,
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: UNKNOWN_AUTHORITY,
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: UNKNOWN_AUTHORITY,
};

const NO_TLS = 'tls: first record does not look like a TLS handshake';

/** By the code of the error. */
const ERROR_TEXTS: Readonly<Record<string, string>> = {
  ECONNRESET: CLIENT_GONE,
  ERR_SSL_HTTP_REQUEST: NO_TLS,
  ERR_SSL_WRONG_VERSION_NUMBER: NO_TLS,
  ERR_SSL_UNSUPPORTED_PROTOCOL: 'tls: client offered only unsupported versions',
  ERR_SSL_PEER_DID_NOT_RETURN_A_CERTIFICATE: "tls: client didn't provide a certificate",
};

/** `verification` is the socket's `authorizationError`: a code, if the problem was the client's certificate. */
export function describeHandshakeError(error: Error, verification: unknown): string {
  if (typeof verification === 'string') return CERTIFICATE_TEXTS[verification] ?? `${UNVERIFIED}${verification}`;
  const { code = '', reason = error.message } = error as NodeJS.ErrnoException & { readonly reason?: string };
  const alert = /alert (.*)$/.exec(reason)?.[1];
  return ERROR_TEXTS[code] ?? (alert === undefined ? reason : `remote error: tls: ${alert}`);
}
