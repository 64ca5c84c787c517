/** etcd's flags for TLS between members. An absent option is off. */
export interface PeerTlsOptions {
  readonly certFile?: string | undefined;
  readonly keyFile?: string | undefined;
  /** The certificate for outgoing connections, if it differs from `certFile`. */
  readonly clientCertFile?: string | undefined;
  readonly clientKeyFile?: string | undefined;
  readonly trustedCaFile?: string | undefined;
  readonly clientCertAuth?: boolean;
  readonly crlFile?: string | undefined;
  readonly allowedCommonNames?: readonly string[];
  readonly allowedHostnames?: readonly string[];
  /** Accepts a certificate that does not name the caller's address. */
  readonly skipClientSanVerification?: boolean;
  readonly autoTls?: boolean;
  readonly cipherSuites?: readonly string[];
  readonly tlsMinVersion?: string;
  readonly tlsMaxVersion?: string;
}
