/** Converts YAML nodes to what is stored: a scalar to its text as typed, and a mapping or list to JSON. */
import { isAlias, isMap, isScalar, type Pair, type ParsedNode, type Scalar, type YAMLMap } from 'yaml';
import { KEY_FILE_BYTES_MAX } from './entries.js';
import { parseBase64 } from './text.js';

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

/** Throws the error for a problem at an offset of the text. */
export type Fail = (offset: number, problem: string) => never;

type ParsedPair = Pair<ParsedNode, ParsedNode | null>;

const STANDARD_TAG = /^tag:yaml\.org,2002:(str|binary|int|float|bool|null|map|seq)$/;
const JSON_NUMBER = /^-?(0|[1-9]\d*)(\.\d+)?([eE][+-]?\d+)?$/;
const BOOLEAN = /^(true|True|TRUE|false|False|FALSE)$/;
const NULL = /^(|~|null|Null|NULL)$/;
/** What YAML takes for a comment or an anchor, where a value such as `#fff` or `&x7` was probably meant. */
const LOST_VALUE = /[ \t]*:[ \t]+([#&])\S/y;
const EMPTY: Value = { stored: '', kind: 'literal' };

/** Converts the entries of one file. They must be passed in the file's order, because an alias follows its anchor. */
export class YamlValues {
  readonly #anchors = new Map<string, Value>();
  readonly #fail: Fail;
  /** The size of all that aliases have repeated. A few lines of them can expand exponentially. */
  #repeatedLength = 0;

  constructor(fail: Fail) {
    this.#fail = fail;
  }

  /** Returns the key and value of a top-level pair. `source` is the text that its offsets refer to. */
  toEntry(pair: ParsedPair, source: string): Record<'key' | 'value', string | Uint8Array> {
    const [start, end] = pair.key.range;
    const [key, value] = [this.#convertKey(pair.key), this.#convert(pair.value)];
    if (pair.value === null)
      this.#fail(start, 'this key has no value; write `key: value`, with a space after the colon');
    if (isMergeKey(key) && value.kind === 'collection') {
      this.#fail(start, "<< merges only within a value; list the keys, or write '<<' for a key of that name");
    }
    LOST_VALUE.lastIndex = end;
    const mark = value.stored === '' && value.kind === 'literal' ? LOST_VALUE.exec(source)?.[1] : undefined;
    if (mark) this.#fail(start, `a value that begins with ${mark} needs quotes; for an empty value, write ''`);
    return { key: key.stored, value: value.stored };
  }

  #convertKey(node: ParsedNode): Value {
    const key = this.#convert(node);
    if (key.kind === 'collection') this.#fail(node.range[0], 'a key must be text; put text with { or [ in quotes');
    return key;
  }

  #convert(node: ParsedNode | null): Value {
    if (node === null) return EMPTY;
    const [start] = node.range;
    if (isAlias(node)) return this.#resolveAlias(node.source, start);
    if (node.tag !== undefined && !STANDARD_TAG.test(node.tag)) {
      this.#fail(start, `unknown tag ${node.tag.slice(0, 60)}; put text that begins with ! in quotes`);
    }
    let value: Value;
    if (isScalar(node)) value = this.#convertScalar(node);
    else if (isMap(node)) value = this.#convertMapping(node);
    else {
      const elements = node.items.map(item => this.#convert(item));
      const stored = `[${elements.map(element => this.#toJson(element, start)).join(',')}]`;
      value = { stored, kind: 'collection', ...(elements.every(({ fields }) => fields) && { elements }) };
    }
    if (node.anchor !== undefined) this.#anchors.set(node.anchor, value);
    return value;
  }

  #resolveAlias(name: string, offset: number): Value {
    const value =
      this.#anchors.get(name) ??
      this.#fail(offset, `unknown alias *${name.slice(0, 60)}; put text that begins with * in quotes`);
    this.#repeatedLength += value.stored.length;
    if (this.#repeatedLength > KEY_FILE_BYTES_MAX) this.#fail(offset, 'the aliases repeat too much data; use fewer');
    return value;
  }

  #convertScalar({ source, tag, type, range }: Scalar.Parsed): Value {
    if (tag?.endsWith(':binary')) {
      const stored = parseBase64(source) ?? this.#fail(range[0], 'invalid base64 after !!binary; encode it again');
      return { stored, kind: 'string' };
    }
    const isLiteral = tag === undefined ? type === 'PLAIN' : !tag.endsWith(':str');
    return { stored: source, kind: isLiteral ? 'literal' : 'string' };
  }

  #convertMapping({ items }: YAMLMap.Parsed): Value {
    const fields = new Map<string, string>();
    const written = new Set<string>();
    for (const pair of items) {
      const [start] = pair.key.range;
      const [key, value] = [this.#convertKey(pair.key), this.#convert(pair.value)];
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
    if (kind === 'string') return JSON.stringify(stored);
    if (kind === 'collection' || JSON_NUMBER.test(stored)) return stored;
    if (BOOLEAN.test(stored)) return stored.toLowerCase();
    return NULL.test(stored) ? 'null' : JSON.stringify(stored);
  }
}

function isMergeKey({ stored, kind }: Value): boolean {
  return stored === '<<' && kind === 'literal';
}
