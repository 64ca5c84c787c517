/**
 * Parses YAML as kubectl does. The library supplies only the syntax tree, because its own values differ from those of
 * kubectl's go-yaml in numbers, booleans, tags, repeated keys and merge keys.
 */

import { Composer, CST, isAlias, isMap, isScalar, isSeq, Lexer, type ParsedNode, Parser, type Scalar } from 'yaml';
import { escapeCodePoint } from '../../base/escape.js';
import type { Document } from './documents.js';
import { isJsonObject } from './json.js';
import { GET_KUBECTL, invalidManifest, NESTED_TOO_DEEPLY } from './manifest.js';

type Fail = (offset: number, problem: string) => never;

const COMPOSER_OPTIONS = { schema: 'failsafe', resolveKnownTags: false, uniqueKeys: false } as const;
/** go-yaml accepts a comment directly after a quote or a bracket. */
const TOLERATED_ERROR = /^Comments must be separated/;
/** go-yaml rejects control characters. U+2028 and U+2029 end a line for it, which has no effect inside a quoted word. */
const UNREADABLE = /[^\t\n\x20-\x7e\xa0-\u2027\u202a-\ufffd]/;
const SEPARATOR_IN_WORD = /(?<=\S)[\u2028\u2029](?=\S)/g;
const ESCAPE = /\\(?:\n(?:[ \t]*\n)*|.)/g;
/** A stack overflow in the library can abort the process. */
const DEPTH_MAX = 500;
/** About 300,000 lines with one field each. The syntax tree takes some hundred bytes for each lexeme. */
const LEXEMES_MAX = 2_000_000;
/** The characters to which the aliases of a document may expand it. */
const EXPANSION_MAX = 32 * 1024 * 1024;

const NULL = /^(|~|null|Null|NULL)$/;
const BOOLEAN = /^(?:(true|True|TRUE)|false|False|FALSE)$/;
const OLD_BOOLEAN = /^(?:([yY]|yes|Yes|YES|on|On|ON)|[nN]|no|No|NO|off|Off|OFF)$/;
const INTEGER = /^([-+]?)(?:(0x[\da-f]+|0o[0-7]+|0b[01]+|0|[1-9]\d*)|0([0-7]+))$/i;
const FLOAT = /^[-+]?(\.\d+|\d+(\.\d*)?)(e[-+]?\d+)?$/i;
const NOT_FINITE = /^([-+]?\.(inf|Inf|INF)|\.(nan|NaN|NAN))$/;
/** kustomize rewrites a timestamp, unless it has whole seconds and a time zone. */
const REWRITTEN_TIME = /^(?!\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(Z|[-+](?!00:00)\d\d:\d\d)$)\d{4}-\d\d?-\d\d?($|[Tt ]\d\d?:)/;
const TAG_PREFIX = 'tag:yaml.org,2002:';
const TYPES_BY_TAG: Readonly<Record<string, readonly string[]>> = {
  [`${TAG_PREFIX}null`]: ['object'],
  [`${TAG_PREFIX}bool`]: ['boolean'],
  [`${TAG_PREFIX}int`]: ['bigint'],
  [`${TAG_PREFIX}float`]: ['bigint', 'number'],
};

/**
 * Returns the value of a document. `isKustomized` selects the dialect of kustomize, in which `yes` is a string and a
 * merge key overrides no other key. Throws StartError.
 */
export function parseYaml({ file, line, lines }: Document, isKustomized = false): unknown {
  const text = `${lines.join('\n').replace(/[\r\x85]/g, '\n')}\n`;
  const fail: Fail = (offset, problem) => {
    const before = text.slice(0, Math.min(offset, text.length - 1));
    throw invalidManifest(`${file}:${line + before.split('\n').length - 1}`, problem);
  };
  const unreadable = UNREADABLE.exec(text.replace(SEPARATOR_IN_WORD, ' '));
  if (unreadable) {
    const escaped = escapeCodePoint(unreadable[0]);
    fail(unreadable.index, `invalid YAML: an invisible character; remove it, or write "${escaped}" in double quotes`);
  }
  const [document, second] = new Composer(COMPOSER_OPTIONS).compose(parseTokens(text, fail));
  const error = document?.errors.find(({ message }) => !TOLERATED_ERROR.test(message));
  if (error) fail(error.pos[0], `invalid YAML or JSON: ${error.message}; check the indentation and the quotes`);
  if (second) fail(second.range[0], 'invalid YAML: a second document begins; end the lines with line feeds');
  return new ValueReader(fail, isKustomized).read(document?.contents ?? null);
}

