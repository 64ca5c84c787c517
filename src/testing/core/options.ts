/** Checks the options of a fixture, and derives the options of each cluster that it starts. */
import type { ClusterOptions } from 'kvorum';
import { argumentError } from '../../base/errors.js';
import { didYouMean } from '../../base/nearest.js';
import type { FixtureOptions } from '../types.js';

/**
 * Time limit of the fixture's hooks. The runners' defaults are too short to start a cluster on a busy machine. It exceeds
 * the default timeout of `startKubernetes`, whose error explains more.
 */
export const HOOK_TIMEOUT_MS = 180_000;

const OWN_OPTIONS = ['setup', 'kubernetes'];

/** Throws a TypeError if the fixture's own options are invalid. `startCluster` checks the others. */
export function checkOptions(options: FixtureOptions): void {
  if (typeof options !== 'object' || options === null || Array.isArray(options)) {
    const message = `the options must be an object, got ${describeType(options)}; for example { members: 3, setup }`;
    throw argumentError('KVORUM_INVALID_ARGUMENT', message);
  }
  if (options.setup !== undefined && typeof options.setup !== 'function') {
    const message = `setup must be a function, got ${describeType(options.setup)}; pass async ({ client }) => { ... }`;
    throw argumentError('KVORUM_INVALID_OPTION', message);
  }
  checkKubernetesOption(options.kubernetes);
  for (const name of Object.keys(options)) {
    const hint = OWN_OPTIONS.includes(name) ? '' : didYouMean(name, OWN_OPTIONS);
    if (hint !== '') throw argumentError('KVORUM_INVALID_OPTION', `unknown option ${name}${hint}`);
  }
}

/** `startKubernetes` checks the rest. */
function checkKubernetesOption(option: unknown): void {
  if (option === undefined || typeof option === 'boolean') return;
  const reject = (message: string): never => {
    throw argumentError('KVORUM_INVALID_OPTION', message);
  };
  if (describeType(option) !== 'object') {
    reject(`kubernetes must be true or an object, got ${describeType(option)}; for example { manifests: ['crd'] }`);
  }
  const { setup, cluster } = option as Record<string, unknown>;
  if (setup !== undefined && typeof setup !== 'function') {
    reject(`kubernetes.setup must be a function, got ${describeType(setup)}; pass async ({ kubernetes }) => { ... }`);
  }
  if (cluster !== undefined && (describeType(cluster) !== 'object' || 'close' in (cluster as object))) {
    reject(
      'kubernetes.cluster must be options of startCluster, such as { members: 3 }; the fixture starts the cluster',
    );
  }
}

function describeType(value: unknown): string {
  return value === null ? 'null' : Array.isArray(value) ? 'array' : typeof value;
}

/** Returns the options for a cluster that starts from the snapshot at `path`, if any, in a temporary directory. */
export function withTemporaryData(options: ClusterOptions, path: string | undefined): ClusterOptions {
  const { dataDir: _dataDir, from: _from, ...rest } = options;
  // The snapshot has the initial keys, and what hooks have made of them.
  const { initialKeys: _initialKeys, ...withoutKeys } = rest;
  return path === undefined ? rest : { ...withoutKeys, fromSnapshot: path };
}

/** Returns the port of an endpoint, or 0 for a unix socket. */
export function portOf(url: string): number {
  return Number(/:(\d+)$/.exec(url)?.[1] ?? 0);
}

/** Returns the options for a cluster that replaces the one that listened on `endpoints`. */
export function withSamePorts(options: ClusterOptions, endpoints: readonly string[]): ClusterOptions {
  const ports = endpoints.map(portOf);
  const pin = (url: string, at: number): string => url.replace(/:0+\/?$/, `:${ports[at]}`);
  const { founders, initialMembers = founders, ...rest } = options;
  const urls = options.listenClientUrls;
  if (initialMembers !== undefined) {
    const pinned = initialMembers.map(({ listenClientUrls: [first = '', ...others], ...member }, at) => ({
      ...member,
      listenClientUrls: [pin(first, at), ...others],
    }));
    return { ...rest, initialMembers: pinned };
  }
  if (urls === undefined) return { ...options, ports };
  return { ...options, listenClientUrls: ports.map((_, at) => pin(urls[at] ?? urls[0] ?? '', at)) };
}

/** Returns the options for a cluster that runs next to the one that has the configured addresses. */
export function withFreePorts(options: ClusterOptions): ClusterOptions {
  const {
    founders,
    initialMembers = founders,
    ports,
    listenClientUrls,
    listenMetricsUrls,
    advertiseClientUrls: _advertiseClientUrls,
    backupDir: _backupDir,
    backupIntervalMs: _backupIntervalMs,
    backupRetention: _backupRetention,
    ...rest
  } = options;
  const free = (url = ''): string => `${/^(https|unixs):/.test(url) ? 'https' : 'http'}://127.0.0.1:0`;
  const shared = { ...rest, ...(listenMetricsUrls && { listenMetricsUrls: listenMetricsUrls.map(free) }) };
  if (initialMembers !== undefined) {
    const moved = initialMembers.map(({ name, peerUrls, listenClientUrls: [first] }) => ({
      name,
      peerUrls,
      listenClientUrls: [free(first)],
    }));
    return { ...shared, initialMembers: moved };
  }
  if (listenClientUrls !== undefined) return { ...shared, listenClientUrls: listenClientUrls.map(free) };
  return ports === undefined ? shared : { ...shared, ports: ports.map(() => 0) };
}
