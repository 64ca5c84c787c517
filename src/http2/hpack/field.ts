/**
 * A header field as stored in HPACK tables: its name and value, plus their classification.
 *
 * Field strings hold octets: every character of `name` and `value` is one byte (U+0000..U+00FF). `kind` and `malformed`
 * are computed once, when the field is decoded, so an indexed field costs nothing per request.
 */

/** The role of a field in HTTP/2 (RFC 9113 §8.2.2, §8.3.1). */
export const FieldKind = {
  Regular: 0,
  Method: 1,
  Scheme: 2,
  Path: 3,
  Authority: 4,
  /** A pseudo-header that is invalid in a request: `:status` or an unknown one. */
  PseudoOther: 5,
  ContentLength: 6,
  /** `te`, whose only allowed value is `trailers`. */
  Te: 7,
  /** A connection-specific HTTP/1.1 field. It makes the message malformed. */
  ConnectionSpecific: 8,
} as const;
export type FieldKind = (typeof FieldKind)[keyof typeof FieldKind];

/** Per-field overhead in the table size and in SETTINGS_MAX_HEADER_LIST_SIZE (RFC 7541 §4.1). */
export const FIELD_OVERHEAD_BYTES = 32;

const KINDS: ReadonlyMap<string, FieldKind> = new Map<string, FieldKind>([
  [':method', FieldKind.Method],
  [':scheme', FieldKind.Scheme],
  [':path', FieldKind.Path],
  [':authority', FieldKind.Authority],
  ['content-length', FieldKind.ContentLength],
  ['te', FieldKind.Te],
  ['connection', FieldKind.ConnectionSpecific],
  ['keep-alive', FieldKind.ConnectionSpecific],
  ['proxy-connection', FieldKind.ConnectionSpecific],
  ['transfer-encoding', FieldKind.ConnectionSpecific],
  ['upgrade', FieldKind.ConnectionSpecific],
]);

/** A header field. Immutable: tables, requests and caches share one object. */
export class HeaderField {
  readonly name: string;
  readonly value: string;
  readonly kind: FieldKind;
  /**
   * True if the field has forbidden octets, such as an uppercase name or a line break in the value (RFC 9113 §8.2.1).
   */
  readonly malformed: boolean;
  /** Size as RFC 7541 §4.1 counts it. */
  readonly sizeBytes: number;

  constructor(name: string, value: string) {
    this.name = name;
    this.value = value;
    this.kind = kindOf(name);
    this.malformed = !isFieldName(name) || !isFieldValue(value);
    this.sizeBytes = name.length + value.length + FIELD_OVERHEAD_BYTES;
  }
}

function kindOf(name: string): FieldKind {
  const kind = KINDS.get(name);
  if (kind !== undefined) return kind;
  return name.charCodeAt(0) === 0x3a ? FieldKind.PseudoOther : FieldKind.Regular;
}

/** 1 for each octet allowed in a field name: the token characters of RFC 9110 §5.6.2 except uppercase letters. */
const NAME_OCTETS = new Uint8Array(256);
for (const character of "!#$%&'*+-.^_`|~0123456789abcdefghijklmnopqrstuvwxyz") {
  NAME_OCTETS[character.charCodeAt(0)] = 1;
}

function isFieldName(name: string): boolean {
  const first = name.charCodeAt(0) === 0x3a ? 1 : 0;
  if (name.length === first) return false;
  for (let at = first; at < name.length; at += 1) {
    if (NAME_OCTETS[name.charCodeAt(at)] !== 1) return false;
  }
  return true;
}

/** Above this length a regular expression is faster than a loop. */
const SHORT_LENGTH_MAX = 256;
const FORBIDDEN_OCTETS = /[\0\n\r]/;

function isFieldValue(value: string): boolean {
  const length = value.length;
  if (length === 0) return true;
  if (isBlank(value.charCodeAt(0)) || isBlank(value.charCodeAt(length - 1))) return false;
  if (length > SHORT_LENGTH_MAX) return !FORBIDDEN_OCTETS.test(value);
  for (let at = 0; at < length; at += 1) {
    const octet = value.charCodeAt(at);
    if (octet === 0x00 || octet === 0x0a || octet === 0x0d) return false;
  }
  return true;
}

function isBlank(octet: number): boolean {
  return octet === 0x20 || octet === 0x09;
}
