/** Reads a key file in JSON. */
import type { KeyFileBuilder, WrittenEntry } from './entries.js';
import { JsonScanner } from './json-scanner.js';
import { BINARY_MARK, parseBase64 } from './text.js';

/** Returns whether a text is meant as JSON. YAML would accept some of its mistakes, and give them another meaning. */
export function isJson(text: string): boolean {
  return /^[ \t\n]*(\/\/.*\n[ \t\n]*)?\{[ \t\n]*("|\/[/*])/.test(text);
}

/** Yields the entries of a JSON text. Fails through `file`. */
export function* readJson(text: string, file: KeyFileBuilder): Generator<WrittenEntry, void> {
  for (const { name, json, line } of new JsonScanner(text, file).members()) {
    const value = json.startsWith('"') ? decodeString(JSON.parse(json), line, file) : json;
    yield { key: decodeString(name, line, file), value, isCollection: /^[[{]/.test(json), line };
  }
}

function decodeString(text: string, line: number, file: KeyFileBuilder): string | Uint8Array {
  if (!text.startsWith(BINARY_MARK)) return text;
  return (
    parseBase64(text.slice(BINARY_MARK.length)) ?? file.fail(line, 'invalid base64 after !!binary; encode it again')
  );
}
