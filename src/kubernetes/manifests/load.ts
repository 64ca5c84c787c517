/** Turns the inputs of the option `manifests` into objects, once the API server runs. */
import { dirname, resolve } from 'node:path';
import { orAborted } from '../../client/scope.js';
import { findProgramIn } from '../../runtime/programs.js';
import type { ApiClient } from '../api-client.js';
import { findBinary } from '../binaries/find.js';
import type { ControlPlaneContext } from '../context.js';
import { groupKindOf } from '../controllers/objects.js';
import { type Document, parseJsonValues, readText, splitDocuments } from './documents.js';
import { explainOverflow, invalidManifest, type Manifest, toManifests } from './manifest.js';
import { parseYaml } from './yaml.js';

/** A kustomization that only `kubectl kustomize` can build. */
export interface Kustomization {
  readonly file: string;
  /** The reason, such as `the field patches`. */
  readonly needsKubectl: string;
}

/** One path of the option. Paths that lead to the same file share its parts. */
export interface ManifestInput {
  readonly path: string;
  readonly parts: readonly (Document | Kustomization)[];
}

type LoadContext = Pick<ControlPlaneContext, 'api' | 'options' | 'workspace'>;

/** Resolves with the objects of `inputs`, in order. Rejects with StartError, or with the signal's reason. */
export async function loadManifests(
  inputs: readonly ManifestInput[],
  context: LoadContext,
  signal: AbortSignal,
): Promise<Manifest[]> {
  const loaded = new Map<Document | Kustomization, readonly Manifest[]>();
  for (const { path, parts } of inputs) {
    for (const part of parts) if (!loaded.has(part)) loaded.set(part, await loadPart(part, context, signal));
    if (parts.every(part => loaded.get(part)?.length === 0))
      throw invalidManifest(path, 'contains no Kubernetes objects; expected .yaml, .yml or .json files');
  }
  const manifests = [...loaded.values()].flat();
  checkDuplicates(manifests);
  return manifests;
}

async function loadPart(
  part: Document | Kustomization,
  context: LoadContext,
  signal: AbortSignal,
): Promise<Manifest[]> {
  const documents = 'needsKubectl' in part ? await kustomize(part, context, signal) : [part];
  const groups: Manifest[][] = [];
  for (const document of documents) groups.push(await parseDocument(document, context.api, signal));
  return groups.flat();
}

async function parseDocument(document: Document, api: ApiClient, signal: AbortSignal): Promise<Manifest[]> {
  const { file, line: first } = document;
  try {
    const values = parseJsonValues(document) ?? [{ line: first, value: await parseYaml(document, api, signal) }];
    return values.flatMap(({ line, value }) => (value === null ? [] : toManifests(`${file}:${line}`, value)));
  } catch (error) {
    throw explainOverflow(`${file}:${first}`, error);
  }
}

async function kustomize(
  { file, needsKubectl }: Kustomization,
  { options, workspace }: LoadContext,
  signal: AbortSignal,
): Promise<Document[]> {
  const kubectl = findKubectl(options.binaries);
  if (kubectl === undefined) {
    const remedy = 'put kubectl on the PATH, or list the output of kubectl kustomize instead';
    throw invalidManifest(file, `cannot read ${needsKubectl} without kubectl; ${remedy}`);
  }
  const output = workspace.write('kustomized.yaml', '');
  const { exited } = workspace.run([kubectl, 'kustomize', `--output=${output}`, resolve(dirname(file))]);
  const { code, description, lastLines } = await orAborted(exited, signal);
  if (code !== 0) {
    // Warnings about deprecated fields precede the error.
    const reason = lastLines.filter(line => !line.startsWith('#')).join(' ');
    throw invalidManifest(file, `kubectl kustomize ${description}${reason && `: ${reason}`}`);
  }
  return splitDocuments(`the output of kubectl kustomize ${dirname(file)}`, readText(output));
}

/** Any version can build a kustomization, so the directory of the API server is only the first choice. */
function findKubectl(directory: string | undefined): string | undefined {
  try {
    return findProgramIn('kubectl', directory === undefined ? [] : [directory]) ?? findBinary('kubectl');
  } catch {
    return undefined;
  }
}

/** The second definition of an object would silently replace the first. */
function checkDuplicates(manifests: readonly Manifest[]): void {
  const sources = new Map<string, string>();
  for (const { source, object } of manifests) {
    const { name, namespace } = object.metadata;
    if (!name) continue;
    const identity = `${groupKindOf(object)}/${namespace || 'default'}/${name}`;
    const first = sources.get(identity);
    if (first !== undefined)
      throw invalidManifest(source, `${object.kind} ${name} is also defined at ${first}; remove one`);
    sources.set(identity, source);
  }
}
