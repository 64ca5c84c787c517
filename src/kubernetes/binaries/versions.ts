/** Kubernetes versions, and the patterns that select them. */
import { invalidOption } from '../../base/start-error.js';

const VERSION = /^\d+\.\d+\.\d+(-[a-z]+\.\d+)?$/;

/**
 * Returns `1.34` for `1.34`, `v1.34` and `1.34.x`, a full version without its `v`, and undefined for `latest`.
 * Throws StartError for anything else.
 */
export function parseVersionPattern(text: string | undefined): string | undefined {
  if (text === undefined || text === 'latest') return undefined;
  const pattern = typeof text === 'string' ? text.replace(/^v/, '').replace(/^(\d+\.\d+)\.[x*]$/, '$1') : '';
  if (/^\d+\.\d+$/.test(pattern) || VERSION.test(pattern)) return pattern;
  throw invalidOption(`invalid Kubernetes version ${JSON.stringify(text)}; expected a string such as 1.34 or 1.34.1`);
}

/** Returns the versions that match `pattern`, the newest first. A prerelease matches only its full version. */
export function selectVersions(versions: readonly string[], pattern: string | undefined): string[] {
  const matches = (version: string): boolean =>
    version === pattern || (!version.includes('-') && (pattern === undefined || version.startsWith(`${pattern}.`)));
  return versions
    .filter(version => VERSION.test(version) && matches(version))
    .sort((a, b) => b.localeCompare(a, 'en', { numeric: true }));
}

/** Returns 34 for a version that a program reports, such as `v1.34.1+k3s1`. */
export function parseMinorVersion(version: string): number {
  return Number(version.split('.')[1]);
}
