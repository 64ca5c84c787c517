/** Compares the names of keys and ranges, which may contain generated ids. Pure. */

/** Minimum length of a random name, which can lack digits by chance. Kubernetes generates five characters. */
const RANDOM_LENGTH_MIN = 5;
const UUID = /[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}/gi;
/** A number, a hexadecimal number of at least four characters, or two digits with at most three letters between them. */
const NO_WORD = /^\d+$|^(?=.*\d)[\da-f]{4,}$|\d[a-z]{1,3}\d/i;

/** Replaces the parts of a name that may be ids: `jobs/17` and `jobs/3f2a` have the pattern `jobs/#`. */
export function toPattern(name: string): string {
  return name.replace(/[a-z\d]+/gi, word =>
    /^[a-f\d]{4,}$|^[a-f]*\d+$|\d[a-z]/i.test(word) ? '#' : word.replace(/\d+$/, '#'),
  );
}

/** Returns whether two names differ only in parts that cannot be words, unlike `s3bucket` and `log4j`. */
export function differOnlyInIds(left: string, right: string): boolean {
  const split = (name: string): string[] => name.replace(UUID, '0').split(/([^a-z\d])/i);
  const maskNumbers = (part: string): string => part.replace(/\d+/g, '0');
  const isSame = (part: string, other: string): boolean =>
    maskNumbers(part) === maskNumbers(other) || (NO_WORD.test(part) && NO_WORD.test(other));
  const parts = split(left);
  const others = split(right);
  return parts.length === others.length && parts.every((part, at) => isSame(part, others[at] as string));
}

/** Returns whether two names could differ only in random parts. A random part can look like a word. */
export function mayDifferInIds(left: string, right: string): boolean {
  return listDifferentSegments(left, right)?.length === 0;
}

/** Returns whether two names differ in their ids and in at most one other segment. Another top folder has another use. */
export function areSiblings(left: string, right: string): boolean {
  const different = listDifferentSegments(left, right);
  return different !== undefined && different.length <= 1 && topFolderOf(left) === topFolderOf(right);
}

/** Returns the pattern of the first folder; empty for a name without one. */
export function topFolderOf(name: string): string {
  return toPattern(/^\/?[^/]+\//.exec(name)?.[0] ?? '');
}

export function parentOf(name: string): string {
  return name.slice(0, name.lastIndexOf('/') + 1);
}

/** Returns undefined for names of different depths. */
function listDifferentSegments(left: string, right: string): string[] | undefined {
  const segments = left.split('/');
  const others = right.split('/');
  if (segments.length !== others.length) return undefined;
  return segments.filter((segment, at) => !isSameSegment(segment, others[at] as string));
}

function isSameSegment(left: string, right: string): boolean {
  if (left === right || toPattern(left) === toPattern(right)) return true;
  const hasSimilarLength = left.length >= RANDOM_LENGTH_MIN && Math.abs(left.length - right.length) <= 1;
  return hasSimilarLength && /\d[a-z]/i.test(`${left} ${right}`);
}
