/** Directories of manifests for tests. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { TestContext } from 'node:test';
import { Workspace } from '../../../src/host/workspace/workspace.js';
import type { ApiClient } from '../../../src/kubernetes/api-client.js';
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

/** Resolves with the objects in `paths`. Only YAML needs `api`. */
export async function load(
  t: TestContext,
  paths: readonly string[],
  { api, binaries }: { readonly api?: ApiClient; readonly binaries?: string | undefined } = {},
): Promise<Manifest[]> {
  await using workspace = new Workspace('Kubernetes');
  return await loadManifests(
    readManifests(paths),
    { api: api as ApiClient, options: { binaries }, workspace },
    t.signal,
  );
}
