/** Encodes and decodes the keys and values of the lab API. */
import { LabError } from './error.js';

export { encodeField } from '../base/json-bytes.js';

/** Decodes a parameter from its text or base64 form; undefined if both are absent. Throws LabError if it is invalid. */
export function decodeField(name: string, text: string | undefined, base64: string | undefined): Buffer | undefined {
  if (text?.isWellFormed() === false)
    throw new LabError(400, name, `${name} has a lone surrogate; send bytes in ${name}64`);
  if (base64 === undefined) return text === undefined ? undefined : Buffer.from(text);
  if (/^[A-Za-z0-9+/]*={0,2}$/.test(base64)) return Buffer.from(base64, 'base64');
  throw new LabError(400, `${name}64`, `${name}64 must be base64, got ${base64}`);
}
