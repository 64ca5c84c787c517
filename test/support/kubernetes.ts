/** The real Kubernetes programs for tests. Only long tests may start them. */
import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { KubernetesOptions } from 'kvorum/kubernetes';
import { findBinary } from '../../src/kubernetes/binaries/find.js';
import { parseMinorVersion } from '../../src/kubernetes/binaries/versions.js';
import { packageRoot } from './package-root.js';
import { ARE_PEERS_REQUIRED, PEERS_HINT } from './peers.js';
import { HANG_TIMEOUT_MS } from './timeouts.js';

const CACHE = join(packageRoot, 'node_modules', '.cache');

/** The directory of kube-apiserver and kubectl, which `KUBEBUILDER_ASSETS` selects; undefined if they are not installed. */
export const KUBERNETES_BINARIES = findBinaries();

/** Options for `test` or `describe` that skip it if Kubernetes is not installed. In CI it runs, and fails. */
export const NEEDS_KUBERNETES = {
  skip: KUBERNETES_BINARIES === undefined && !ARE_PEERS_REQUIRED && `kube-apiserver is not installed; ${PEERS_HINT}`,
};

/** The options of every start in a test. All test files share one cache, which is not the user's. */
export const KUBERNETES_OPTIONS = {
  binaries: KUBERNETES_BINARIES,
  cacheDir: join(CACHE, 'kubernetes-bootstrap'),
  timeoutMs: HANG_TIMEOUT_MS,
} satisfies KubernetesOptions;

/** The same binaries and cache for a child process. */
export const KUBERNETES_ENVIRONMENT = {
  KUBEBUILDER_ASSETS: KUBERNETES_BINARIES,
  KVORUM_CACHE_DIR: KUBERNETES_OPTIONS.cacheDir,
};

let minorVersion: number | undefined;

/** Returns whether the API server is at least Kubernetes `1.minor`. */
export function hasRelease(minor: number): boolean {
  if (KUBERNETES_BINARIES === undefined) return true;
  minorVersion ??= parseMinorVersion(String(execFileSync(join(KUBERNETES_BINARIES, 'kube-apiserver'), ['--version'])));
  return minorVersion >= minor;
}

/** Returns the options for a test of something that exists since Kubernetes `1.minor`. */
export function needsRelease(minor: number): { readonly skip: string | false } {
  return { skip: NEEDS_KUBERNETES.skip || (!hasRelease(minor) && `needs Kubernetes 1.${minor}`) };
}

function findBinaries(): string | undefined {
  const peer = join(CACHE, 'kubernetes', 'bin');
  if (!process.env.KUBEBUILDER_ASSETS && existsSync(join(peer, 'kube-apiserver'))) return peer;
  try {
    return dirname(findBinary('kube-apiserver'));
  } catch {
    return undefined;
  }
}
