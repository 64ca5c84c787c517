/**
 * Converts YAML nodes to what is stored: a scalar to its text as typed, and a mapping or list to JSON. Every node at
 * every depth passes the same checks for text that YAML has taken for syntax.
 */
import { isAlias, isCollection, isMap, isScalar, type Pair, type ParsedNode, type Scalar, type YAMLMap } from 'yaml';
import { KEY_FILE_BYTES_MAX, type KeyFileBuilder, type WrittenEntry } from './entries.js';
import { checkKeyText, checkValueText } from './invisible.js';
import { parseBase64 } from './text.js';
import { singleQuote } from './write.js';
import { CHARACTER_BYTES, FIELD_BYTES, type HeapEstimate } from './yaml-memory.js';
import type { Fail } from './yaml-piece.js';

/** A converted node. It does not refer to the syntax tree, so that an anchor does not keep its piece in memory. */
interface Value {
  /** The text or bytes of a scalar, or the JSON of a collection. */
  readonly stored: string | Uint8Array;
  /** `literal` is a scalar without quotes, which within a collection may be a number, a boolean or null. */
  readonly kind: 'literal' | 'string' | 'collection';
  /** The JSON of each field of a mapping, for merge keys. */
  readonly fields?: ReadonlyMap<string, string> | undefined;
  /** The elements of a list of mappings, for merge keys. */
  readonly elements?: readonly Value[];
}

/** The file that is being read. Offsets refer to its current piece. */
interface Context {
  readonly file: KeyFileBuilder;
  readonly heap: HeapEstimate;
  readonly fail: Fail;
  readonly lineAt: (offset: number) => number;
}

type ParsedPair = Pair<ParsedNode, ParsedNode | null>;

