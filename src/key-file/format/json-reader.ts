/** Reads a key file in JSON: a mapping from key to value, or the output of `etcdctl get -w json`. */
import { KEY_FILE_KEYS_MAX, type KeyFileBuilder, keyFileTooLarge } from './entries.js';
import { type JsonMember, JsonScanner } from './json-scanner.js';
import { BINARY_MARK, parseBase64 } from './text.js';

const RANGE_RESPONSE_FIELDS = ['header', 'kvs', 'more', 'count'];

/** Returns whether a text is meant as JSON. YAML would accept some of its mistakes, and give them another meaning. */
export function isJson(text: string): boolean {
  return /^[ \t\n]*(\/\/.*\n[ \t\n]*)?\{[ \t\n]*("|\/[/*])/.test(text);
}

/** Adds the entries of a JSON text to `file`. */
export function readJson(text: string, file: KeyFileBuilder): void {
  const scanner = new JsonScanner(text, file).members();
  const first: JsonMember[] = [];
  for (let next = scanner.next(); !next.done; next = scanner.next()) {
    if (first.push(next.value) > RANGE_RESPONSE_FIELDS.length) break;
  }
  if (isRangeResponse(first)) {
    readRangeResponse(first, file);
    return;
  }
  for (const members of [first, scanner]) {
    for (const { name, json, line } of members) {
      const value = json.startsWith('"') ? decodeString(JSON.parse(json), line, file) : json;
      file.add(decodeString(name, line, file), value, line);
    }
  }
}

function decodeString(text: string, line: number, file: KeyFileBuilder): string | Uint8Array {
  if (!text.startsWith(BINARY_MARK)) return text;
  return (
    parseBase64(text.slice(BINARY_MARK.length)) ?? file.fail(line, 'invalid base64 after !!binary; encode it again')
  );
}

function isRangeResponse(members: readonly JsonMember[]): boolean {
  const names = members.map(({ name }) => name);
  return (
    names.every((name, at) => RANGE_RESPONSE_FIELDS.includes(name) && names.indexOf(name) === at) &&
    members.some(({ name, json }) => name === 'header' && /^\{.*"(cluster_id|revision)":/s.test(json))
  );
}

function readRangeResponse(members: readonly JsonMember[], file: KeyFileBuilder): void {
  const find = (field: string) => members.find(({ name }) => name === field);
  const { json = '[]', line = 1 } = find('kvs') ?? {};
  // Bounds the memory of `JSON.parse`. Base64 has no brackets.
  const brackets = /[[{]/g;
  for (let count = 0; brackets.test(json); count++) if (count > KEY_FILE_KEYS_MAX) throw keyFileTooLarge(file.name);
  const kvs: unknown = JSON.parse(json);
  if (!Array.isArray(kvs)) file.fail(line, 'kvs must be a list; use the output of `etcdctl get -w json` unchanged');
  let [leased, hasValues] = [0, false];
  for (const [at, kv] of kvs.entries()) {
    const { key, value = '', lease = 0 } = (kv ?? {}) as Record<string, unknown>;
    const decode = (field: string, base64: unknown): Uint8Array =>
      (typeof base64 === 'string' ? parseBase64(base64) : undefined) ??
      file.fail(line, `kvs[${at}].${field} must be base64; use the output of \`etcdctl get -w json\` unchanged`);
    hasValues ||= value !== '';
    if (lease === 0 || lease === '0') file.add(decode('key', key), decode('value', value), line);
    else leased++;
  }
  // An import of this output would erase every value.
  if (!hasValues && (kvs.length > 0 || /[1-9]/.test(find('count')?.json ?? ''))) {
    const remedy = 'run etcdctl without --keys-only and --count-only, or use `kvorum export`';
    file.fail(line, `the output of etcdctl has no values; ${remedy}`);
  }
  if (leased > 0) file.warnings.push(`left out ${leased} leased ${leased === 1 ? 'key' : 'keys'} of the file`);
  if (find('more')?.json === 'true')
    file.warnings.push('the file has only a part of its range: etcdctl ran with --limit');
}
