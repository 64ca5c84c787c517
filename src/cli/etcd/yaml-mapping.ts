/**
 * Reads a YAML mapping as etcd's parser does: YAML 1.1, any line ends, merge keys, and only the first document.
 * Unlike a plain object, the result has the line of each key and the text of each scalar.
 */
import {
  type Document,
  isAlias,
  isMap,
  isNode,
  isScalar,
  isSeq,
  Lexer,
  LineCounter,
  Parser,
  parseAllDocuments,
  type YAMLMap,
} from 'yaml';
import { invalidOption, type StartError } from '../../base/start-error.js';
import { describeText, MAPPING_REMEDY } from '../../key-file/format/foreign-text.js';
import { findMisplacedCharacter } from '../../key-file/format/invisible.js';

export interface YamlEntry {
  readonly key: string;
  /** A node other than an alias, or null. */
  readonly value: unknown;
  /** `file:line` */
  readonly location: string;
  /** Whether the entry comes from a merge key (`<<`). */
  readonly isMerged: boolean;
}

/** Stops merge keys that refer to themselves or multiply. */
const MERGES_MAX = 100;
/** The library parses nested values by recursion. etcd's settings have three levels. */
const DEPTH_MAX = 100;

const SHAPE = 'lines like "name: infra0"';

/** Whether a value is absent, as in `key:` or `key: ~`. */
export function isNull(node: unknown): boolean {
  return !isNode(node) || (isScalar(node) && node.value === null);
}

/** Throws StartError if the values of the file `name` are nested too deeply. */
function checkDepth(text: string, name: string): void {
  const parser = new Parser();
  for (const lexeme of new Lexer().lex(text)) {
    Array.from(parser.next(lexeme));
    if (parser.stack.length <= DEPTH_MAX) continue;
    const line = text.slice(0, parser.offset).split('\n').length;
    throw invalidOption(`${name}:${line}: more than ${DEPTH_MAX} levels of nesting; write ${SHAPE}`);
  }
}

export class YamlFile {
  readonly warnings: string[] = [];
  readonly #name: string;
  readonly #lines = new LineCounter();
  readonly #document: Document | undefined;
  #merges = 0;

  /** `name` is the file name for messages. Throws StartError. */
  constructor(text: string, name: string) {
    this.#name = name;
    if (text.includes('\0')) throw invalidOption(`${name} has NUL characters; save it as UTF-8`);
    const normalized = text
      .replace(/\r\n?|[\u0085\u2028\u2029]/g, '\n')
      .replace(/^[ \t]+/gm, indent => indent.replaceAll('\t', '  '));
    checkDepth(normalized, name);
    const options = { version: '1.1', intAsBigInt: true, prettyErrors: false, uniqueKeys: false } as const;
    const [first, ...others] = parseAllDocuments(normalized, { ...options, lineCounter: this.#lines });
    const [error] = first?.errors ?? [];
    if (error !== undefined) throw this.#explain(normalized, error.pos, error.message);
    const root = first?.contents;
    if (root && !isMap(root) && !isNull(root)) throw this.#explain(normalized, root.range, `expected ${SHAPE}`);
    const ignored = others.find(({ contents }) => !isNull(contents));
    if (ignored !== undefined) {
      this.warnings.push(
        `${this.#locate(ignored.range[0])}: a second document begins here; only the first one is read`,
      );
    }
    this.#document = first;
  }

  /** Returns the top-level entries. Throws StartError. */
  root(): YamlEntry[] {
    const contents = this.#document?.contents;
    return isMap(contents) ? this.entries(contents) : [];
  }

  /** Returns the entries in an order in which a later one overrides an earlier one. Throws StartError. */
  entries(map: YAMLMap, isMerged = false): YamlEntry[] {
    return map.items.flatMap(({ key, value: written }) => {
      const location = this.#locate(isNode(key) ? key.range?.[0] : undefined);
      const value = this.resolve(written);
      const name = this.resolve(key);
      const text = isScalar(name) ? (name.source ?? '') : String(name);
      return text === '<<' ? this.#merge(value, location) : [{ key: text, value, location, isMerged }];
    });
  }

  /** Returns the node that an alias refers to, and any other node as it is. Throws StartError. */
  resolve(node: unknown): unknown {
    if (!isAlias(node)) return node;
    const target = node.resolve(this.#document as Document);
    if (target === undefined) throw invalidOption(`${this.#locate(node.range?.[0])}: unknown anchor '${node.source}'`);
    return target;
  }

  /** Of several merged mappings, the first one wins. */
  #merge(value: unknown, location: string): YamlEntry[] {
    const sources = isSeq(value) ? value.items.map(item => this.resolve(item)).reverse() : [value];
    return sources.flatMap(source => {
      if (!isMap(source)) throw invalidOption(`${location}: << needs a mapping or a list of mappings`);
      if (++this.#merges > MERGES_MAX) throw invalidOption(`${location}: << merges itself, or too many mappings`);
      return this.entries(source, true);
    });
  }

  /** Returns the error for a range of the text. Pasted text in its lines is a more useful cause than `problem`. */
  #explain(text: string, [start = 0, end = start]: readonly number[], problem: string): StartError {
    for (const { 0: line, index } of text.matchAll(/[^ \n].*/g)) {
      if (index > end) break;
      if (index + line.length < start || line.startsWith('#')) continue;
      const { found, remedy } = describeText(text, index + (findMisplacedCharacter(line, false)?.index ?? 0));
      if (remedy === undefined) continue;
      return invalidOption(
        `${this.#locate(index)}: found ${found}; ${remedy === MAPPING_REMEDY ? `write ${SHAPE}` : remedy}`,
      );
    }
    return invalidOption(`${this.#locate(start)}: ${problem}`);
  }

  #locate(offset = 0): string {
    return `${this.#name}:${this.#lines.linePos(offset).line}`;
  }
}
