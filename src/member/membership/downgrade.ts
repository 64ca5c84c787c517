/**
 * The downgrade of a cluster: whether one is enabled, and its target version.
 *
 *   table cluster   "downgrade" -> {"target-version":"3.5.0","enabled":true}
 *                                  {"target-version":"","enabled":false}        after it was canceled
 *
 * The target is always one minor version below the cluster version. While a downgrade is enabled, the leader lowers the
 * cluster version to the target. After a cancel it raises the version again (background/publisher.ts).
 */
import { utf8Decode, utf8Encode } from '../../base/bytes.js';

export interface DowngradeInfo {
  readonly enabled: boolean;
  /** `major.minor.0`; empty if no downgrade is enabled. */
  readonly targetVersion: string;
}

export const NO_DOWNGRADE: DowngradeInfo = { enabled: false, targetVersion: '' };

export function encodeDowngradeInfo({ enabled, targetVersion }: DowngradeInfo): Uint8Array {
  return utf8Encode(`{"target-version":${JSON.stringify(targetVersion)},"enabled":${enabled}}`);
}

/** Decodes the stored value. Returns undefined if it is corrupted. */
export function decodeDowngradeInfo(bytes: Uint8Array): DowngradeInfo | undefined {
  try {
    const parsed = JSON.parse(utf8Decode(bytes) ?? '') as Record<string, unknown>;
    return { enabled: parsed.enabled === true, targetVersion: String(parsed['target-version'] ?? '') };
  } catch {
    return undefined;
  }
}

/**
 * Parses the version in a request into a cluster version: `3.5`, `3.5.4` and `3.5.4-rc.1+x` all mean `3.5.0`. Returns
 * undefined if the text is not a version.
 */
export function parseTargetVersion(text: string): string | undefined {
  return parseMajorMinor(text) ?? parseMajorMinor(`${text}.0`);
}

/** Returns the only version to which a cluster of this version can be downgraded. */
export function downgradeTargetOf(clusterVersion: string): string {
  const [major = 0, minor = 0] = clusterVersion.split('.').map(Number);
  return `${major}.${minor - 1}.0`;
}

/** Returns whether a cluster version is at least `major.minor`. False for the empty version of a new cluster. */
export function isAtLeast(clusterVersion: string, major: number, minor: number): boolean {
  const [ownMajor = 0, ownMinor = 0] = clusterVersion.split('.').map(Number);
  return ownMajor > major || (ownMajor === major && ownMinor >= minor);
}

/** Returns the short form of a cluster version, such as `3.6`. */
export function shortVersion(clusterVersion: string): string {
  return clusterVersion.split('.').slice(0, 2).join('.');
}

function parseMajorMinor(text: string): string | undefined {
  const [withoutMetadata = '', metadata] = cutAt(text, '+');
  const [numbers = '', preRelease] = cutAt(withoutMetadata, '-');
  if (![metadata, preRelease].every(part => part === undefined || /^[0-9A-Za-z.-]*$/.test(part))) return undefined;
  const match = /^(\d{1,15})\.(\d{1,15})\.(\d{1,15})$/.exec(numbers);
  return match === null ? undefined : `${Number(match[1])}.${Number(match[2])}.0`;
}

function cutAt(text: string, separator: string): [before: string, after?: string] {
  const at = text.indexOf(separator);
  return at === -1 ? [text] : [text.slice(0, at), text.slice(at + 1)];
}
