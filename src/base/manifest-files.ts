/** The names of the files that count in a directory of Kubernetes manifests. */

/** A directory with one of these stands for that file alone. */
export const KUSTOMIZATION_FILES = ['kustomization.yaml', 'kustomization.yml', 'Kustomization'];

export function isManifestFile(path: string): boolean {
  return /\.(ya?ml|json)$/i.test(path);
}
