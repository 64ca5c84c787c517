/**
 * Splits a JSON object into its members, or a list into its elements. `JSON.parse` would round numbers, reorder
 * integer keys, drop duplicate keys, name no line in its errors, and need many times the memory of the text.
 */
import type { KeyFileBuilder } from './entries.js';
import { describeText } from './foreign-text.js';
import { checkKeyText } from './invisible.js';
import { createLineFinder } from './text.js';

/** A member of the top-level object. */
interface JsonMember {
  readonly name: string;
  /** The value as it is written, without white space between its tokens. */
  readonly json: string;
  readonly line: number;
}

const DEPTH_MAX = 100;
const LITERAL = /-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?|true|false|null/y;
const STRING_STOP = /["\\\n\t]/g;
const ESCAPE = /\\(?:["\\/bfnrt]|u[\da-fA-F]{4})/y;
/** Bounds the memory for the parts of a value with much white space. */
const PARTS_MAX = 4_096;

/** Reads one JSON text. Fails through the builder. */
export class JsonScanner {
  readonly #text: string;
  readonly #file: KeyFileBuilder;
  readonly #lineAt: (offset: number) => number;
  #at = 0;
  /** The text since the last call of `#take`, without white space, is `#joined`, `#parts`, and the rest from `#from`. */
  #joined = '';
  #parts: string[] = [];
  #from = 0;

  constructor(text: string, file: KeyFileBuilder) {
    this.#text = text;
    this.#file = file;
    this.#lineAt = createLineFinder(text);
  }

  /** Yields the members of the text, which must be an object. */
  *members(): Generator<JsonMember, void> {
    this.#expect('{');
    if (!this.#accept('}')) {
      do {
        const name = JSON.parse(this.#readName()) as string;
        const line = this.#lineAt(this.#at);
        this.#expect(':');
        this.#take();
        this.#skipValue(1);
        yield { name, json: this.#take(), line };
      } while (this.#accept(','));
      this.#expect('}', 'a comma or }');
    }
    this.#skipSpace();
    if (this.#at < this.#text.length) this.#fail('the end of the file');
  }

  /** Yields the JSON of each element of the text, which must be a list. */
  *elements(): Generator<string, void> {
    this.#expect('[');
    if (this.#accept(']')) return;
    do {
      this.#take();
      this.#skipValue(1);
      yield this.#take();
    } while (this.#accept(','));
  }

  #readName(): string {
    this.#skipSpace();
    const start = this.#at;
    this.#skipString();
    const written = this.#text.slice(start, this.#at);
    checkKeyText(written, this.#lineAt(start), this.#file);
    return written;
  }

  #take(): string {
    const taken = this.#joined + this.#parts.join('') + this.#text.slice(this.#from, this.#at);
    [this.#joined, this.#parts, this.#from] = ['', [], this.#at];
    return taken;
  }

  #skipValue(depth: number): void {
    if (depth > DEPTH_MAX) this.#fail(`at most ${DEPTH_MAX} levels of nesting`);
    const close = this.#accept('{') ? '}' : this.#accept('[') ? ']' : undefined;
    if (close === undefined) {
      if (this.#text[this.#at] === '"') this.#skipString();
      else this.#skipMatch(LITERAL, 'a value');
    } else if (!this.#accept(close)) {
      do {
        if (close === '}') {
          this.#readName();
          this.#expect(':');
        }
        this.#skipValue(depth + 1);
      } while (this.#accept(','));
      this.#expect(close, `a comma or ${close}`);
    }
  }

  #skipString(): void {
    this.#expect('"', 'a key in double quotes');
    for (;;) {
      STRING_STOP.lastIndex = this.#at;
      this.#at = STRING_STOP.test(this.#text) ? STRING_STOP.lastIndex - 1 : this.#text.length;
      if (this.#text[this.#at] !== '\\') break;
      this.#skipMatch(ESCAPE, 'an escape such as \\\\ or \\n');
    }
    if (this.#text[this.#at] !== '"') this.#fail('a closing quote, or \\n or \\t for white space');
    this.#at++;
  }

  #skipMatch(pattern: RegExp, expected: string): void {
    pattern.lastIndex = this.#at;
    if (!pattern.test(this.#text)) this.#fail(expected);
    this.#at = pattern.lastIndex;
  }

  #skipSpace(): void {
    const start = this.#at;
    // The text has no other character below the space than a tab and a line feed.
    while (this.#text.charCodeAt(this.#at) <= 0x20) this.#at++;
    if (this.#at === start) return;
    if (this.#parts.push(this.#text.slice(this.#from, start)) > PARTS_MAX)
      this.#joined += this.#parts.splice(0).join('');
    this.#from = this.#at;
  }

  #accept(mark: string): boolean {
    this.#skipSpace();
    if (this.#text[this.#at] !== mark) return false;
    this.#at++;
    return true;
  }

  #expect(mark: string, expected = mark): void {
    if (!this.#accept(mark)) this.#fail(expected);
  }

  #fail(expected: string): never {
    const line = this.#lineAt(this.#at);
    if (this.#at === this.#text.length)
      this.#file.fail(line, `invalid JSON at the end of the file; expected ${expected}`);
    const { found, remedy = `expected ${expected}` } = describeText(this.#text, this.#at);
    return this.#file.fail(line, `invalid JSON at ${found}; ${remedy}`);
  }
}
