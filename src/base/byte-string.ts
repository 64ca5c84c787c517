/** Byte strings: strings with one character for each byte, as in Latin-1. They order as their bytes do. */
import { prefersBuffer } from './bytes.js';

/** Maximum number of arguments for one call of String.fromCharCode; engines limit the argument count. */
const CHARACTERS_MAX = 4_096;

export function toByteString(bytes: Uint8Array): string {
  if (prefersBuffer(bytes.length)) return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('latin1');
  if (bytes.length <= CHARACTERS_MAX) return String.fromCharCode.apply(null, bytes as unknown as number[]);
  let text = '';
  for (let at = 0; at < bytes.length; at += CHARACTERS_MAX)
    text += toByteString(bytes.subarray(at, at + CHARACTERS_MAX));
  return text;
}

export function fromByteString(text: string): Uint8Array {
  const bytes = new Uint8Array(text.length);
  writeByteString(bytes, 0, text);
  return bytes;
}

export function writeByteString(target: Uint8Array, offset: number, text: string): void {
  for (let at = 0; at < text.length; at += 1) target[offset + at] = text.charCodeAt(at);
}

/** Returns a negative number if `text` sorts before `bytes`, 0 if they are equal, and otherwise a positive number. */
export function compareByteString(text: string, bytes: Uint8Array): number {
  const length = Math.min(text.length, bytes.length);
  for (let at = 0; at < length; at += 1) {
    const difference = text.charCodeAt(at) - bytes[at]!;
    if (difference !== 0) return difference;
  }
  return text.length - bytes.length;
}
