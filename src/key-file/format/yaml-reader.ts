/**
 * Reads a key file in YAML. This module brings in the YAML library, so it must be loaded on demand.
 *
 * The library's syntax tree takes more than 50 times the memory of its text. The text is therefore parsed in pieces that
 * end between two top-level entries, and the size of a piece is limited.
 */
import { Composer, CST, type Document, isMap, isScalar, Lexer, Parser, type YAMLError } from 'yaml';
import type { KeyFileBuilder } from './entries.js';
import { createLineFinder } from './text.js';
import { type Fail, YamlValues } from './yaml-values.js';

const PIECE_LENGTH = 32 * 1024;
const PIECE_LENGTH_MAX = 16 * 1024 * 1024;
const PIECE_TOKENS_MAX = 1_500_000;
const DEPTH_MAX = 100;
/** A line that is not indented begins an entry, unless it is a comment or continues a list or an explicit key. */
const ENTRY_START = /\n[^\s#:,\]}.%-]/g;
/** The entries of a top-level mapping in braces need no indentation. */
const FIRST_CONTENT = /^(?!%)(?:---)?[ \t]*([^\s#-])/m;

const QUOTE_REMEDY = 'write `key: value`, and put text with special characters in quotes';
const REMEDIES: Partial<Record<YAMLError['code'], string>> = {
  TAB_AS_INDENT: 'indent with spaces',
  BAD_INDENT: 'check the indentation, quotes and brackets',
  BAD_DQ_ESCAPE: 'write \\\\ for a backslash, or use single quotes',
  MISSING_CHAR: 'check the quotes, brackets and colons',
};

/** Adds the entries of a YAML text to `file`. */
export function readYaml(text: string, file: KeyFileBuilder): void {
  const lineAt = createLineFinder(text);
  let start = 0;
  const fail = (offset: number, problem: string): never => file.fail(lineAt(start + offset), problem);
  const values = new YamlValues(fail);
  const canSplit = FIRST_CONTENT.exec(text)?.[1] !== '{';
  let [hasContent, hasEnded] = [false, false];
  while (start < text.length) {
    ENTRY_START.lastIndex = start + PIECE_LENGTH;
    const end = canSplit && ENTRY_START.test(text) ? ENTRY_START.lastIndex - 1 : text.length;
    const piece = text.slice(start, end);
    let isFirst = true;
    for (const { contents, errors, directives } of parsePiece(piece, fail)) {
      const [error] = errors;
      if (error) fail(error.pos[0], describeError(error.code, error.message));
      hasEnded ||= hasContent && !isFirst;
      if (contents !== null && !(isScalar(contents) && contents.range[0] === contents.range[1])) {
        if (hasEnded) fail(contents.range[0], 'a second YAML document begins here; remove the --- or ... before it');
        if (!isMap(contents)) return fail(contents.range[0], 'expected a mapping; write one `key: value` on each line');
        for (const pair of contents.items) {
          const { key, value } = values.toEntry(pair, piece);
          file.add(key, value, lineAt(start + pair.key.range[0]));
        }
        hasContent = true;
      }
      hasEnded ||= hasContent && directives.docEnd;
      isFirst = false;
    }
    start = end;
  }
  // The output of a failed command is empty, and an import of it could delete every key.
  if (!hasContent) file.fail(undefined, 'the file is empty; write one `key: value` on each line, or {} for no keys');
}

function parsePiece(piece: string, fail: Fail): Iterable<Document.Parsed> {
  const parser = new Parser();
  function* parseTokens(): Generator<CST.Token, void> {
    let count = 0;
    for (const lexeme of new Lexer().lex(piece)) {
      if (++count > PIECE_TOKENS_MAX || parser.offset + lexeme.length > PIECE_LENGTH_MAX) {
        fail(parser.offset, 'this entry is too large for YAML; split it, or write the file as JSON');
      }
      if (parser.stack.length > DEPTH_MAX)
        fail(parser.offset, `more than ${DEPTH_MAX} levels of nesting; quote the value`);
      if (lexeme.startsWith('"') && lexeme.includes('\\')) checkEscapes(lexeme, parser.offset, fail);
      yield* parser.next(lexeme);
    }
    yield* parser.end();
  }
  // The failsafe schema leaves every scalar as text. The library's check for duplicate keys takes quadratic time.
  const options = { schema: 'failsafe', uniqueKeys: false, merge: false, resolveKnownTags: false } as const;
  return new Composer(options).compose(parseTokens(), true, piece.length);
}

/** Stops at the first invalid escape. The composer would collect an error, with its stack, for each one. */
function checkEscapes(source: string, offset: number, fail: Fail): void {
  CST.resolveAsScalar({ type: 'double-quoted-scalar', source, offset, indent: 0 }, true, (at, code, message) =>
    fail(at, describeError(code, message)),
  );
}

function describeError(code: YAMLError['code'], message: string): string {
  return `invalid YAML (${message.slice(0, 120)}); ${REMEDIES[code] ?? QUOTE_REMEDY}`;
}
