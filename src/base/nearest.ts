/**
 * Suggests the closest valid name for a mistyped flag, subcommand or option.
 *
 *     nearest('member', ['members', 'ports'])      'members'
 */

/** Minimum length for a name to count as a prefix of another. */
const PREFIX_LENGTH_MIN = 3;

/** Returns the name with the smallest edit distance to `word`, or undefined if none is close enough. */
export function nearest(word: string, names: Iterable<string>): string | undefined {
  const wanted = normalize(word);
  let best: string | undefined;
  let bestDistance = Number.POSITIVE_INFINITY;
  for (const name of names) {
    const other = normalize(name);
    const [short, long] = wanted.length < other.length ? [wanted, other] : [other, wanted];
    const isPrefix = short.length >= PREFIX_LENGTH_MIN && long.startsWith(short);
    const distanceMax = Math.max(1, Math.floor(long.length / 3));
    // The distance is at least the difference in length, and computing it for a huge word takes seconds.
    if (!isPrefix && long.length - short.length > distanceMax) continue;
    const distance = isPrefix ? 1 : editDistance(wanted, other);
    if (distance >= bestDistance || distance > distanceMax) continue;
    best = name;
    bestDistance = distance;
  }
  return best;
}

/** Returns `; did you mean X?` to append to an error message, or an empty string if no name is close. */
export function didYouMean(word: string, names: Iterable<string>): string {
  const name = nearest(word, names);
  return name === undefined ? '' : `; did you mean ${name}?`;
}

/** Normalizes a name, so that `dataDir`, `data-dir` and `DATA_DIR` are equal. */
function normalize(name: string): string {
  return name.toLowerCase().replaceAll(/[-_]/g, '');
}

/** Counts insertions, deletions, substitutions and adjacent transpositions (optimal string alignment). */
function editDistance(left: string, right: string): number {
  let beforeLast: number[] = [];
  let last = Array.from({ length: right.length + 1 }, (_, at) => at);
  for (let i = 1; i <= left.length; i++) {
    const row = [i];
    for (let j = 1; j <= right.length; j++) {
      const isSame = left[i - 1] === right[j - 1];
      let distance = Math.min(row[j - 1]! + 1, last[j]! + 1, last[j - 1]! + (isSame ? 0 : 1));
      const isSwap = i > 1 && j > 1 && left[i - 1] === right[j - 2] && left[i - 2] === right[j - 1];
      if (isSwap) distance = Math.min(distance, beforeLast[j - 2]! + 1);
      row.push(distance);
    }
    beforeLast = last;
    last = row;
  }
  return last[right.length]!;
}
