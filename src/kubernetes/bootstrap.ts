/**
 * Starts the API server of a cluster, from the bootstrap cache if possible.
 *
 * Two of its hooks sleep for a second and then create the built-in roles and priority classes. With those objects from
 * the cache, the start does not wait for them.
 */
import type { EtcdClient } from '../client/client.js';
import { orAborted } from '../client/scope.js';
import type { Cluster } from '../host/cluster/cluster.js';
import type { Workspace } from '../host/workspace/workspace.js';
import { type ApiServer, type ApiServerLaunch, launchApiServer } from './api-server.js';
import { checkVersion } from './binaries/check-version.js';
import { type BinaryName, findBinary } from './binaries/find.js';
import { parseMinorVersion, parseVersionPattern } from './binaries/versions.js';
import { BootstrapCache, type BootstrapData } from './bootstrap-cache.js';
import { issueServingCertificate } from './credentials.js';
import { isEtcdAccessFlag, resolveEtcdFlags } from './etcd-access.js';
import { DEFAULT_FLAGS } from './flags.js';
import { hasKeys, REGISTRY, readRestorableObjects } from './registry.js';
import type { KubernetesOptions } from './types.js';
import { waitFor } from './wait.js';

interface BootstrapParts {
  readonly binary: string;
  readonly options: KubernetesOptions;
  readonly cluster: Cluster;
  readonly store: EtcdClient;
  readonly workspace: Workspace;
  /** Called when a process of the API server has begun to load, which leaves time for other work. */
  readonly onLoading: () => void;
}

const SLEEPING_HOOKS = ['rbac/bootstrap-roles', 'scheduling/bootstrap-system-priority-classes'];
/** The API server may create these after it is ready. A reset would delete them, and it would create them again. */
const FIRST_OBJECTS = [
  ...['default', 'kube-system', 'kube-public', 'kube-node-lease'].map(name => `namespaces/${name}`),
  'services/specs/default/kubernetes',
];
/** Created since Kubernetes 1.27. */
const TOKEN_TRACKING_OBJECT = 'configmaps/kube-system/kube-apiserver-legacy-service-account-token-tracking';

/** Rejects with StartError, or with the signal's reason. */
export async function bootstrapApiServer(parts: BootstrapParts, signal: AbortSignal): Promise<ApiServer> {
  const { binary, options, cluster, store, workspace, onLoading } = parts;
  await checkVersions(parts, signal);
  const userFlags = options.apiServerFlags ?? {};
  const behavior = {
    'watch-cache': options.watchCache ?? 'watch-cache-sizes' in userFlags,
    ...Object.fromEntries(Object.entries(userFlags).filter(([name]) => !isEtcdAccessFlag(name))),
  };
  const common = {
    binary,
    workspace,
    port: options.port,
    flags: { ...behavior, ...(await resolveEtcdFlags(cluster, store, userFlags, signal)) },
    whileLoading: async () => onLoading(),
    whenReady: (version, whileRunning) => waitForFirstObjects(store, version, whileRunning),
  } satisfies Partial<ApiServerLaunch>;
  const cache = new BootstrapCache(options.cacheDir, binary, { ...DEFAULT_FLAGS, ...behavior });
  const { count } = await waitFor('the store', () => store.getAll({ prefix: REGISTRY }, { countOnly: true }), {
    signal,
  });
  const cached = cache.read();

  // Existing objects are the user's: nothing is added to them, and they are not cached.
  if (count > 0) {
    const certificate = cached?.certificate ?? (await orAborted(issueServingCertificate(), signal));
    return await launchApiServer({ ...common, certificate }, signal);
  }
  if (cached !== undefined) {
    const { certificate, objects, version } = cached;
    const whileLoading = (whileRunning: AbortSignal) =>
      waitFor('the store', () => createObjects(store, objects), { signal: whileRunning }).then(onLoading);
    const server = await launchApiServer(
      { ...common, certificate, whileLoading, ignoredHooks: SLEEPING_HOOKS },
      signal,
    );
    if (server.version === version) return server;
    server.api.close();
    await server.program.kill();
    await waitFor('the store', () => store.delete({ prefix: REGISTRY }), { signal });
  }
  const certificate = await orAborted(issueServingCertificate(), signal);
  const server = await launchApiServer({ ...common, certificate }, signal);
  const { kvs } = await waitFor('the store', () => readRestorableObjects(store), { signal });
  const objects = kvs.map(({ key, valueBytes }) => [key, Buffer.from(valueBytes).toString('base64')] as const);
  cache.write({ version: server.version, certificate, objects });
  return server;
}

/** Runs first, because an API server of another version would write to the user's data. */
async function checkVersions({ binary, options, workspace }: BootstrapParts, signal: AbortSignal): Promise<void> {
  const { binaries: directory, version, controllers } = options;
  const pattern = parseVersionPattern(version);
  if (pattern === undefined) return;
  const others: BinaryName[] = controllers ? ['kube-controller-manager', 'kube-scheduler'] : [];
  const paths = [binary, ...others.map(name => findBinary(name, { directory, version }))];
  for (const path of paths) await checkVersion(path, pattern, workspace, signal);
}

function waitForFirstObjects(store: EtcdClient, version: string, signal: AbortSignal): Promise<true> {
  const keys = parseMinorVersion(version) >= 27 ? [...FIRST_OBJECTS, TOKEN_TRACKING_OBJECT] : FIRST_OBJECTS;
  return waitFor('the system namespaces', () => hasKeys(store, keys), { signal, intervalMs: 5 });
}

/** Creates each object in its own revision, unless the API server has been faster. */
async function createObjects(store: EtcdClient, objects: BootstrapData['objects']): Promise<true> {
  await Promise.all(
    objects.map(([key, value]) =>
      store.txn({
        compare: [{ key, createRevision: 0 }],
        success: [{ put: key, value: Buffer.from(value, 'base64') }],
      }),
    ),
  );
  return true;
}
