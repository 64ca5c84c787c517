/** Gives the API server access to the cluster, or explains why it cannot have it. */

import { isSecureUrl } from '../base/secure-url.js';
import { invalidOption } from '../base/start-error.js';
import type { EtcdClient } from '../client/client.js';
import { connectInternally } from '../client/connect.js';
import { bypassProxy } from '../client/grpc/proxy.js';
import { orAborted } from '../client/scope.js';
import type { Cluster } from '../host/cluster/cluster.js';
import { optionOrFlag } from '../host/config/spelling.js';
import { readBoundedFile } from '../runtime/bounded-input.js';
import { explainFileError } from '../runtime/file-errors.js';
import { CREDENTIAL_FILE } from '../runtime/input-limits.js';
import { GrpcCode } from '../wire/errors.js';
import type { Flags } from './program.js';
import { REGISTRY } from './registry.js';
import { waitFor } from './wait.js';

const describeAuthRemedy = (): string =>
  'kube-apiserver cannot send a password, so disable auth, or use ' +
  `${optionOrFlag('tls: { autoTls: true, clientCertAuth: true }', '--auto-tls --client-cert-auth')} ` +
  'and give the user kvorum-client the role root';
const DENIED_CODES: readonly unknown[] = [
  GrpcCode.InvalidArgument,
  GrpcCode.PermissionDenied,
  GrpcCode.Unauthenticated,
];

/** Returns the `etcd-*` flags. `userFlags` take precedence. Rejects with StartError if the API server would be denied. */
export async function resolveEtcdFlags(
  cluster: Cluster,
  store: EtcdClient,
  userFlags: Flags,
  signal: AbortSignal,
): Promise<Flags> {
  const flags: Flags = {
    'etcd-servers': cluster.endpoints.join(','),
    'etcd-cafile': cluster.tls?.files.ca,
    'etcd-certfile': cluster.tls?.files.cert,
    'etcd-keyfile': cluster.tls?.files.key,
    ...Object.fromEntries(Object.entries(userFlags).filter(([name]) => isEtcdAccessFlag(name))),
  };
  if (isSecureUrl(String(flags['etcd-servers'])) && flags['etcd-cafile'] === undefined) {
    throw invalidOption(
      `kube-apiserver cannot verify the cluster's certificate; use ${optionOrFlag('tls: true', '--auto-tls')}, or set ` +
        `etcd-cafile, etcd-certfile and etcd-keyfile in ${optionOrFlag('apiServerFlags', '--apiserver-flag')}`,
    );
  }
  const { enabled } = await waitFor('the store', () => store.auth.status(), { signal });
  if (enabled) await orAborted(checkPermission(flags), signal);
  return flags;
}

export function isEtcdAccessFlag(name: string): boolean {
  return /^etcd-(servers|cafile|certfile|keyfile)$/.test(name);
}

/** Without this check, a denied API server would retry until the timeout. */
async function checkPermission(flags: Flags): Promise<void> {
  if (flags['etcd-certfile'] === undefined)
    throw invalidOption(`the cluster has auth enabled; ${describeAuthRemedy()}`);
  const read = (name: string): string =>
    readBoundedFile(String(flags[name]), CREDENTIAL_FILE, explainFileError).toString();
  const tls = { ca: read('etcd-cafile'), cert: read('etcd-certfile'), key: read('etcd-keyfile') };
  const endpoints = String(flags['etcd-servers']).split(',');
  for (const url of endpoints) bypassProxy(url);
  const client = connectInternally({ endpoints, tls });
  try {
    // Neither branch changes anything, but both are authorized.
    await client.txn({ compare: [], success: [{ get: REGISTRY }], failure: [{ delete: { prefix: REGISTRY } }] });
  } catch (error) {
    const { code, message } = error as Error & { readonly code?: unknown };
    if (DENIED_CODES.includes(code))
      throw invalidOption(`the cluster has auth enabled (${message}); ${describeAuthRemedy()}`);
  } finally {
    client.close();
  }
}
