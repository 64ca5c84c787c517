/**
 * Reads a key file in YAML. This module brings in the YAML library, so it must be loaded on demand.
 *
 * The library's syntax tree is far larger than its text. The text is therefore parsed in pieces that end between two
 * top-level entries.
 */
import { isMap, isScalar } from 'yaml';
import type { KeyFileBuilder, WrittenEntry } from './entries.js';
import { createLineFinder } from './text.js';
import { CHARACTER_BYTES, ENTRY_BYTES, HeapEstimate } from './yaml-memory.js';
import { type Fail, failAsWrongShape, parsePiece } from './yaml-piece.js';
import { YamlValues } from './yaml-values.js';

const PIECE_LENGTH = 32 * 1024;
/** A line that is not indented begins an entry, unless it is a comment or continues a list or an explicit key. */
const ENTRY_START = /\n[^\s#:,\]}.%-]/g;
/** The entries of a top-level mapping in braces need no indentation. */
const FIRST_CONTENT = /^(?!%)(?:---)?[ \t]*([^\s#-])/m;

/** Yields the entries of a YAML text. Fails through `file`. */
export function* readYaml(text: string, file: KeyFileBuilder): Generator<WrittenEntry, void> {
  const findLine = createLineFinder(text);
  let start = 0;
  const lineAt = (offset: number): number => findLine(start + offset);
  const fail: Fail = (offset, problem) => file.fail(lineAt(offset), problem);
  const heap = new HeapEstimate(offset =>
    fail(offset, 'this entry is too large for YAML; split it, or write the file as JSON'),
  );
  heap.retain(CHARACTER_BYTES * text.length, 0);
  const values = new YamlValues({ file, heap, fail, lineAt });
  const canSplit = FIRST_CONTENT.exec(text)?.[1] !== '{';
  let hasContent = false;
  let hasEnded = false;
  while (start < text.length) {
    ENTRY_START.lastIndex = start + PIECE_LENGTH;
    const end = canSplit && ENTRY_START.test(text) ? ENTRY_START.lastIndex - 1 : text.length;
    const piece = text.slice(start, end);
    let isFirst = true;
    for (const { contents, directives } of parsePiece(piece, heap, fail)) {
      hasEnded ||= hasContent && !isFirst;
      if (contents !== null && !(isScalar(contents) && contents.range[0] === contents.range[1])) {
        if (hasEnded) fail(contents.range[0], 'a second YAML document begins here; remove the --- or ... before it');
        if (!isMap(contents)) return failAsWrongShape(piece, contents.range[0], 'the text', fail);
        const treeBytes = heap.temporary;
        for (const pair of contents.items) {
          heap.retain(ENTRY_BYTES, pair.key.range[0]);
          yield values.toEntry(pair, piece);
          heap.temporary = treeBytes;
        }
        hasContent = true;
      }
      hasEnded ||= hasContent && directives.docEnd;
      isFirst = false;
    }
    heap.temporary = 0;
    start = end;
  }
  // The output of a failed command is empty, and an import of it could delete every key.
  if (!hasContent) file.fail(undefined, 'the file is empty; write one `key: value` on each line, or {} for no keys');
  values.checkAnchors();
}
