/** The contents of a key file, their limits, and the checks that do not depend on the file's syntax. */
import { compareBytes, equalBytes } from '../../base/bytes.js';
import { KvorumError } from '../../base/errors.js';
import { escapeLine, quoteKey } from '../../base/escape.js';

/** Maximum size of a key file, and of its keys and values together. They are held in memory. */
export const KEY_FILE_BYTES_MAX = 64 * 1024 * 1024;
/** Maximum number of keys in a key file. */
export const KEY_FILE_KEYS_MAX = 500_000;
/** Both limits, for messages. */
export const KEY_FILE_LIMITS = '64 MiB and 500,000 keys';

/** A key with its value. */
export interface KeyEntry {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  /** The line of the file at which the entry begins. */
  readonly line?: number | undefined;
}

/** A validated key file. */
export interface KeyFile {
  /** The name of the file, for messages. */
  readonly name: string;
  /** The entries in ascending key order. The keys are distinct and not empty. */
  readonly entries: readonly KeyEntry[];
  /** Messages for the user about keys that the file omits, or that may differ from what was meant. */
  readonly warnings: readonly string[];
}

/** Returns the error for an invalid key file, as `name:line: problem`. */
export function invalidKeyFile(name: string, line: number | undefined, problem: string): KvorumError {
  const location = line === undefined ? name : `${name}:${line}`;
  return new KvorumError('KVORUM_INVALID_KEY_FILE', escapeLine(`${location}: ${problem}`));
}

/** Returns the error for a file that exceeds a limit. */
export function keyFileTooLarge(name: string): KvorumError {
  return invalidKeyFile(name, undefined, `a key file is limited to ${KEY_FILE_LIMITS}; split it, or use a snapshot`);
}

/** A top-level entry as a reader finds it. */
export interface WrittenEntry {
  readonly key: string | Uint8Array;
  readonly value: string | Uint8Array;
  /** Whether the value is a mapping or list, and `value` its JSON. */
  readonly isCollection: boolean;
  readonly line: number;
}

/** Collects the entries that a reader finds. Its methods throw `KVORUM_INVALID_KEY_FILE`. */
export class KeyFileBuilder {
  readonly name: string;
  readonly #warnings = new Map<string, string>();
  readonly #entries: KeyEntry[] = [];
  #bytes = 0;

  constructor(name: string) {
    this.name = name;
  }

  fail(line: number | undefined, problem: string): never {
    throw invalidKeyFile(this.name, line, problem);
  }

  /** Records a warning, unless the file has one on that subject. A mistake may recur in every entry. */
  warn(subject: string, message: string): void {
    if (!this.#warnings.has(subject)) this.#warnings.set(subject, escapeLine(message));
  }

  add(key: string | Uint8Array, value: string | Uint8Array, line?: number): void {
    const entry = { key: this.#toBytes(key, line), value: this.#toBytes(value, line), line };
    if (key.length === 0) this.fail(line, 'a key cannot be empty; name the key or remove the entry');
    this.#bytes += entry.key.length + entry.value.length;
    if (this.#entries.push(entry) > KEY_FILE_KEYS_MAX || this.#bytes > KEY_FILE_BYTES_MAX) {
      throw keyFileTooLarge(this.name);
    }
  }

  finish(): KeyFile {
    const entries = this.#entries.sort((a, b) => compareBytes(a.key, b.key));
    for (const [at, { key, line }] of entries.entries()) {
      const previous = entries[at - 1];
      if (previous === undefined || !equalBytes(previous.key, key)) continue;
      const first = previous.line === undefined ? '' : `, first at line ${previous.line}`;
      this.fail(line, `duplicate key ${quoteKey(key)}${first}; remove one of the two`);
    }
    return { name: this.name, entries, warnings: [...this.#warnings.values()] };
  }

  #toBytes(text: string | Uint8Array, line: number | undefined): Uint8Array {
    if (typeof text !== 'string') return text;
    // The encoder would store U+FFFD in its place.
    if (!text.isWellFormed()) this.fail(line, 'a lone surrogate has no UTF-8 encoding; write the bytes as !!binary');
    // Small buffers share their memory, and take half the heap of separate arrays.
    return Buffer.from(text);
  }
}