const STANDARD_TAG = /^tag:yaml\.org,2002:(str|binary|int|float|bool|null|map|seq)$/;
const JSON_NUMBER = /^-?(0|[1-9]\d*)(\.\d+)?([eE][+-]?\d+)?$/;
const BOOLEAN = /^(true|True|TRUE|false|False|FALSE)$/;
const NULL = /^(|~|null|Null|NULL)$/;
/** The library allows any name, also that in `&copy; 2024`. Other parsers do not. */
const ANCHOR_NAME = /^[\p{L}\p{N}_./-]+$/u;
/** A comment without a space after its marks, in the place of a value. */
const ATTACHED_COMMENT = /[ \t]*(?!#+[ \t]+\S)#\S/y;
/** The same after unquoted text, or marks that end the line. */
const CUTTING_COMMENT = /[ \t]+(?!#+[ \t]+\S)#.*/y;
/** The numbers of YAML's core schema, which include `0755`, `0x1F` and `.5`. */
const YAML_NUMBER = /^([+-]?(\.\d+|\d+(\.\d*)?)([eE][+-]?\d+)?|0o[0-7]+|0x[\da-fA-F]+)$/;
const BLOCK_HEADER = /^\S+/;
const QUOTED_LENGTH_MAX = 100;
/** Word processors and chat programs replace straight quotes. */
const IN_CURLY_QUOTES = /^[\u2018-\u201f].*[\u2018-\u201f]$/;
/** The JSON of a collection exists as its parts, as their concatenation, and in one piece. */
const JSON_COPIES = 3;

/** Converts the entries of one file. They must be passed in the file's order, because an alias follows its anchor. */
export class YamlValues {
  readonly #anchors = new Map<string, Value>();
  /** The anchors that precede unquoted text and have no alias yet. */
  readonly #unusedAnchors = new Map<string, { readonly line: number; readonly quoted: string }>();
  readonly #context: Context;
  readonly #fail: Fail;
  #piece = '';
  /** The size of all that aliases have repeated. A few lines of them can expand exponentially. */
  #repeatedLength = 0;

  constructor(context: Context) {
    this.#context = context;
    this.#fail = context.fail;
  }

  /** Returns the entry for a top-level pair. `piece` is the text that its offsets refer to. */
  toEntry(pair: ParsedPair, piece: string): WrittenEntry {
    this.#piece = piece;
    const [start] = pair.key.range;
    const line = this.#context.lineAt(start);
    const { key, value } = this.#convertPair(pair);
    if (isMergeKey(key) && value.kind === 'collection') {
      this.#fail(start, "<< merges only within a value; list the keys, or write '<<' for a key of that name");
    }
    return { key: key.stored, value: value.stored, isCollection: value.kind === 'collection', line };
  }

  /** Fails for an anchor that may be the first word of a text, as in `password: &x7 Tq`. Call it last. */
  checkAnchors(): void {
    for (const name of this.#unusedAnchors.keys()) this.#checkAnchor(name);
  }

  #checkAnchor(name: string): void {
    const { line, quoted } = this.#unusedAnchors.get(name) ?? {};
    if (quoted === undefined) return;
    const problem = `&${name.slice(0, 60)} is an anchor that no alias uses`;
    this.#context.file.fail(line, `${problem}; remove it, or if it is part of the text, write ${quoted}`);
  }

  #convertPair(pair: ParsedPair): Record<'key' | 'value', Value> {
    const [start, end] = pair.key.range;
    // The message for `{{name}}` should not be about the inner mapping.
    const key = isCollection(pair.key) ? undefined : this.#convert(pair.key);
    if (key === undefined || key.kind === 'collection') {
      return this.#fail(start, 'a key must be text; put text with { or [ in quotes');
    }
    if (start === end) this.#fail(start, 'a key cannot be empty; name the key, or put text with : or ? in quotes');
    const written = this.#piece.slice(start, end);
    if (IN_CURLY_QUOTES.test(written)) this.#fail(start, 'found a key in curly quotes; use straight quotes, " or \'');
    checkKeyText(written, this.#context.lineAt(start), this.#context.file);
    if (pair.value === null) {
      this.#fail(start, 'this key has no value; write `key: value` with a space, or put text with { or ? in quotes');
    }
    return { key, value: this.#convert(pair.value) };
  }

  #convert(node: ParsedNode): Value {
    const [start] = node.range;
    if (isAlias(node)) return this.#resolveAlias(node.source, start);
    if (node.tag !== undefined && !STANDARD_TAG.test(node.tag)) {
      this.#fail(start, `unknown tag ${node.tag.slice(0, 60)}; put text that begins with ! in quotes`);
    }
    const mark = this.#findLostText(node);
    if (mark) this.#fail(start, `text that begins with ${mark} needs quotes; for an empty value, write ''`);
    let value: Value;
    if (isScalar(node)) value = this.#convertScalar(node);
    else if (isMap(node)) value = this.#convertMapping(node);
    else {
      const elements = node.items.map(item => this.#convert(item));
      const stored = `[${elements.map(element => this.#toJson(element, start)).join(',')}]`;
      value = { stored, kind: 'collection', ...(elements.every(({ fields }) => fields) && { elements }) };
    }
    if (node.anchor !== undefined) this.#defineAnchor(node.anchor, value, node);
    return value;
  }

  /** Returns the first character of text that YAML has read as an anchor, a comment, or the header of a block. */
  #findLostText(node: ParsedNode): string | undefined {
    const [start, end] = node.range;
    if (node.anchor !== undefined && !ANCHOR_NAME.test(node.anchor)) return '&';
    if (!isScalar(node) || node.source !== '') return undefined;
    if (isBlock(node.type)) return /^([|>])[+-]?\d/.exec(this.#piece.slice(start, start + 3))?.[1];
    if (start < end) return undefined;
    if (node.anchor !== undefined) return '&';
    ATTACHED_COMMENT.lastIndex = start;
    return ATTACHED_COMMENT.test(this.#piece) ? '#' : undefined;
  }

  #defineAnchor(name: string, value: Value, node: ParsedNode): void {
    const [start, end] = node.range;
    // No later alias can use an earlier anchor of this name.
    this.#checkAnchor(name);
    this.#context.heap.retain(2 * FIELD_BYTES + estimateBytes(value), start);
    this.#anchors.set(name, value);
    if (value.kind !== 'literal') return;
    const quoted = this.#quote(node, end);
    this.#context.heap.retain(FIELD_BYTES + CHARACTER_BYTES * quoted.length, start);
    this.#unusedAnchors.set(name, { line: this.#context.lineAt(start), quoted });
  }

  /** Returns the quoted form of the text from a node's anchor or start up to `end`, shortened for a message. */
  #quote({ anchor, range }: ParsedNode, end: number): string {
    const start = anchor === undefined ? range[0] : this.#piece.lastIndexOf(`&${anchor}`, range[0] - 1);
    const shown = this.#piece.slice(start, Math.min(end, start + QUOTED_LENGTH_MAX)).trim();
    const rest = end > start + QUOTED_LENGTH_MAX ? '...' : '';
    return singleQuote(shown.replace(/\s*\n\s*/g, ' ') + rest);
  }

  #resolveAlias(name: string, offset: number): Value {
    const value =
      this.#anchors.get(name) ??
      this.#fail(offset, `unknown alias *${name.slice(0, 60)}; put text that begins with * in quotes`);
    this.#unusedAnchors.delete(name);
    this.#repeatedLength += value.stored.length;
    if (this.#repeatedLength > KEY_FILE_BYTES_MAX) this.#fail(offset, 'the aliases repeat too much data; use fewer');
    if (value.kind === 'collection') this.#context.heap.use(JSON_COPIES * estimateBytes(value), offset);
    return value;
  }

  #convertScalar(node: Scalar.Parsed): Value {
    const { source, tag, type, range } = node;
    if (tag?.endsWith(':binary')) {
      const stored = parseBase64(source) ?? this.#fail(range[0], 'invalid base64 after !!binary; encode it again');
      return { stored, kind: 'string' };
    }
    if (isBlock(type) && source === '') {
      const [header = ''] = BLOCK_HEADER.exec(this.#piece.slice(range[0], range[1])) ?? [];
      const quoted = this.#quote(node, range[0] + header.length);
      this.#fail(range[0], `${header} begins an empty block; write ${quoted} for that text, or '' for an empty value`);
    }
    CUTTING_COMMENT.lastIndex = range[1];
    if (type === 'PLAIN' && CUTTING_COMMENT.test(this.#piece) && isText(source)) {
      const quoted = this.#quote(node, CUTTING_COMMENT.lastIndex);
      this.#fail(
        range[1],
        `# begins a comment; write ${quoted} if it is part of the text, or else # and a space before the comment`,
      );
    }
    const style = type === 'PLAIN' ? 'plain' : isBlock(type) ? 'block' : undefined;
    if (style !== undefined) checkValueText(source, style, this.#context.lineAt(range[0]), this.#context.file);
    const isLiteral = tag === undefined ? type === 'PLAIN' : !tag.endsWith(':str');
    return { stored: source, kind: isLiteral ? 'literal' : 'string' };
  }

  #convertMapping({ items }: YAMLMap.Parsed): Value {
    const fields = new Map<string, string>();
    const written = new Set<string>();
    for (const pair of items) {
      const [start] = pair.key.range;
      const { key, value } = this.#convertPair(pair);
      if (isMergeKey(key)) {
        for (const source of value.elements ?? [value]) {
          const merged = source.fields ?? this.#fail(start, "<< needs a mapping; write '<<' for a field of that name");
          for (const [name, json] of merged) if (!fields.has(name)) fields.set(name, json);
        }
        continue;
      }
      const name = this.#toJson({ ...key, kind: 'string' }, start);
      if (written.has(name)) this.#fail(start, `duplicate field ${name.slice(0, 60)}; remove one of the two`);
      written.add(name);
      fields.set(name, this.#toJson(value, start));
    }
    return { stored: `{${Array.from(fields, field => field.join(':')).join(',')}}`, kind: 'collection', fields };
  }

  #toJson({ stored, kind }: Value, offset: number): string {
    if (typeof stored !== 'string')
      return this.#fail(offset, 'JSON cannot hold !!binary; give the bytes their own key');
    if (kind === 'collection') return stored;
    const { heap } = this.#context;
    heap.use(JSON_COPIES * CHARACTER_BYTES * stored.length, offset);
    const json = (kind === 'literal' ? toJsonLiteral(stored) : undefined) ?? JSON.stringify(stored);
    // Escapes make a string up to six times as long.
    heap.use(JSON_COPIES * CHARACTER_BYTES * (json.length - stored.length), offset);
    return json;
  }
}

/** Returns the JSON of unquoted text that is a number, a boolean or null. */
function toJsonLiteral(text: string): string | undefined {
  if (JSON_NUMBER.test(text)) return text;
  if (BOOLEAN.test(text)) return text.toLowerCase();
  return NULL.test(text) ? 'null' : undefined;
}

/** Returns false for a number, a boolean and null, which no comment can continue. */
function isText(unquoted: string): boolean {
  return ![YAML_NUMBER, BOOLEAN, NULL].some(pattern => pattern.test(unquoted));
}

function isBlock(type: Scalar['type']): boolean {
  return type === 'BLOCK_LITERAL' || type === 'BLOCK_FOLDED';
}

function isMergeKey({ stored, kind }: Value): boolean {
  return stored === '<<' && kind === 'literal';
}

/** Returns the heap that a value takes. */
function estimateBytes({ stored, fields, elements = [] }: Value): number {
  const parts = elements.reduce((sum, element) => sum + estimateBytes(element), FIELD_BYTES * (fields?.size ?? 0));
  return FIELD_BYTES + 2 * CHARACTER_BYTES * stored.length + parts;
}
