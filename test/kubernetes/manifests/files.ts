/** Directories of manifests for tests. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { TestContext } from 'node:test';
import type { Kubernetes } from 'kvorum/kubernetes';
import { Workspace } from '../../../src/host/workspace/workspace.js';
import { ApiClient } from '../../../src/kubernetes/api-client.js';
import type { ControlPlaneContext } from '../../../src/kubernetes/context.js';
import { applyManifests } from '../../../src/kubernetes/manifests/apply.js';
import { loadManifests } from '../../../src/kubernetes/manifests/load.js';
import type { Manifest } from '../../../src/kubernetes/manifests/manifest.js';
import { readManifests } from '../../../src/kubernetes/manifests/read.js';
import { temporaryDirectory } from '../../support/directory.js';

export type Files = Readonly<Record<string, string | Buffer>>;

/** Returns a temporary directory with the files. */
export function writeFiles(t: TestContext, files: Files): string {
  const root = temporaryDirectory(t);
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, name)), { recursive: true });
    writeFileSync(join(root, name), text);
  }
  return root;
}

/** Runs `body` as on a machine without kubectl, unless the option `binaries` has one. */
async function withoutKubectl<Value>(body: () => Promise<Value>): Promise<Value> {
  const previous = process.env.TEST_ASSET_KUBECTL;
  process.env.TEST_ASSET_KUBECTL = 'missing';
  try {
    return await body();
  } finally {
    if (previous === undefined) delete process.env.TEST_ASSET_KUBECTL;
    else process.env.TEST_ASSET_KUBECTL = previous;
  }
}

/** Resolves with the objects in `paths`. Only the kubectl in `binaries` is used. */
export async function load(t: TestContext, paths: readonly string[], binaries?: string): Promise<Manifest[]> {
  await using workspace = new Workspace('Kubernetes');
  return await withoutKubectl(() =>
    loadManifests(readManifests(paths), { options: { binaries }, workspace }, t.signal),
  );
}

/** Applies objects to a running Kubernetes, as a start on its data would. Only the kubectl in `binaries` is used. */
export async function apply(t: TestContext, k8s: Kubernetes, manifests: Manifest[], binaries?: string): Promise<void> {
  await using workspace = new Workspace('Kubernetes');
  const api = new ApiClient(k8s);
  const files = { kubeconfig: k8s.kubeconfig };
  const context = { api, store: k8s.cluster.client(), options: { binaries }, workspace, files } as ControlPlaneContext;
  await withoutKubectl(() => applyManifests(manifests, context, t.signal)).finally(() => api.close());
}
