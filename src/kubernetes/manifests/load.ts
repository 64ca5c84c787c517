/** Turns the inputs of the option `manifests` into objects, without the API server. It brings in the YAML library. */
import { dirname } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { groupKindOf } from '../controllers/objects.js';
import { type Document, parseJsonValues, readText, splitDocuments } from './documents.js';
import { findKubectl, type Kubectl, type KubectlContext } from './kubectl.js';
import { arrangeResources, checkAnnotations, listResources } from './kustomization.js';
import { explainOverflow, GET_KUBECTL, invalidManifest, type Manifest, toManifests } from './manifest.js';
import { parseInParts } from './parts.js';
import { type ManifestFile, type ManifestInput, readManifests } from './read.js';
import { parseYaml } from './yaml.js';

/** Resolves with the objects of `inputs`, in order. Rejects with StartError, or with the signal's reason. */
export async function loadManifests(
  inputs: readonly ManifestInput[],
  context: KubectlContext,
  signal: AbortSignal,
): Promise<Manifest[]> {
  const loader = new Loader(findKubectl(context, signal));
  const groups: Manifest[][] = [];
  for (const { path, files } of inputs) {
    const manifests = await loader.load(files);
    if (manifests.length === 0) {
      throw invalidManifest(path, 'contains no Kubernetes objects; expected .yaml, .yml or .json files');
    }
    groups.push(manifests);
  }
  return removeDuplicates([...new Set(groups.flat())]);
}

class Loader {
  readonly #kubectl: Kubectl | undefined;
  /** Paths that lead to the same file share its objects. */
  readonly #loaded = new Map<string, readonly Manifest[]>();

  constructor(kubectl: Kubectl | undefined) {
    this.#kubectl = kubectl;
  }

  async load(files: readonly ManifestFile[], isKustomized = false): Promise<Manifest[]> {
    for (const { file, realPath, text, isKustomization } of files) {
      if (this.#loaded.has(realPath)) continue;
      // A kustomization may lead back to itself.
      this.#loaded.set(realPath, []);
      this.#loaded.set(realPath, isKustomization ? await this.#build(file, text) : parseFile(file, text, isKustomized));
    }
    return files.flatMap(({ realPath }) => this.#loaded.get(realPath) ?? []);
  }

  async #build(file: string, text: string): Promise<Manifest[]> {
    const built = await this.#kubectl?.kustomize(dirname(file));
    if (built?.isDone) {
      const manifests = parseFile(`the output of kubectl kustomize ${dirname(file)}`, readText(built.output), false);
      return manifests.map(manifest => ({ ...manifest, isBuilt: true }));
    }
    // kustomize rejects some lists that can be followed, such as one with a file outside of its directory.
    const resources = listResources(file, text);
    if (!Array.isArray(resources)) {
      const remedy = `${GET_KUBECTL}, or list the output of kubectl kustomize instead`;
      throw invalidManifest(file, built?.failure ?? `cannot read ${resources.needsKubectl} without kubectl; ${remedy}`);
    }
    const files = readManifests(resources).flatMap(input => input.files);
    const manifests = arrangeResources(await this.load(files, built === undefined));
    if (built === undefined) manifests.forEach(checkAnnotations);
    return manifests;
  }
}

function parseFile(file: string, text: string, isKustomized: boolean): Manifest[] {
  return splitDocuments(file, text).flatMap(document => parseDocument(document, isKustomized));
}

function parseDocument(document: Document, isKustomized: boolean): Manifest[] {
  const { file, line: first } = document;
  try {
    const values = parseJsonValues(document) ?? [
      { line: first, value: parseInParts(document, part => parseYaml(part, isKustomized)) },
    ];
    return values.flatMap(({ line, value }) => (value === null ? [] : toManifests(`${file}:${line}`, value)));
  } catch (error) {
    throw explainOverflow(`${file}:${first}`, error);
  }
}

/**
 * Rejects the second definition of an object, which would silently replace the first. kubectl does not tell the file of
 * a built object, so an equal one counts as the same file that another path has reached.
 */
function removeDuplicates(manifests: readonly Manifest[]): Manifest[] {
  const firsts = new Map<string, Manifest>();
  return manifests.filter(manifest => {
    const { source, object, isBuilt } = manifest;
    const { name, namespace } = object.metadata;
    const identity = `${groupKindOf(object)}/${namespace || 'default'}/${name}`;
    const first = name ? firsts.get(identity) : undefined;
    if (first === undefined) return firsts.set(identity, manifest);
    if ((isBuilt || first.isBuilt) && isDeepStrictEqual(object, first.object)) return false;
    throw invalidManifest(source, `${object.kind} ${name} is also defined at ${first.source}; remove one`);
  });
}
