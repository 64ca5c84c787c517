/** Reads the files and directories of the option `manifests`, before anything starts. */
import { readdirSync, realpathSync, statSync } from 'node:fs';
import { basename, join } from 'node:path';
import { explainFileError } from '../../base/start-error.js';
import { readText, splitDocuments } from './documents.js';
import { listResources } from './kustomization.js';
import type { Kustomization, ManifestInput } from './load.js';

type FileEntry = { readonly file: string } | Kustomization;

const MANIFEST_FILE = /\.(ya?ml|json)$/i;
const KUSTOMIZATION_FILES = ['kustomization.yaml', 'kustomization.yml', 'Kustomization'];

/** Returns the documents and kustomizations in each path. Throws StartError. */
export function readManifests(paths: readonly string[]): ManifestInput[] {
  const partsByFile = new Map<string, ManifestInput['parts']>();
  const readOnce = (entry: FileEntry): ManifestInput['parts'] => {
    const { file } = entry;
    const realPath = realpathSync(file);
    const parts =
      partsByFile.get(realPath) ?? ('needsKubectl' in entry ? [entry] : splitDocuments(file, readText(file)));
    partsByFile.set(realPath, parts);
    return parts;
  };
  try {
    return paths.map(path => ({ path, parts: listFiles(path, []).flatMap(readOnce) }));
  } catch (error) {
    throw explainFileError(error);
  }
}

/** `ancestors` are the real paths that have led here, which a link or a kustomization may lead back to. */
function listFiles(path: string, ancestors: readonly string[]): FileEntry[] {
  const isDirectory = statSync(path).isDirectory();
  const realPath = realpathSync(path);
  if (ancestors.includes(realPath)) return [];
  const descend = (child: string) => listFiles(child, [...ancestors, realPath]);
  if (!isDirectory) {
    if (!KUSTOMIZATION_FILES.includes(basename(path))) return [{ file: path }];
    const resources = listResources(path);
    return Array.isArray(resources) ? resources.flatMap(descend) : [{ file: path, ...resources }];
  }
  const names = readdirSync(path).filter(name => !name.startsWith('.'));
  const kustomization = KUSTOMIZATION_FILES.find(name => names.includes(name));
  if (kustomization !== undefined) return descend(join(path, kustomization));
  return names
    .sort()
    .map(name => join(path, name))
    .filter(child => MANIFEST_FILE.test(child) || statSync(child, { throwIfNoEntry: false })?.isDirectory())
    .flatMap(descend);
}
