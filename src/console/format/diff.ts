/** Compares two values line by line, so that any difference between them is visible. */
import { diffArrays } from 'diff';
import { equalBytes } from '../../base/bytes.js';
import { escapeCodePoint } from '../../base/escape.js';
import { plural } from '../../base/prose.js';
import { formatHexRow, formatValue, HEX_ROW_BYTES, type ValueFormat } from './values.js';

/** A line of a diff. The sign `…` stands for unchanged lines that are left out. */
export interface DiffLine {
  readonly sign: '=' | '-' | '+' | '…';
  /** The text of the line. `changed` is the part that differs from the corresponding line of the other value. */
  readonly parts: readonly [head: string, changed?: string, tail?: string];
}

/** The difference between two values. */
export interface Diff {
  /** The format in which the values are compared. */
  readonly format: ValueFormat['name'];
  readonly lineCount: number;
  /** Returns the first `count` lines. */
  formatLines(count: number): DiffLine[];
}

/** One side of a comparison. `object` is its YAML, if it is from Kubernetes. */
interface Side {
  readonly bytes: Uint8Array;
  readonly object?: string | undefined;
}

/** Consecutive lines that are unchanged, or that are replaced. The numbers count lines. */
interface Block {
  readonly isSame: boolean;
  readonly oldCount: number;
  readonly newCount: number;
}

/** A line of the diff, with its index and that of the corresponding line, or a number of omitted lines. */
type Row = readonly [sign: DiffLine['sign'], index: number, otherIndex?: number | undefined];

/** Maximum number of added and removed lines to search for. The time grows with the square of this number. */
const EDITS_MAX = 2000;
/** Maximum time to block the page. It also bounds long texts with many equal lines, for which each edit is slow. */
const TIMEOUT_MS = 1000;
/** A longer value has its unchanged lines left out, except for those around a change. */
const FULL_LINES_MAX = 200;
const CONTEXT_LINES = 3;
/** Maximum number of replaced lines that precede their replacements, so that both are on the screen. */
const GROUP_LINES_MAX = 20;
/** Maximum length of the unchanged text on either side of a change within a line. */
const CONTEXT_CHARACTERS = 200;

/**
 * Returns the difference between two values, or undefined if they are identical. The format is the first one, starting
 * with `preferred`, that both values have and in which they differ.
 */
export function diffValues(before: Side, after: Side, preferred: ValueFormat['name']): Diff | undefined {
  if (equalBytes(before.bytes, after.bytes)) return undefined;
  const oldFormats = formatValue(before.bytes, before.object);
  const newFormats = formatValue(after.bytes, after.object);
  const first = newFormats.findIndex(({ name }) => name === preferred);
  for (const { name, text } of newFormats.slice(Math.max(0, first))) {
    const oldText = oldFormats.find(old => old.name === name)?.text;
    if (name !== 'Hex' && oldText !== undefined && oldText !== text) return diffTexts(name, oldText, text);
  }
  return diffBytes(before.bytes, after.bytes);
}

/** Aligns the lines with Myers' algorithm, or by their position if that exceeds a limit. */
function diffTexts(format: Diff['format'], before: string, after: string): Diff {
  const oldLines = before.split('\n');
  const newLines = after.split('\n');
  const blocks: Block[] = [];
  const changes = diffArrays(oldLines, newLines, { maxEditLength: EDITS_MAX, timeout: TIMEOUT_MS });
  for (const { added, removed, count } of changes ?? []) {
    append(blocks, { isSame: !added && !removed, oldCount: added ? 0 : count, newCount: removed ? 0 : count });
  }
  const isSame = (at: number): boolean => oldLines[at] === newLines[at];
  const aligned = changes === undefined ? alignByPosition(oldLines.length, newLines.length, isSame) : blocks;
  return createDiff(format, aligned, ([sign, index, otherIndex]) => {
    const [own, others] = sign === '-' ? [oldLines, newLines] : [newLines, oldLines];
    const line = own[index] as string;
    if (sign === '=') return [clipEnd(line)];
    return otherIndex === undefined ? [revealLine(line)] : markChange(line, others[otherIndex] as string);
  });
}

/** Compares the rows of two complete hex dumps. */
function diffBytes(before: Uint8Array, after: Uint8Array): Diff {
  const countRows = ({ length }: Uint8Array): number => Math.ceil(length / HEX_ROW_BYTES);
  const readRow = (bytes: Uint8Array, at: number) => bytes.subarray(at * HEX_ROW_BYTES, (at + 1) * HEX_ROW_BYTES);
  const isSame = (at: number): boolean => equalBytes(readRow(before, at), readRow(after, at));
  const blocks = alignByPosition(countRows(before), countRows(after), isSame);
  return createDiff('Hex', blocks, ([sign, at]) => [formatHexRow(sign === '-' ? before : after, at * HEX_ROW_BYTES)]);
}

function alignByPosition(oldLength: number, newLength: number, isSame: (at: number) => boolean): Block[] {
  const blocks: Block[] = [];
  for (let at = 0; at < Math.max(oldLength, newLength); at += 1) {
    append(blocks, { isSame: isSame(at), oldCount: Number(at < oldLength), newCount: Number(at < newLength) });
  }
  return blocks;
}