/** Parses the text, and corrects the lexemes that go-yaml delimits or unescapes in another way. */
function* parseTokens(text: string, fail: Fail): Generator<CST.Token> {
  const parser = new Parser();
  const lexemes: string[] = [];
  for (const lexeme of createLexer().lex(text)) {
    if (lexemes.push(lexeme) > LEXEMES_MAX)
      fail(0, 'an object has too many values for YAML; split it, or write it as JSON');
  }
  for (let at = 0; at < lexemes.length; at += 1) {
    let lexeme = lexemes[at] as string;
    const isScalarText = lexemes[at - 1] === CST.SCALAR;
    if (parser.stack.some(({ type }) => type === 'flow-collection')) {
      const following = lexemes.slice(at + 1, at + 5).filter(next => next !== CST.SCALAR && next !== '');
      if (isScalarText ? lexeme.startsWith('?') : lexeme.startsWith('!') && following[0] === ',') {
        fail(parser.offset, `invalid YAML: ${lexeme} is not text between brackets; add quotes`);
      }
      // The colon in `[a:]` is part of the text.
      if (isScalarText && /^:[,\]}]/.test(following.join(''))) {
        lexeme += ':';
        at = lexemes.indexOf(following[1] as string, at + 1) - 1;
      }
    }
    if (!isScalarText && lexeme.startsWith('"')) lexeme = lexeme.replace(ESCAPE, correctEscape);
    yield* parser.next(lexeme);
    if (parser.stack.length > DEPTH_MAX) fail(parser.offset, NESTED_TOO_DEEPLY);
  }
  yield* parser.end();
}

/** The library lacks `\'`, and folds the empty lines after an escaped line break. */
function correctEscape(sequence: string): string {
  return sequence === "\\'" ? "'" : sequence.replace(/(?<=\n)[ \t]*\n/g, '\\n\\\n');
}

/** go-yaml needs no indentation between quotes or brackets. The library has no option, so this wraps its states. */
function createLexer(): Lexer {
  const lexer = new Lexer();
  for (const name of ['parseQuotedScalar', 'parseFlowCollection']) {
    const parse: () => Generator<string, unknown> = Reflect.get(lexer, name);
    Reflect.set(lexer, name, function* (this: { indentNext: number }) {
      const { indentNext } = this;
      this.indentNext = 0;
      const state = yield* parse.call(this);
      this.indentNext = indentNext;
      return state;
    });
  }
  return lexer;
}

class ValueReader {
  readonly #fail: Fail;
  readonly #isKustomized: boolean;
  readonly #anchors = new Map<string, { readonly value: unknown; readonly size: number }>();
  /** The characters that aliases have added so far. */
  #expansion = 0;

  constructor(fail: Fail, isKustomized: boolean) {
    this.#fail = fail;
    this.#isKustomized = isKustomized;
  }

  read(node: ParsedNode | null): unknown {
    const value = this.#readAnchored(node);
    if (typeof value !== 'bigint') return value;
    return Number.isSafeInteger(Number(value)) || BigInt.asIntN(64, value) !== value ? Number(value) : value;
  }

