/** HTTP requests to a member's metrics and to the health checks of Prometheus and Grafana. */
import type { TlsOptions } from '../../client/connect.js';
import type { ListenAddress } from '../../host/config/listen-address.js';
import { httpGet } from '../connect/http.js';

interface GetOptions {
  readonly signal: AbortSignal;
  readonly tls?: TlsOptions | undefined;
  /** `USER:PASSWORD`. */
  readonly auth?: string | undefined;
}

const IDLE_TIMEOUT_MS = 20_000;

/** Returns the body of a response with status 200. Rejects for any other status. */
export async function getText(
  address: ListenAddress,
  path: string,
  { signal, tls, auth }: GetOptions,
): Promise<string> {
  const options = {
    host: address.host,
    ...(address.path === undefined ? { port: address.port } : { socketPath: address.path }),
    path,
    signal,
    auth,
    timeout: IDLE_TIMEOUT_MS,
    ca: tls?.ca && Buffer.from(tls.ca),
    cert: tls?.cert && Buffer.from(tls.cert),
    key: tls?.key && Buffer.from(tls.key),
    rejectUnauthorized: tls?.insecureSkipVerify !== true,
    // As in Go, any trusted certificate ends a chain. A cluster records its own certificate if it does not know the CA.
    allowPartialTrustChain: true,
  };
  return await httpGet(options, address.secure);
}

/** Returns the cause of a failed request in one line. OpenSSL's messages have several, but a short `reason`. */
export function describeRequestError(error: unknown): string {
  const { reason, message, code } = error as NodeJS.ErrnoException & { reason?: string };
  return (reason || message || String(code)).split('\n')[0] as string;
}
