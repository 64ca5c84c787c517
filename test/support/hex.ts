/** Hex literals for tests. */
import { assert } from '../../src/base/assert.js';

/** Inverse of bytesToHex. Allows spaces between bytes, and asserts that the text is hex. */
export function hexToBytes(hex: string): Uint8Array {
  const digits = hex.replaceAll(' ', '');
  assert(/^([0-9a-f]{2})*$/i.test(digits), 'not hexadecimal', { hex });
  const bytes = new Uint8Array(digits.length / 2);
  for (let i = 0; i < bytes.length; i++) bytes[i] = Number.parseInt(digits.slice(2 * i, 2 * i + 2), 16);
  return bytes;
}
