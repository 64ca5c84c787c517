/** The files that the options of a cluster name. Once one has changed, a reset no longer gives what a start would. */

import { createHash } from 'node:crypto';
import { readdirSync, readFileSync, realpathSync, type Stats, statSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import type { ClusterOptions } from 'kvorum';
import type { KubernetesOptions } from 'kvorum/kubernetes';
import { isManifestFile, KUSTOMIZATION_FILES } from '../../base/manifest-files.js';
import { decodeText } from '../../base/text-encoding.js';
import { findBaseDirectory, resolvePath } from '../../runtime/base-directory.js';
import { readBoundedFile } from '../../runtime/bounded-input.js';
import { MANIFEST_FILE } from '../../runtime/input-limits.js';

/** A larger file is compared by its size and modification time, because every reset would have to read it. */
const HASHED_BYTES_MAX = 1 << 20;

export class Inputs {
  /** The absolute paths of the files that the start has read, and of the directories that it has listed. */
  readonly paths: readonly string[];
  readonly #files: readonly string[];
  readonly #manifests: readonly string[];
  readonly #digest: string;

  /** To be called before the start. The options need not be valid. */
  constructor(options: ClusterOptions, kubernetes: KubernetesOptions = {}) {
    const tls = typeof options.tls === 'object' ? options.tls : undefined;
    const tokenKeys = String(options.authToken).match(/(?<=-key=)[^,]+/g) ?? [];
    const flags = Object.entries(kubernetes.apiServerFlags ?? {}).filter(([name]) => /-(file|config)$/.test(name));
    const resolveAll = (owner: object, paths: readonly unknown[]): string[] =>
      paths.flatMap(path => (typeof path === 'string' && path ? resolvePath(findBaseDirectory(owner), path) : []));
    this.#files = [
      ...resolveAll(options, [options.initialKeys, options.fromSnapshot, tls?.trustedCaFile, ...tokenKeys]),
      ...resolveAll(
        kubernetes,
        flags.map(([, value]) => value),
      ),
    ];
    this.#manifests = resolveAll(kubernetes, [kubernetes.manifests].flat());
    const read = this.#list();
    this.#digest = digestFiles(read);
    // A running cluster reloads these.
    this.paths = [...read, ...resolveAll(options, [tls?.certFile, tls?.keyFile, tls?.clientCrlFile])];
  }

  /** Compares the files with those at the start. `deleted` means that a path in the options no longer exists. */
  check(): 'unchanged' | 'changed' | 'deleted' {
    if (digestFiles(this.#list()) === this.#digest) return 'unchanged';
    return [...this.#files, ...this.#manifests].every(statsOf) ? 'changed' : 'deleted';
  }

  #list(): string[] {
    const found = new Map<string, string>();
    for (const path of this.#manifests) addManifests(path, found);
    return [...this.#files, ...found.values()];
  }
}

/** Adds `path` and the paths to which it leads to `found`, by their real paths. */
function addManifests(path: string, found: Map<string, string>): void {
  try {
    const realPath = realpathSync(path);
    if (found.has(realPath)) return;
    found.set(realPath, path);
    for (const child of listChildren(path)) addManifests(child, found);
  } catch {
    // The start reports a file that cannot be read.
  }
}

function listChildren(path: string): string[] {
  if (KUSTOMIZATION_FILES.includes(basename(path))) {
    // Many fields can name a file, so every word that does counts.
    const words = decodeText(readBoundedFile(path, MANIFEST_FILE), path).split(/[\s"',=[\]{}]+/);
    const paths = words.map(word => resolve(dirname(path), word));
    return paths.filter(each => statsOf(each)?.isFile() || findKustomization(each) !== undefined);
  }
  if (!statsOf(path)?.isDirectory()) return [];
  const kustomization = findKustomization(path);
  if (kustomization !== undefined) return [kustomization];
  const children = readdirSync(path).flatMap(name => (name.startsWith('.') ? [] : join(path, name)));
  return children.sort().filter(child => isManifestFile(child) || statsOf(child)?.isDirectory());
}

function findKustomization(directory: string): string | undefined {
  return KUSTOMIZATION_FILES.map(name => join(directory, name)).find(statsOf);
}

function digestFiles(paths: readonly string[]): string {
  const hash = createHash('sha256');
  for (const path of paths) hash.update(`\0${path}\0`).update(describeFile(path));
  return hash.digest('hex');
}

function describeFile(path: string): Uint8Array | string {
  try {
    const stats = statSync(path);
    if (!stats.isFile()) return '';
    return stats.size > HASHED_BYTES_MAX ? `${stats.size} ${stats.mtimeMs} ${stats.ctimeMs}` : readFileSync(path);
  } catch (error) {
    return String(error);
  }
}

function statsOf(path: string): Stats | undefined {
  try {
    return statSync(path);
  } catch {
    return undefined;
  }
}
