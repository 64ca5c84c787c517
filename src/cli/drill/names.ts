/** Compares the names of keys and ranges, which may contain generated ids. Pure. */

/** Minimum length of a random name, which can lack digits by chance. */
const RANDOM_LENGTH_MIN = 5;

/** Replaces the ids in a name: `jobs/17` and `jobs/3f2a` have the pattern `jobs/#`. */
export function toPattern(name: string): string {
  return name.replace(/[a-z\d]+/gi, word =>
    /^[a-f\d]{4,}$|^[a-f]*\d+$|\d[a-z]/i.test(word) ? '#' : word.replace(/\d+$/, '#'),
  );
}

/** Returns whether two names differ only in their ids. */
export function differInIds(left: string, right: string): boolean {
  return listDifferentSegments(left, right)?.length === 0;
}

/** Returns whether two names differ in their ids and in at most one other segment, which is not their top folder. */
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