/** Appends a block, or extends the last one if it is of the same kind. */
function append(blocks: Block[], { isSame, oldCount, newCount }: Block): void {
  const last = blocks.at(-1)?.isSame === isSame ? blocks.pop() : undefined;
  blocks.push({ isSame, oldCount: oldCount + (last?.oldCount ?? 0), newCount: newCount + (last?.newCount ?? 0) });
}

/** Lines are formatted only on request, because a diff can have millions. */
function createDiff(
  format: Diff['format'],
  blocks: readonly Block[],
  formatRow: (row: Row) => DiffLine['parts'],
): Diff {
  let lineCount = 0;
  for (const _ of listRows(blocks)) lineCount += 1;
  const formatLines = (count: number): DiffLine[] => {
    const lines: DiffLine[] = [];
    for (const row of listRows(blocks)) {
      if (lines.length === count) break;
      lines.push({ sign: row[0], parts: row[0] === '…' ? [plural(row[1], 'unchanged line')] : formatRow(row) });
    }
    return lines;
  };
  return { format, lineCount, formatLines };
}

function* listRows(blocks: readonly Block[]): Generator<Row> {
  const isAbridged = blocks.reduce((sum, { newCount }) => sum + newCount, 0) > FULL_LINES_MAX;
  let oldStart = 0;
  let newStart = 0;
  for (const block of blocks) {
    yield* block.isSame ? listSameRows(block, newStart, isAbridged) : listChangedRows(block, oldStart, newStart);
    oldStart += block.oldCount;
    newStart += block.newCount;
  }
}

function* listSameRows({ newCount }: Block, start: number, isAbridged: boolean): Generator<Row> {
  const omitted = isAbridged ? newCount - 2 * CONTEXT_LINES : 0;
  for (let at = 0; at < newCount; at += 1) {
    if (at === CONTEXT_LINES && omitted > 1) {
      yield ['…', omitted];
      at += omitted;
    }
    yield ['=', start + at];
  }
}

function* listChangedRows({ oldCount, newCount }: Block, oldStart: number, newStart: number): Generator<Row> {
  for (let from = 0; from < Math.max(oldCount, newCount); from += GROUP_LINES_MAX) {
    const to = from + GROUP_LINES_MAX;
    for (let at = from; at < Math.min(to, oldCount); at += 1) {
      yield ['-', oldStart + at, at < newCount ? newStart + at : undefined];
    }
    for (let at = from; at < Math.min(to, newCount); at += 1) {
      yield ['+', newStart + at, at < oldCount ? oldStart + at : undefined];
    }
  }
}

/** Splits a line around the part that differs from `other`, and makes that part visible. */
function markChange(line: string, other: string): DiffLine['parts'] {
  const shared = Math.min(line.length, other.length);
  let head = 0;
  while (head < shared && line[head] === other[head]) head += 1;
  if (splitsCharacter(line, head)) head -= 1;
  let tail = 0;
  while (head + tail < shared && line.at(-1 - tail) === other.at(-1 - tail)) tail += 1;
  if (tail > 0 && splitsCharacter(line, line.length - tail)) tail -= 1;
  const show = (text: string, hidden: RegExp): string => text.slice(head, text.length - tail).replace(hidden, reveal);
  // An accented letter can be one character or two, and a text can contain what looks like an escape.
  const looksSame = line.normalize() === other.normalize() || show(line, INVISIBLE) === show(other, INVISIBLE);
  const changed = show(line, looksSame ? /[^!-~]|\\/gu : INVISIBLE);
  return [clipStart(line.slice(0, head)), changed, clipEnd(line.slice(line.length - tail))];
}

/** Characters without a glyph, and every space but a single one between two words. */
const INVISIBLE = /[^\S ]|[\p{C}\p{Default_Ignorable_Code_Point}\u2800]|(?<!\S) | (?!\S)/gu;
const SYMBOLS: Readonly<Record<string, string>> = { ' ': '·', '\t': '\\t', '\r': '\\r' };

const reveal = (character: string): string => SYMBOLS[character] ?? escapeCodePoint(character);

/** Makes the characters of an added or removed line visible, except for the spaces that indent its text. */
function revealLine(line: string): string {
  const start = Math.max(0, line.search(/[^ ]/));
  return line.slice(0, start) + line.slice(start).replace(INVISIBLE, reveal);
}

/** Returns whether `at` is the second half of a surrogate pair. */
const splitsCharacter = (text: string, at: number): boolean => /[\udc00-\udfff]/.test(text.charAt(at));

function clipStart(text: string): string {
  const start = text.length - CONTEXT_CHARACTERS;
  return start <= 0 ? text : `…${text.slice(start + Number(splitsCharacter(text, start)))}`;
}

function clipEnd(text: string): string {
  const end = CONTEXT_CHARACTERS;
  return text.length <= end ? text : `${text.slice(0, end - Number(splitsCharacter(text, end)))}…`;
}
