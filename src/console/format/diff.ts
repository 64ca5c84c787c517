/** A line-based diff of two texts. */
import { diffArrays } from 'diff';

type Line = readonly [sign: '=' | '-' | '+', text: string];

/** Maximum number of added and removed lines to search for. The time grows with the square of this number. */
const EDITS_MAX = 2000;
/** Maximum time to block the page. It also bounds long texts with many equal lines, for which each edit is slow. */
const TIMEOUT_MS = 1000;

/**
 * Returns the lines of both texts in order, aligned with Myers' algorithm. If a limit is exceeded, returns all old
 * lines as removed, followed by all new lines as added.
 */
export function diffLines(before: string, after: string): readonly Line[] {
  const [oldLines, newLines] = [before.split('\n'), after.split('\n')];
  const changes = diffArrays(oldLines, newLines, { maxEditLength: EDITS_MAX, timeout: TIMEOUT_MS });
  if (changes === undefined) return [...withSign('-', oldLines), ...withSign('+', newLines)];
  return changes.flatMap(({ added, removed, value }) => withSign(added ? '+' : removed ? '-' : '=', value));
}

function withSign(sign: Line[0], lines: readonly string[]): Line[] {
  return lines.map(line => [sign, line]);
}
