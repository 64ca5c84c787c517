/** Explains why lmdb's native addon cannot be loaded. */

/** How the dynamic linker reports a system library that is older than the addon requires. */
const MISSING_VERSION = /version [`'](GLIBC|GLIBCXX|CXXABI)_([\d.]+)' not found/;

const REINSTALL = 'install the packages again on this machine, with their optional dependencies';

/** Returns the cause and the remedy of an error from `loadLmdbAddon`, each as one line. */
export function describeAddonFailure(error: unknown): [problem: string, remedy: string] {
  const [message = ''] = (error as Error).message.split('\n');
  const [, library, version] = MISSING_VERSION.exec(message) ?? [];
  if (library !== undefined) {
    const needed = library === 'GLIBC' ? `glibc ${version}` : `libstdc++ with ${library}_${version}`;
    return [
      `its prebuilt addon needs ${needed}, which is newer than this system's`,
      'use Debian 12, Ubuntu 22.04, RHEL 9 or later, or compile the addon with: npm rebuild lmdb',
    ];
  }
  const isMissing = message.startsWith('No native build was found');
  return [isMissing ? 'no addon for this system and CPU is installed' : message, REINSTALL];
}