  /** Every integer is still a bigint here, because a key's text depends on whether it is one. */
  #readAnchored(node: ParsedNode | null): unknown {
    if (node === null) return null;
    const [start, end] = node.range;
    if (isAlias(node)) {
      const { value, size } =
        this.#anchors.get(node.source) ??
        this.#fail(start, `invalid YAML: unknown anchor '${node.source}'; define it before its aliases, or add quotes`);
      this.#expansion += size;
      if (this.#expansion > EXPANSION_MAX) this.#fail(start, 'the aliases expand to more than 32 MiB; use fewer');
      return value;
    }
    const before = this.#expansion;
    if (node.anchor) this.#anchors.delete(node.anchor);
    const value = this.#readContent(node);
    if (node.anchor) this.#anchors.set(node.anchor, { value, size: end - start + this.#expansion - before });
    return value;
  }

  #readContent(node: ParsedNode): unknown {
    if (isSeq(node)) return node.items.map(item => this.read(item as ParsedNode));
    if (!isMap(node)) return this.#readScalar(node as Scalar.Parsed);
    const entries: [string, unknown][] = [];
    for (const { key, value } of node.items) {
      if (isScalar(key) && key.type === 'PLAIN' && key.source === '<<') {
        const sources = [this.read(value)].flat().reverse();
        if (!sources.every(isJsonObject)) return this.#fail(key.range[0], 'invalid YAML: << must have mappings');
        entries[this.#isKustomized ? 'unshift' : 'push'](...sources.flatMap(Object.entries));
      } else entries.push([this.#readKey(key), this.read(value)]);
    }
    return Object.fromEntries(entries);
  }

  #readKey(node: ParsedNode): string {
    const key = this.#readAnchored(node);
    if (typeof key === 'object') this.#fail(node.range[0], 'invalid YAML: a key is null or a collection; add quotes');
    return typeof key === 'number' ? formatFloat32(key) : String(key);
  }

  #readScalar({ source, type, tag, range: [start] }: Scalar.Parsed): unknown {
    if (tag === `${TAG_PREFIX}binary`) return Buffer.from(source, 'base64').toString();
    const types = TYPES_BY_TAG[tag ?? ''];
    if (tag ? types === undefined : type !== 'PLAIN') return source;
    if (NOT_FINITE.test(source)) this.#fail(start, `JSON has no number ${source}; add quotes`);
    if (this.#isKustomized && REWRITTEN_TIME.test(source)) {
      this.#fail(start, `cannot convert the time ${source} without kubectl; add quotes, or ${GET_KUBECTL}`);
    }
    const value = this.#isKustomized && OLD_BOOLEAN.test(source) ? source : resolvePlain(source);
    if (types?.includes(typeof value) === false) this.#fail(start, `invalid YAML: ${source} lacks the type of its tag`);
    return typeof value === 'bigint' && types?.includes('number') ? Number(value) : value;
  }
}

/** Returns the value of a scalar without quotes. */
function resolvePlain(text: string): unknown {
  if (NULL.test(text)) return null;
  const boolean = BOOLEAN.exec(text) ?? OLD_BOOLEAN.exec(text);
  if (boolean) return boolean[1] !== undefined;
  const number = text.replace(/^[-+\d]/.test(text) ? /_/g : /(?<=\d)_(?=\d)/g, '');
  const [, sign, digits, octal] = INTEGER.exec(number) ?? [];
  if (sign !== undefined) {
    const integer = BigInt(digits ?? `0o${octal}`) * (sign === '-' ? -1n : 1n);
    if (integer === (sign ? BigInt.asIntN(64, integer) : BigInt.asUintN(64, integer))) return integer;
  }
  return FLOAT.test(number) && Number.isFinite(Number(number)) ? Number(number) : text;
}

/** Returns the shortest text that identifies the nearest 32-bit float, in Go's notation. */
function formatFloat32(value: number): string {
  const texts = Array.from({ length: 9 }, (_, digits) => Math.fround(value).toExponential(digits));
  const text = texts.find(each => Math.fround(Number(each)) === Math.fround(value)) as string;
  if (text.endsWith('Infinity')) return text.replace('Infinity', '.inf');
  return /e(\+[0-5]|-[1-4])$/.test(text) ? String(Number(text)) : text.replace(/(?<=e.)\d$/, '0$&');
}
