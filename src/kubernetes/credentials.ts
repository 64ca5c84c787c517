/** The certificate, the keys, the administrator's token and the kubeconfig of one API server. */
import { generateKeyPairSync, randomBytes } from 'node:crypto';
import { runTask } from '../host/tasks.js';
import type { Workspace } from '../host/workspace/workspace.js';
import { realClock } from '../runtime/real-clock.js';
import type { ApiAccess } from './api-client.js';
import type { Flags } from './program.js';

/** In PEM format. The CA's key is discarded, so it can sign nothing else. */
export interface ServingCertificate {
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
}

export interface Credentials extends ApiAccess {
  readonly files: { readonly kubeconfig: string; readonly ca: string; readonly serviceAccountKey: string };
  /** The flags that give them to the API server. */
  readonly flags: Flags;
}

const VALIDITY_MS = 365 * 24 * 3_600_000;

export async function issueServingCertificate(): Promise<ServingCertificate> {
  const untilMs = realClock.wallMs() + VALIDITY_MS;
  const task = { authority: undefined, hosts: ['127.0.0.1', 'localhost'], untilMs, authorityUntilMs: untilMs };
  const { authority, server } = await runTask('issueCertificates', task);
  return { ca: authority.cert, cert: server.cert, key: server.key };
}

/** Generates a token and, unless `given` has one, a key for service accounts. Writes all files into the workspace. */
export function writeCredentials(
  workspace: Workspace,
  port: number,
  { ca, cert, key }: ServingCertificate,
  given: Flags = {},
): Credentials {
  const access = { url: `https://127.0.0.1:${port}`, ca, token: randomBytes(24).toString('hex') };
  const files = {
    kubeconfig: workspace.write('kubeconfig', formatKubeconfig(access)),
    ca: workspace.write('ca.pem', ca),
    serviceAccountKey: String(given['service-account-signing-key-file'] || writeSigningKey(workspace)),
  };
  const flags = {
    'secure-port': port,
    'tls-cert-file': workspace.write('server.pem', cert),
    'tls-private-key-file': workspace.write('server-key.pem', key),
    'token-auth-file': workspace.write('tokens.csv', `${access.token},admin,admin,system:masters\n`),
    'service-account-key-file': files.serviceAccountKey,
    'service-account-signing-key-file': files.serviceAccountKey,
  };
  return { ...access, files, flags };
}

function writeSigningKey(workspace: Workspace): string {
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  return workspace.write('service-accounts.pem', String(privateKey.export({ type: 'sec1', format: 'pem' })));
}

/** The result refers to no other file, so it can be copied. JSON is valid YAML. */
function formatKubeconfig({ url, ca, token }: ApiAccess): string {
  const cluster = { server: url, 'certificate-authority-data': Buffer.from(ca).toString('base64') };
  const config = {
    apiVersion: 'v1',
    kind: 'Config',
    clusters: [{ name: 'kvorum', cluster }],
    users: [{ name: 'kvorum-admin', user: { token } }],
    contexts: [{ name: 'kvorum', context: { cluster: 'kvorum', user: 'kvorum-admin' } }],
    'current-context': 'kvorum',
  };
  return `${JSON.stringify(config, undefined, 2)}\n`;
}
