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

/** Maximum number of bytes needed to detect the encoding. A UTF-16 byte-order mark needs that many. */
const HEAD_BYTES_MAX = 4;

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
    const [first, second, third, fourth] = head;
    if (first === 0xef && second === 0xbb && third === 0xbf) return head.subarray(3);
    const isMarked = (first === 0xff && second === 0xfe) || (first === 0xfe && second === 0xff);
    const text = isMarked ? head.subarray(2) : head;
    const [low, high] = isMarked ? [third, fourth] : [first, second];
    if (low === 0 && high !== 0) this.#decoder = new TextDecoder('utf-16be');
    else if (high === 0 && low !== 0) this.#decoder = new TextDecoder('utf-16le');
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
