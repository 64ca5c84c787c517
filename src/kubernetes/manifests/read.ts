/** Reads the files and directories of the option `manifests`, before anything starts. */

import { readdirSync, realpathSync, statSync } from 'node:fs';
import { basename, join } from 'node:path';
import { isManifestFile, KUSTOMIZATION_FILES } from '../../base/manifest-files.js';
import { explainFileError } from '../../runtime/file-errors.js';
import { readText } from './documents.js';

export interface ManifestFile {
  readonly file: string;
  readonly realPath: string;
  readonly text: string;
  readonly isKustomization: boolean;
}

/** One path of the option. */
export interface ManifestInput {
  readonly path: string;
  readonly files: readonly ManifestFile[];
}

/** Returns the files in each path. A kustomization stands for its whole directory. Throws StartError. */
export function readManifests(paths: readonly string[]): ManifestInput[] {
  try {
    return paths.map(path => ({ path, files: readFiles(path, []) }));
  } catch (error) {
    throw explainFileError(error);
  }
}

/** `ancestors` are the real paths that have led here, which a link may lead back to. */
function readFiles(path: string, ancestors: readonly string[]): ManifestFile[] {
  const isDirectory = statSync(path).isDirectory();
  const realPath = realpathSync(path);
  if (ancestors.includes(realPath)) return [];
  if (!isDirectory) {
    return [
      { file: path, realPath, text: readText(path), isKustomization: KUSTOMIZATION_FILES.includes(basename(path)) },
    ];
  }
  const descend = (child: string) => readFiles(child, [...ancestors, realPath]);
  const names = readdirSync(path).filter(name => !name.startsWith('.'));
  const kustomization = KUSTOMIZATION_FILES.find(name => names.includes(name));
  if (kustomization !== undefined) return descend(join(path, kustomization));
  return names
    .sort()
    .map(name => join(path, name))
    .filter(child => isManifestFile(child) || statSync(child, { throwIfNoEntry: false })?.isDirectory())
    .flatMap(descend);
}
