/**
 * Reads envtest's index of releases, which is in no order and includes prereleases.
 *
 *     releases:
 *       v1.34.1:
 *         envtest-v1.34.1-linux-amd64.tar.gz:
 *           hash: SHA-512 in hexadecimal
 *           selfLink: URL
 */
import { parse } from 'yaml';
import { invalidOption, StartError } from '../../base/start-error.js';
import { RELEASE_PLATFORM } from './store.js';
import { selectVersions } from './versions.js';

export interface Release {
  readonly version: string;
  readonly url: URL;
  readonly sha512: string;
}

/** Returns an http or https URL, or undefined for anything else. `fetch` rejects a URL with credentials. */
export function parseHttpUrl(text: unknown, base?: URL): URL | undefined {
  const url = typeof text === 'string' && URL.canParse(text, base?.href) ? new URL(text, base) : undefined;
  return url !== undefined && /^https?:$/.test(url.protocol) && url.username + url.password === '' ? url : undefined;
}

/** Returns this machine's newest release that matches `pattern`. Throws StartError. */
export function selectRelease(indexText: string, indexUrl: URL, pattern: string | undefined): Release {
  const invalid = (problem: string): StartError =>
    new StartError('KVORUM_DOWNLOAD_FAILED', `invalid index ${indexUrl}: ${problem}; check the index URL`);
  const archives = parseArchives(indexText);
  if (archives === undefined) throw invalid('it is not a list of envtest releases');
  const versions = [...archives.keys()];
  const [version] = selectVersions(versions, pattern);
  if (version === undefined) {
    const wanted = `Kubernetes ${pattern ?? 'release'} for ${RELEASE_PLATFORM}`;
    const available = selectVersions(versions, undefined).join(', ');
    const remedy = available === '' ? 'set KUBEBUILDER_ASSETS to your own binaries' : `choose one of ${available}`;
    throw invalidOption(`the index has no ${wanted}; ${remedy}`);
  }
  const { hash, selfLink } = Object(archives.get(version));
  const url = parseHttpUrl(selfLink, indexUrl);
  if (url === undefined) throw invalid(`release ${version} has no http or https link`);
  if (typeof hash !== 'string' || !/^[\da-f]{128}$/i.test(hash)) throw invalid(`release ${version} has no SHA-512`);
  return { version, url, sha512: hash.toLowerCase() };
}

/** Returns the entries of this machine's archives by version. */
function parseArchives(text: string): Map<string, unknown> | undefined {
  let releases: unknown;
  try {
    // In this schema every scalar is a string, even a hash that looks like a number.
    releases = parse(text, { schema: 'failsafe', logLevel: 'error' })?.releases;
  } catch {
    return undefined;
  }
  if (typeof releases !== 'object' || releases === null) return undefined;
  const entries = Object.entries(releases).map(
    ([tag, files]) => [tag.replace(/^v/, ''), files?.[`envtest-${tag}-${RELEASE_PLATFORM}.tar.gz`]] as const,
  );
  return new Map(entries.filter(([, archive]) => archive !== undefined));
}
