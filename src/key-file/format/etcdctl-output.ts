/**
 * Reads the output of `etcdctl get -w json`, and rejects etcdctl's output in any other form. An edited file does not
 * show whether its keys and values still are base64.
 */
import { utf8Decode } from '../../base/bytes.js';
import type { KeyFileBuilder, WrittenEntry } from './entries.js';
import { JsonScanner } from './json-scanner.js';
import { parseBase64 } from './text.js';

const RESPONSE_FIELDS: readonly unknown[] = ['header', 'kvs', 'more', 'count'];
/** The number of a file's first entries that identify etcdctl's output. */
export const IDENTIFYING_ENTRIES = RESPONSE_FIELDS.length + 1;

/** The first keys of one element of `kvs`, and of `-w fields`. An export is sorted, so it has neither order. */
const OTHER_OUTPUTS = [
  ['key', 'create_revision'],
  ['ClusterID', 'MemberID', 'Revision'],
];
const REMEDY = 'use the output of `etcdctl get -w json` unchanged, or `kvorum export` for a file that you can edit';
/** Words, numbers and paths. They are valid base64 if their length is a multiple of 4, but base64 is rarely like them. */
const WORDS = /^\/?((\d+(?!\d)|[A-Z]?[a-z]{2,}(?![a-z]))\/?)+$/;
const WORDS_LENGTH_MAX = 1_024;

/** Returns whether a file's first entries are those of a range response. */
export function isRangeResponse(first: readonly WrittenEntry[]): boolean {
  const header = findCollection(first, 'header');
  return hasOnlyResponseFields(first) && /^\{.*"(cluster_id|revision)":/s.test(header);
}

/** Fails if a file's first entries are a part of etcdctl's output, or that output in another syntax. */
export function rejectOtherOutput(first: readonly WrittenEntry[], file: KeyFileBuilder): void {
  const isOutput =
    OTHER_OUTPUTS.some(keys => keys.every((key, at) => first[at]?.key === key)) ||
    (hasOnlyResponseFields(first) &&
      (/^\[\{.*"key":/s.test(findCollection(first, 'kvs')) || /"raft_term":/.test(findCollection(first, 'header'))));
  if (isOutput) failAsEdited(first[0]?.line, file);
}

/** Fails if an entry is etcdctl's list of keys, next to entries that a user has added. */
export function rejectKeyList({ key, value, isCollection, line }: WrittenEntry, file: KeyFileBuilder): void {
  if (key === 'kvs' && isCollection && /"(create|mod)_revision":/.test(value as string)) failAsEdited(line, file);
}

/** Adds the keys of a range response to `file`. */
export function readRangeResponse(response: readonly WrittenEntry[], file: KeyFileBuilder): void {
  const find = (field: string) => response.find(({ key }) => key === field);
  const { value: kvs = '[]', isCollection = true, line = 1 } = find('kvs') ?? {};
  if (!isCollection || kvs[0] !== '[') file.fail(line, `kvs must be a list; ${REMEDY}`);
  const keys = new Base64Field('key', line, file);
  const values = new Base64Field('value', line, file);
  let count = 0;
  let leased = 0;
  let hasValues = false;
  for (const json of new JsonScanner(kvs as string, file).elements()) {
    const { key = 'null', value = '""', lease = '0' } = readKeyValue(json, file);
    hasValues ||= value !== '""';
    if (lease === '0' || lease === '"0"') file.add(keys.decode(key, count), values.decode(value, count), line);
    else leased++;
    count++;
  }
  keys.check();
  values.check();
  // An import of this output would erase every value.
  if (!hasValues && (count > 0 || /[1-9]/.test(String(find('count')?.value ?? '')))) {
    const remedy = 'run etcdctl without --keys-only and --count-only, or use `kvorum export`';
    file.fail(line, `the output of etcdctl has no values; ${remedy}`);
  }
  if (leased > 0) file.warn('leased', `left out ${leased} leased ${leased === 1 ? 'key' : 'keys'} of the file`);
  if (find('more')?.value === 'true') {
    file.warn('more', 'the file has only a part of its range: etcdctl ran with --limit');
  }
}

function hasOnlyResponseFields(first: readonly WrittenEntry[]): boolean {
  const keys = first.map(({ key }) => key);
  return keys.every((key, at) => RESPONSE_FIELDS.includes(key) && keys.indexOf(key) === at);
}

/** Returns the JSON of a mapping or list, and the empty string for any other value. */
function findCollection(entries: readonly WrittenEntry[], name: string): string {
  return (entries.find(({ key, isCollection }) => key === name && isCollection)?.value as string | undefined) ?? '';
}

function failAsEdited(line: number | undefined, file: KeyFileBuilder): never {
  return file.fail(line, `found etcdctl's output, edited or in another format; ${REMEDY}`);
}

/** Returns the JSON of the fields that an import uses. */
function readKeyValue(json: string, file: KeyFileBuilder): Partial<Record<'key' | 'value' | 'lease', string>> {
  const fields: Record<string, string> = {};
  if (!json.startsWith('{')) return fields;
  for (const member of new JsonScanner(json, file).members()) {
    if (['key', 'value', 'lease'].includes(member.name)) fields[member.name] = member.json;
  }
  return fields;
}

/** Decodes the keys or the values of a response, and detects that a user has decoded them already. */
class Base64Field {
  readonly #name: string;
  readonly #line: number;
  readonly #file: KeyFileBuilder;
  #hasPadding = false;
  /** The number of strings that decode to bytes other than text, and how many of them read as words. */
  #binary = 0;
  #words = 0;
  #firstWord = 0;

  constructor(name: string, line: number, file: KeyFileBuilder) {
    this.#name = name;
    this.#line = line;
    this.#file = file;
  }

  decode(json: string, index: number): Uint8Array {
    const base64 = json.startsWith('"') ? (JSON.parse(json) as string) : this.#fail(index);
    // etcdctl writes padding and no white space.
    const bytes = (base64.length % 4 === 0 && !/\s/.test(base64) && parseBase64(base64)) || this.#fail(index);
    this.#hasPadding ||= base64.endsWith('=');
    if (!isText(bytes)) {
      this.#binary++;
      if (base64.length <= WORDS_LENGTH_MAX && WORDS.test(base64) && this.#words++ === 0) this.#firstWord = index;
    }
    return bytes;
  }

  /**
   * Checks whether the strings so far are text that is valid base64 by chance, such as `5432`. Such text usually decodes
   * to binary data. Fails if half of those strings read as words, and otherwise warns unless a string has padding.
   */
  check(): void {
    if (this.#binary === 0) return;
    if (2 * this.#words >= this.#binary) this.#fail(this.#firstWord);
    if (this.#hasPadding) return;
    const message = `the file has ${this.#name}s that decode to binary data; that is wrong if you decoded its base64`;
    this.#file.warn(`binary ${this.#name}`, message);
  }

  #fail(index: number): never {
    return this.#file.fail(this.#line, `kvs[${index}].${this.#name} is not etcdctl's base64; ${REMEDY}`);
  }
}

function isText(bytes: Uint8Array): boolean {
  const text = utf8Decode(bytes);
  return text !== undefined && !/[^\P{Cc}\t\n\r]/u.test(text);
}
