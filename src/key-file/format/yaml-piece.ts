/** Parses a piece of a YAML key file, and stops at its first mistake. The library would collect all of them. */
import { Composer, CST, type Document, type ErrorCode, Lexer, Parser } from 'yaml';
import { describeText, MAPPING_REMEDY } from './foreign-text.js';
import { describeInvisible, findMisplacedCharacter } from './invisible.js';
import { estimateLexemeBytes, type HeapEstimate } from './yaml-memory.js';

/** Throws the error for a problem at an offset of the piece. */
export type Fail = (offset: number, problem: string) => never;

/** A position as the composer reports it. */
type ErrorSource = number | readonly [number, ...number[]] | { readonly offset: number };

const DEPTH_MAX = 100;
/** The rest of a line such as `[red, #fff,`, which YAML takes for a comment. */
const COMMENTED_ELEMENTS = /^#\S.*[,[\]{}][ \t]*$/s;
/** The failsafe schema leaves every scalar as text. The library's check for duplicate keys takes quadratic time. */
const OPTIONS = { schema: 'failsafe', uniqueKeys: false, merge: false, resolveKnownTags: false } as const;

const QUOTE_REMEDY = 'write `key: value`, and put text with special characters in quotes';
const REMEDIES: Partial<Record<ErrorCode, string>> = {
  TAB_AS_INDENT: 'indent with spaces',
  BAD_INDENT: 'check the indentation, quotes and brackets',
  BAD_DQ_ESCAPE: 'write \\\\ for a backslash, or use single quotes',
  MISSING_CHAR: 'check the quotes, brackets and colons',
};

/** Returns the documents of a piece. Reading them may call `fail`. */
export function parsePiece(piece: string, heap: HeapEstimate, fail: Fail): Iterable<Document.Parsed> {
  let first: [offset: number, problem: string] | undefined;
  const onError = (source: ErrorSource, code: ErrorCode, message: string, isWarning = false): void => {
    if (isWarning) return;
    const offset = typeof source === 'number' ? source : 'offset' in source ? source.offset : source[0];
    // The composer catches what this function throws, and reports that as another error.
    first ??= [offset, describeError(piece, offset, code, message)];
    fail(...first);
  };
  function* checkTokens(tokens: Iterable<CST.Token>): Generator<CST.Token, void> {
    for (const token of tokens) {
      if (token.type === 'error') onError(token, 'UNEXPECTED_TOKEN', token.message);
      yield token;
    }
  }
  // The composer has no option for its error handler.
  const composer = Object.assign(new Composer(OPTIONS) as Pick<Composer, 'compose'>, { onError });
  return composer.compose(checkTokens(parseTokens(piece, heap, fail)), true, piece.length);
}

/** Fails for a document that is a list or a scalar, and begins at `offset`. */
export function failAsWrongShape(piece: string, offset: number, shape: 'a list' | 'the text', fail: Fail): never {
  const { found, remedy } = describeText(piece, offset);
  const described = remedy !== undefined ? found : shape === 'a list' ? shape : `${shape} ${found}`;
  return fail(offset, `expected a mapping, found ${described}; ${remedy ?? MAPPING_REMEDY}`);
}

function* parseTokens(piece: string, heap: HeapEstimate, fail: Fail): Generator<CST.Token, void> {
  const parser = new Parser();
  let previous = '';
  let expectsElement = false;
  for (const lexeme of new Lexer().lex(piece)) {
    const { offset, stack } = parser;
    const isScalar = previous === CST.SCALAR;
    const isBlock = isScalar && stack.at(-1)?.type === 'block-scalar';
    const isQuoted = !isBlock && /^["']/.test(lexeme);
    // The lexer marks some positions with a control character, which the text cannot contain.
    const isMarker = lexeme.length === 1 && lexeme < ' ';
    const misplaced = isQuoted || isMarker ? null : findMisplacedCharacter(lexeme, isBlock || lexeme.startsWith('#'));
    if (misplaced !== null) fail(offset + misplaced.index, describeInvisible(misplaced[0]));
    if (expectsElement && COMMENTED_ELEMENTS.test(lexeme)) fail(offset, 'text that begins with # needs quotes');
    if (!/^[ \t]/.test(lexeme)) expectsElement = lexeme === ',' || lexeme === '[' || lexeme === '{';
    heap.use(estimateLexemeBytes(lexeme), offset);
    yield* parser.next(lexeme);
    const [, root] = stack;
    if (root?.type === 'block-seq' || (root?.type === 'flow-collection' && root.start.source === '[')) {
      failAsWrongShape(piece, root.offset, 'a list', fail);
    }
    if (stack.length > DEPTH_MAX) fail(offset, `more than ${DEPTH_MAX} levels of nesting; quote the value`);
    previous = lexeme;
  }
  yield* parser.end();
}

function describeError(piece: string, offset: number, code: ErrorCode, message: string): string {
  const start = offset === 0 ? 0 : piece.lastIndexOf('\n', offset - 1) + 1;
  const indentation = /^ */.exec(piece.slice(start, offset))?.[0].length ?? 0;
  const { found, remedy } = describeText(piece, start + indentation);
  if (remedy !== undefined) return `found ${found}; ${remedy}`;
  return `invalid YAML (${message.slice(0, 120)}); ${REMEDIES[code] ?? QUOTE_REMEDY}`;
}
