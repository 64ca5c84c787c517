/** Finds the programs of Kubernetes where envtest's users have them. Nothing is downloaded. */
import { join, resolve } from 'node:path';
import { StartError } from '../../base/start-error.js';
import { findProgram, findProgramIn } from '../../runtime/programs.js';
import { findStore, listReleaseDirectories } from './store.js';
import { parseVersionPattern } from './versions.js';

export type BinaryName = 'kube-apiserver' | 'kubectl' | 'kube-controller-manager' | 'kube-scheduler';

export interface BinarySearch {
  /** The only directory to search. */
  readonly directory?: string | undefined;
  /** Selects among the installed releases, as in `1.34` or `1.34.1`. The PATH is then not searched. */
  readonly version?: string | undefined;
  readonly environment?: NodeJS.ProcessEnv;
  /** The directory that may have kubebuilder's `bin/k8s`. By default the working directory. */
  readonly project?: string;
}

/** envtest's default. */
const KUBEBUILDER_DIRECTORY = '/usr/local/kubebuilder/bin';
/** The programs that envtest's archives contain. */
const INSTALLABLE: readonly BinaryName[] = ['kube-apiserver', 'kubectl'];

/**
 * Returns the absolute path of a program. The order is `directory`, `TEST_ASSET_KUBE_APISERVER` and its like,
 * `KUBEBUILDER_ASSETS`, the project's releases, the PATH, the installed releases, and kubebuilder's directory.
 *
 * Throws StartError with `KVORUM_UNSUPPORTED_ENVIRONMENT`, and a message that says how to get the program.
 */
export function findBinary(name: BinaryName, search: BinarySearch = {}): string {
  const { directory, environment = process.env, project = '.' } = search;
  const version = parseVersionPattern(search.version);
  const variable = `TEST_ASSET_${name.toUpperCase().replaceAll('-', '_')}`;
  const fail = (problem: string): never => {
    const remedy = INSTALLABLE.includes(name)
      ? `to download it, run: npx kvorum kubernetes install${version === undefined ? '' : ` ${version}`}`
      : `kvorum kubernetes install does not provide it, so install conda-forge's kubernetes-server or set ${variable}`;
    throw new StartError('KVORUM_UNSUPPORTED_ENVIRONMENT', `${problem}; ${remedy}`);
  };
  if (directory !== undefined) return findProgramIn(name, [directory]) ?? fail(`cannot find ${name} in ${directory}`);

  const { [variable]: file, KUBEBUILDER_ASSETS: assets } = environment;
  if (file) return findProgram(resolve(file)) ?? fail(`${variable} must name an executable file, got ${file}`);
  // Another API server than the one that the user has selected would silently test another version.
  if (assets && name === 'kube-apiserver') {
    return findProgramIn(name, [assets]) ?? fail(`cannot find ${name} in ${assets}, which KUBEBUILDER_ASSETS names`);
  }

  const store = findStore(environment);
  const releases = listReleaseDirectories(store, version);
  // kubebuilder's Makefile installs the release that the project is tested with.
  const projectReleases = listReleaseDirectories(join(project, 'bin', 'k8s'), version);
  // The other programs are not part of a release, so a version does not restrict their search.
  const isVersioned = version !== undefined && INSTALLABLE.includes(name);
  const wanted = isVersioned
    ? `${name} ${version} in bin/k8s`
    : `${name} in KUBEBUILDER_ASSETS, in bin/k8s, on the PATH`;
  const found =
    findProgramIn(name, [...(assets ? [assets] : []), ...projectReleases]) ??
    (isVersioned
      ? findProgramIn(name, releases)
      : (findProgram(name, environment) ?? findProgramIn(name, [...releases, KUBEBUILDER_DIRECTORY])));
  return found ?? fail(`cannot find ${wanted} or in ${store}`);
}
