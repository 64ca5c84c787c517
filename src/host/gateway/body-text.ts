/**
 * Converts a request's body to UTF-8. PowerShell's `>` writes UTF-16, and some editors start with a byte-order mark.
 *
 *     EF BB BF {…          UTF-8 after a byte-order mark
 *     FF FE 7B 00 …        UTF-16, low byte first; without the mark 7B 00 …
 *     FE FF 00 7B …        UTF-16, high byte first; without the mark 00 7B …
 *     FF FE 7B 22 …        the same after `curl -d @file`, which drops the zeros: plain ASCII again
 *
 * JSON starts with ASCII characters, so the first bytes identify the encoding.
 */
import { TextDecoder } from 'node:util';
import { concatBytes, EMPTY_BYTES } from '../../base/bytes.js';
import { detectEncoding } from '../../base/text-encoding.js';

/** Maximum number of bytes needed to detect the encoding. A UTF-16 byte-order mark needs that many. */
const HEAD_BYTES_MAX = 4;
const MARKS = [
  [0xef, 0xbb, 0xbf],
  [0xff, 0xfe],
  [0xfe, 0xff],
];

export class BodyText {
  #head = EMPTY_BYTES;
  #isKnown = false;
  /** Only for UTF-16. */
  #decoder: TextDecoder | undefined = undefined;

  /** Returns the text that these bytes complete. It may be the same array. */
  read(bytes: Uint8Array): Uint8Array {
    if (this.#isKnown) return this.#decode(bytes);
    const head = concatBytes(this.#head, bytes);
    if (head.length < neededBytes(head)) {
      this.#head = head;
      return EMPTY_BYTES;
    }
    return this.#begin(head);
  }

  /** Returns the rest of a body that ended early. */
  end(): Uint8Array {
    return this.#isKnown ? EMPTY_BYTES : this.#begin(this.#head);
  }

  #begin(head: Uint8Array): Uint8Array {
    this.#isKnown = true;
    this.#head = EMPTY_BYTES;
    // The mark is skipped before the detection, because it may no longer match the text.
    const text = head.subarray(MARKS.find(mark => mark.every((byte, at) => head[at] === byte))?.length ?? 0);
    const encoding = detectEncoding(text);
    if (encoding !== 'utf-8') this.#decoder = new TextDecoder(encoding);
    return this.#decode(text);
  }

  #decode(bytes: Uint8Array): Uint8Array {
    return this.#decoder === undefined ? bytes : Buffer.from(this.#decoder.decode(bytes, { stream: true }));
  }
}

/** Returns the number of bytes needed to detect the encoding. */
function neededBytes([first]: Uint8Array): number {
  if (first === 0xff || first === 0xfe) return HEAD_BYTES_MAX;
  return first === 0xef ? 3 : 2;
}
