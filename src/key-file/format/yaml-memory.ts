/**
 * Estimates the heap that reading a YAML file takes, so that a file is rejected before it exhausts a heap of 512 MB.
 * The YAML library needs up to 700 times the size of its text. The sizes were measured on Node.js 20, and rounded up.
 *
 * A single value can therefore have about 200,000 fields, 2 million lines, or 5 million characters in double quotes,
 * and less in a file with many keys.
 */

const HEAP_BYTES_MAX = 400_000_000;
/** Maximum estimate for a scalar in an export. That much is free in a file with the largest size and number of keys. */
export const SCALAR_BYTES_MAX = 70_000_000;

/** The heap for a character of a string, an entry of the file, and a field or anchor in a `Map`. */
export const CHARACTER_BYTES = 2;
export const ENTRY_BYTES = 400;
export const FIELD_BYTES = 200;

const BLANK_BYTES = 80;
const SCALAR_BYTES = 200;
const INDICATOR_BYTES = 800;
const LINE_BYTES = 160;
/** The library builds the text in double quotes by concatenating single characters. */
const CONCATENATION_BYTES = 32;

/** Returns the heap that the library takes to parse a token. */
export function estimateLexemeBytes(lexeme: string): number {
  if (lexeme.length === 1 && lexeme <= ' ') return BLANK_BYTES;
  if (lexeme.length === 1) return '[]{},-?:'.includes(lexeme) ? INDICATOR_BYTES : SCALAR_BYTES;
  const isDoubleQuoted = lexeme.startsWith('"');
  let bytes = SCALAR_BYTES + lexeme.length * (isDoubleQuoted ? CONCATENATION_BYTES : CHARACTER_BYTES);
  for (let at = 0; at < lexeme.length; at++) {
    const code = lexeme.charCodeAt(at);
    if (code === 0x0a) bytes += LINE_BYTES;
    // A character beyond Latin-1 becomes a string of its own, and each escaped quote a part of a replacement.
    else if (isDoubleQuoted ? code > 0xff : code === 0x27) bytes += CONCATENATION_BYTES;
  }
  return bytes;
}

/** The estimated heap while one file is read. */
export class HeapEstimate {
  readonly #onExceeded: (offset: number) => never;
  #retained = 0;
  /** The memory for the current piece and entry. The reader lowers it when it has finished with either. */
  temporary = 0;

  constructor(onExceeded: (offset: number) => never) {
    this.#onExceeded = onExceeded;
  }

  /** Adds memory that is in use until the file has been read. `offset` is the position for an error. */
  retain(bytes: number, offset: number): void {
    this.#retained += bytes;
    this.use(0, offset);
  }

  /** Adds to `temporary`. `offset` is the position for an error. */
  use(bytes: number, offset: number): void {
    this.temporary += bytes;
    if (this.#retained + this.temporary > HEAP_BYTES_MAX) this.#onExceeded(offset);
  }
}
