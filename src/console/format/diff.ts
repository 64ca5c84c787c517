/** A line-based diff of two texts. */

export type Line = readonly [sign: '=' | '-' | '+', text: string];

/** Size limit for the comparison. For longer texts, all lines are shown as removed and then as added. */
const LINES_MAX = 2000;

/** Returns the lines of both texts in order, aligned by their longest common subsequence. */
export function diffLines(before: string, after: string): readonly Line[] {
  const [a, b] = [before.split('\n'), after.split('\n')];
  if (a.length * b.length > LINES_MAX ** 2) {
    return [...a.map((line): Line => ['-', line]), ...b.map((line): Line => ['+', line])];
  }
  const width = b.length + 1;
  const common = new Uint16Array((a.length + 1) * width);
  const at = (i: number, j: number): number => common[i * width + j] as number;
  for (let i = a.length - 1; i >= 0; i -= 1) {
    for (let j = b.length - 1; j >= 0; j -= 1) {
      common[i * width + j] = a[i] === b[j] ? at(i + 1, j + 1) + 1 : Math.max(at(i + 1, j), at(i, j + 1));
    }
  }
  const lines: Line[] = [];
  let [i, j] = [0, 0];
  while (i < a.length || j < b.length) {
    const [old, fresh] = [a[i], b[j]];
    if (old !== undefined && old === fresh) {
      lines.push(['=', old]);
      i += 1;
      j += 1;
    } else if (old !== undefined && (fresh === undefined || at(i + 1, j) >= at(i, j + 1))) {
      lines.push(['-', old]);
      i += 1;
    } else {
      lines.push(['+', fresh as string]);
      j += 1;
    }
  }
  return lines;
}
