/**
 * A strict pull parser for one JSON text (RFC 8259). The caller requests the token that it expects next.
 *
 *     object: open('{'), then per member key() ... until it returns undefined
 *     array:  open('['), then per element element() ... until it returns false
 *
 * Numbers are returned as text, so that 64-bit integers are not rounded. Skipped values are still checked. Every error
 * is a JsonError that names the position, in the style of etcd's gateway, and can be shown to the client.
 */
export class JsonError extends Error {
  override readonly name = 'JsonError';
}

/** The kind of the next value: its first character, '0' for any number, '' at the end of the text. */
type JsonKind = '{' | '[' | '"' | '0' | 't' | 'f' | 'n' | '';

/** As in the protobuf reader, deeper nesting is rejected. */
const NESTING_MAX = 1_000;

const NUMBER_PATTERN = /-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?/y;
const WORD_PATTERN = /[^\s,:{}[\]"]+/y;
const LONE_SURROGATE = /\p{Surrogate}/u;
const WORDS = { t: 'true', f: 'false', n: 'null' } as const;

export class JsonReader {
  readonly #text: string;
  #at = 0;
  #depth = 0;
  /** The object or array was opened, and nothing of it was read. */
  #fresh = false;
  /** The position of the last value or key, for error messages. */
  #valueAt = 0;

  constructor(text: string) {
    this.#text = text;
  }

  /** The kind of the next value. Throws if it is not a valid one. */
  peek(): JsonKind {
    this.#skipWhitespace();
    const first = this.#text.charAt(this.#at);
    if (first === '{' || first === '[' || first === '"' || first === '') return first;
    if (first === '-' || (first >= '0' && first <= '9')) return '0';
    if ((first === 't' || first === 'f' || first === 'n') && this.#text.startsWith(WORDS[first], this.#at))
      return first;
    throw this.#unexpected();
  }

  /** Enters an object or array. Throws if the next value is not one. */
  open(bracket: '{' | '['): void {
    if (this.peek() !== bracket) throw this.#unexpected();
    this.#depth += 1;
    if (this.#depth > NESTING_MAX) throw this.#syntax('exceeded maximum recursion depth');
    this.#valueAt = this.#at;
    this.#at += 1;
    this.#fresh = true;
  }

  /** The name of the next member, with its colon read; undefined at the end of the object. */
  key(): string | undefined {
    if (!this.#more('}')) return undefined;
    if (this.peek() !== '"') throw this.#unexpected();
    const name = this.string();
    this.#skipWhitespace();
    if (this.#text.charAt(this.#at) !== ':') throw this.#unexpected();
    this.#at += 1;
    return name;
  }

  /** Whether the array has another element. */
  element(): boolean {
    return this.#more(']');
  }

  /** Reads the next value, which must be a string. */
  string(): string {
    const text = this.#text;
    const start = this.#at;
    this.#valueAt = start;
    let at = start + 1;
    let isPlain = true;
    for (; ; at++) {
      const code = text.charCodeAt(at);
      if (code === 0x22) break;
      if (at >= text.length) throw this.#syntax('unexpected EOF');
      if (code === 0x5c) at += 1; // An escaped character never ends the string.
      if (code === 0x5c || code < 0x20) isPlain = false;
    }
    this.#at = at + 1;
    if (isPlain) return text.slice(start + 1, at);
    const value = parseString(text.slice(start, at + 1));
    if (value === undefined || LONE_SURROGATE.test(value)) throw this.#syntax('invalid character or escape in string');
    return value;
  }

  /** Reads the next value, which must be a number, as text. */
  number(): string {
    NUMBER_PATTERN.lastIndex = this.#at;
    const match = NUMBER_PATTERN.exec(this.#text);
    if (match === null) throw this.#unexpected();
    this.#valueAt = this.#at;
    this.#at += match[0].length;
    return match[0];
  }

  /** Reads the next value, which must be true, false or null. */
  word(): boolean | null {
    const kind = this.peek();
    if (kind !== 't' && kind !== 'f' && kind !== 'n') throw this.#unexpected();
    this.#valueAt = this.#at;
    this.#at += WORDS[kind].length;
    return kind === 'n' ? null : kind === 't';
  }

  /** Skips the next value, whatever it is. */
  skip(): void {
    const kind = this.peek();
    if (kind === '{') {
      this.open('{');
      while (this.key() !== undefined) this.skip();
    } else if (kind === '[') {
      this.open('[');
      while (this.element()) this.skip();
    } else if (kind === '"') this.string();
    else if (kind === '0') this.number();
    else if (kind === '') throw this.#syntax('unexpected EOF');
    else this.word();
  }

  /** Throws unless only white space is left. */
  finish(): void {
    if (this.peek() !== '') throw this.#unexpected();
  }

  /** Returns an error that points to the last value or key. */
  valueError(text: string): JsonError {
    return new JsonError(`proto: (line ${this.#position(this.#valueAt)}): ${text}`);
  }

  /** The text of the value that was read last or comes next, for error messages. */
  source(): string {
    return shortened(this.#text.slice(this.#valueAt, this.#at));
  }

  #more(end: '}' | ']'): boolean {
    this.#skipWhitespace();
    const next = this.#text.charAt(this.#at);
    if (next === end) {
      this.#at += 1;
      this.#depth -= 1;
      this.#fresh = false;
      return false;
    }
    if (!this.#fresh) {
      if (next !== ',') throw this.#unexpected();
      this.#at += 1;
    }
    this.#fresh = false;
    return true;
  }

  #skipWhitespace(): void {
    for (;;) {
      const code = this.#text.charCodeAt(this.#at);
      if (code !== 0x20 && code !== 0x0a && code !== 0x0d && code !== 0x09) return;
      this.#at += 1;
    }
  }

  #unexpected(): JsonError {
    WORD_PATTERN.lastIndex = this.#at;
    const word = WORD_PATTERN.exec(this.#text)?.[0] ?? this.#text.charAt(this.#at);
    return this.#syntax(word === '' ? 'unexpected EOF' : `unexpected token ${shortened(word)}`);
  }

  #syntax(text: string): JsonError {
    return new JsonError(`proto: syntax error (line ${this.#position(this.#at)}): ${text}`);
  }

  #position(at: number): string {
    let line = 1;
    let lineStart = 0;
    for (let end = this.#text.indexOf('\n'); end !== -1 && end < at; end = this.#text.indexOf('\n', lineStart)) {
      line += 1;
      lineStart = end + 1;
    }
    return `${line}:${at - lineStart + 1}`;
  }
}

function parseString(source: string): string | undefined {
  try {
    return JSON.parse(source) as string;
  } catch {
    return undefined;
  }
}

/** Error messages repeat at most this much of the client's text. */
const SOURCE_LENGTH_MAX = 64;

function shortened(text: string): string {
  return text.length <= SOURCE_LENGTH_MAX ? text : `${text.slice(0, SOURCE_LENGTH_MAX)}…`;
}
