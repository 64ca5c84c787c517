/**
 * TLS between members, with etcd's rules. Only loaded if a peer URL is https or unixs.
 *
 *     a caller's certificate   its chain, revocation, allowed names, and that it names the caller's address
 *     a dialed member's        its chain, revocation, allowed names, and that it names the host of the URL
 *
 * Node.js cannot send a TLS alert for a check that follows the handshake, so such a rejection is reported over HTTP.
 *
 * With --peer-auto-tls, as in etcd, the connections are encrypted and no certificate is verified.
 */

import { isIP, type Socket } from 'node:net';
import { connect, type TLSSocket } from 'node:tls';
import type { Logger } from 'pino';
import { invalidOption } from '../../../base/start-error.js';
import { realClock } from '../../../runtime/real-clock.js';
import { type ListenAddress, urlOf } from '../../config/listen-address.js';
import type { PeerTlsOptions } from '../../config/peer-tls-options.js';
import { runTask } from '../../tasks.js';
import { type TlsContext, TlsContexts, type TlsFiles, type TlsSource } from '../../tls/contexts.js';
import { plainSocketOf, TlsFront } from '../../tls/front.js';
import { checkClientCertificate, checkHostName } from '../../tls/peer-certificate.js';
import { type ProtocolSettings, protocolSettings } from '../../tls/settings.js';
import { checkCallerAddress } from './caller-address.js';
import type { ConnectTls } from './dialer.js';
import type { AcceptTls } from './listener.js';
import { BAD_CERTIFICATE, Status } from './protocol.js';
import { respond } from './responses.js';

export interface PeerTls {
  /** Undefined if no listen URL has TLS. */
  readonly accept: AcceptTls | undefined;
  readonly connect: ConnectTls;
  /** Whether callers need a certificate. */
  readonly verifiesCallers: boolean;
}

const NO_RULES = { revoked: undefined, authorities: undefined, allowedHostnames: [] };
const GENERATED_VALIDITY_MS = 365 * 24 * 3_600_000;
const FLAG_NAMES = {
  certFile: '--peer-cert-file',
  keyFile: '--peer-key-file',
  trustedCaFile: '--peer-trusted-ca-file',
  clientCrlFile: '--peer-crl-file',
};
const CLIENT_FLAG_NAMES = { ...FLAG_NAMES, certFile: '--peer-client-cert-file', keyFile: '--peer-client-key-file' };

/** Reads or generates the certificates. `addresses` are those to listen on. Rejects with StartError. */
export async function openPeerTls(
  options: PeerTlsOptions,
  addresses: readonly ListenAddress[],
  logger: Logger,
): Promise<PeerTls> {
  const { certFile, keyFile, clientCertFile, clientKeyFile, trustedCaFile } = options;
  const protocol = protocolSettings(options);
  const common: Omit<TlsFiles, 'certFile' | 'keyFile'> = {
    trustedCaFile,
    clientCrlFile: options.crlFile,
    allowsExpired: true,
    clientCertAuth: options.clientCertAuth === true || trustedCaFile !== undefined,
    allowedHostnames: options.allowedHostnames ?? [],
    allowedCommonNames: options.allowedCommonNames ?? [],
  };
  const load = (cert: string | undefined, key: string | undefined, names: typeof FLAG_NAMES) =>
    cert === undefined || key === undefined
      ? undefined
      : new TlsContexts({ ...common, certFile: cert, keyFile: key, names }, protocol, logger);
  const given = load(certFile, keyFile, FLAG_NAMES);
  const isAuto = given === undefined && options.autoTls === true;
  if (given !== undefined && options.autoTls === true) logger.warn('ignoring peer auto TLS since certs given');
  const client = load(clientCertFile, clientKeyFile, CLIENT_FLAG_NAMES) ?? given;
  const anonymous: TlsContext = { options: protocol, rules: NO_RULES };
  const connectTls: ConnectTls = (address, onHandshake) =>
    dial(address, client?.current ?? anonymous, !isAuto, onHandshake);
  const secure = addresses.find(address => address.secure);
  if (secure === undefined) return { accept: undefined, connect: connectTls, verifiesCallers: false };
  const server = isAuto ? await generateCertificate(protocol) : given;
  if (server === undefined) {
    throw invalidOption(
      `cannot listen on TLS for ${urlOf(secure)}: KeyFile and CertFile are not presented; ` +
        'set --peer-cert-file and --peer-key-file, or --peer-auto-tls',
    );
  }
  const accept = createAcceptor(server, options.skipClientSanVerification !== true, logger);
  return { accept, connect: connectTls, verifiesCallers: server.requiresCertificate };
}

/** The certificate is not stored, because no peer verifies it. */
async function generateCertificate(protocol: ProtocolSettings): Promise<TlsSource> {
  const untilMs = realClock.wallMs() + GENERATED_VALIDITY_MS;
  const task = { authority: undefined, hosts: ['localhost'], untilMs, authorityUntilMs: untilMs };
  const { server } = await runTask('issueCertificates', task);
  return { requiresCertificate: false, current: { options: { ...server, ...protocol }, rules: NO_RULES } };
}

function createAcceptor(source: TlsSource, checksAddress: boolean, logger: Logger): AcceptTls {
  const callbacks = new WeakMap<Socket, (secure: Socket) => void>();
  const onHandshake = async (socket: TLSSocket): Promise<void> => {
    const onVerified = callbacks.get(plainSocketOf(socket));
    const rejection = checksAddress && socket.authorized ? await checkCallerAddress(socket) : undefined;
    if (rejection !== undefined) front.reject(socket, rejection);
    else if (!socket.destroyed) onVerified?.(socket);
  };
  const front = new TlsFront(source, logger, socket => void onHandshake(socket), {
    endpoint: 'peer',
    closeRejected: socket => respond(socket, Status.unavailable, BAD_CERTIFICATE),
  });
  return (socket, onVerified) => {
    callbacks.set(socket, onVerified);
    front.accept(socket);
  };
}

function dial(
  address: ListenAddress,
  context: TlsContext,
  verifies: boolean,
  onHandshake: (rejection?: string) => void,
): Socket {
  const { host, port, path } = address;
  const socket = connect({
    ...context.options,
    ...(path === undefined ? { host, port } : { path }),
    ...(isIP(host) === 0 && { servername: host }),
    rejectUnauthorized: verifies,
    allowPartialTrustChain: true,
    // checkServerCertificate checks the host.
    checkServerIdentity: () => undefined,
  });
  return socket.once('secureConnect', () =>
    onHandshake(verifies ? checkServerCertificate(socket, host, context) : undefined),
  );
}

/** Returns the reason to reject a dialed member whose chain is verified, or undefined to accept it. */
function checkServerCertificate(socket: TLSSocket, host: string, { rules }: TlsContext): string | undefined {
  const mismatch = checkHostName(socket, host);
  if (mismatch !== undefined)
    return `its certificate is not valid for ${host}: tls: failed to verify certificate: ${mismatch}`;
  const rejection = checkClientCertificate(socket, rules, realClock.wallMs());
  return rejection && `its certificate is not accepted: ${rejection}`;
}
