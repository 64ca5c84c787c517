/**
 * Typed request fields: their validation in JSON and their syntax on the command line.
 *
 *     {"from":"m1","to":"m2","ms":200}    m1 m2 200ms
 *
 * The console bundles this module too.
 */
import { parseDurationMs } from '../base/duration.js';
import { escapeLine, posixQuote } from '../base/escape.js';
import { encodeBase64 } from '../base/json-bytes.js';

/** The value type of each kind of field. */
interface Values {
  /** A member's name or hexadecimal id. */
  member: string;
  /** The members on each side of a partition. */
  groups: readonly (readonly string[])[];
  milliseconds: number;
  seconds: number;
  /** A probability from 0 to 1, which the command line writes as a percentage. */
  fraction: number;
  /** Lease ID in hexadecimal. */
  lease: string;
  /** Keys that have a lease, or lease IDs in hexadecimal. The flag is repeated for each. */
  leases: readonly string[];
  text: string;
  /** The name of a gRPC method, or several. */
  methods: string | readonly string[];
  count: number;
  boolean: boolean;
}

export type FieldKind = keyof Values;

export interface Field {
  readonly kind: FieldKind;
  readonly description: string;
  readonly isOptional?: true;
  /** Name of the command-line flag. Undefined for a positional argument. */
  readonly flag?: string;
  /** The word for the value in the help, if that of its kind is too general. */
  readonly placeholder?: string;
  /** The valid values, for the OpenAPI description and the console. The library checks them. */
  readonly choices?: readonly string[];
}

export type Fields = Readonly<Record<string, Field>>;

/** The request body type that a set of fields describes. */
export type BodyOf<FieldSet extends Fields> = {
  readonly [Name in keyof FieldSet as FieldSet[Name] extends { isOptional: true }
    ? never
    : Name]: Values[FieldSet[Name]['kind']];
} & {
  readonly [Name in keyof FieldSet as FieldSet[Name] extends { isOptional: true }
    ? Name
    : never]?: Values[FieldSet[Name]['kind']];
};

interface Kind<Value> {
  readonly description: string;
  isValid(value: unknown): boolean;
  /** Formats a value for the command line. */
  format(value: Value): string;
  /** Parses command-line arguments. Returns undefined if they are invalid. */
  parse(args: readonly string[]): Value | undefined;
}

const isText = (value: unknown): value is string => typeof value === 'string' && value !== '';
const isCount = (value: unknown): value is number => typeof value === 'number' && value >= 0 && Number.isFinite(value);
/** Maximum length of a list in a request; far more than a cluster has members. */
export const LIST_ITEMS_MAX = 100;
const isShortList = (value: unknown): value is unknown[] => Array.isArray(value) && value.length <= LIST_ITEMS_MAX;

/** Parses a duration in Go's syntax, which may also have days (`1d12h`), into seconds. */
function parseSeconds(text = ''): number | undefined {
  const ms = parseDurationMs(text.replace(/(?<![\d.])(\d+(?:\.\d+)?)d/g, (_, days) => `${24 * days}h`));
  return ms === undefined || ms < 0 ? undefined : ms / 1_000;
}

/** Validation and command-line syntax for each kind of field. */
export const FIELD_KINDS: { readonly [Name in FieldKind]: Kind<Values[Name]> } = {
  member: { description: 'a member name or ID', isValid: isText, format: text => text, parse: ([arg]) => arg },
  text: { description: 'a non-empty string', isValid: isText, format: posixQuote, parse: ([arg]) => arg },
  methods: {
    description: 'the name of a method, or a list of names',
    isValid: value => isText(value) || (isShortList(value) && value.length > 0 && value.every(isText)),
    format: names => posixQuote([names].flat().join(',')),
    parse: ([arg = '']) => (arg.includes(',') ? arg.split(',') : arg),
  },
  lease: {
    description: 'a hexadecimal lease ID',
    isValid: value => isText(value) && /^[0-9a-f]{1,16}$/i.test(value),
    format: text => text,
    parse: ([arg]) => arg,
  },
  leases: {
    description: `a list of at most ${LIST_ITEMS_MAX} keys or hexadecimal lease IDs`,
    isValid: value => isShortList(value) && value.every(isText),
    format: names => names.map(posixQuote).join(' '),
    parse: args => args,
  },
  count: {
    description: 'a non-negative integer',
    isValid: value => isCount(value) && Number.isInteger(value),
    format: String,
    parse: ([arg = '']) => (/^\d{1,15}$/.test(arg) ? Number(arg) : undefined),
  },
  boolean: {
    description: 'true or false',
    isValid: value => typeof value === 'boolean',
    format: String,
    parse: () => true,
  },
  milliseconds: {
    description: 'a non-negative integer number of milliseconds',
    isValid: value => isCount(value) && Number.isInteger(value),
    format: ms => `${ms}ms`,
    parse: ([arg]) => {
      const seconds = parseSeconds(arg);
      return seconds === undefined ? undefined : Math.round(seconds * 1000);
    },
  },
  seconds: {
    description: 'a positive number of seconds',
    isValid: value => isCount(value) && value > 0,
    format: seconds => `${seconds}s`,
    parse: ([arg]) => parseSeconds(arg),
  },
  fraction: {
    description: 'a number from 0 to 1',
    isValid: value => isCount(value) && value <= 1,
    format: fraction => fraction.toLocaleString('en-US', { style: 'percent', maximumFractionDigits: 20 }),
    // A division by 100 would turn 0.7% into 0.006999999999999999.
    parse: ([arg = '']) => (/^\d+(\.\d+)?%$/.test(arg) ? Number(arg.replace('%', 'e-2')) : undefined),
  },
  groups: {
    description: 'a list of member lists, such as [["m1"], ["m2", "m3"]]',
    isValid: value =>
      isShortList(value) && value.every(group => isShortList(group) && group.every(name => isText(name))),
    format: groups => groups.map(group => group.join(',')).join(' '),
    parse: args => args.map(arg => arg.split(',')),
  },
};

/** A request body that has not been validated. */
export type AnyBody = Readonly<Record<string, unknown>>;

/** Validates the body of the request `name`. Returns a one-line error message, or undefined if the body is valid. */
export function validateBody(name: string, fields: Fields, body: AnyBody): string | undefined {
  for (const [field, { kind, isOptional }] of Object.entries(fields)) {
    const value = body[field];
    if (value === undefined && isOptional === true) continue;
    if (!FIELD_KINDS[kind].isValid(value))
      return `${name}: ${field} must be ${FIELD_KINDS[kind].description}, got ${quote(value)}`;
  }
  const unknown = Object.keys(body).find(key => !Object.hasOwn(fields, key));
  if (unknown === undefined) return undefined;
  return `${name}: unknown field ${unknown}; valid fields: ${Object.keys(fields).join(', ') || 'none'}`;
}

function quote(value: unknown): string {
  try {
    return JSON.stringify(value);
  } catch {
    return 'a value that is nested too deeply';
  }
}

/** Returns a copy of `body` in which every member reference is replaced by the result of `mapMember`. */
export function mapMembers(fields: Fields, body: AnyBody, mapMember: (member: string) => string): AnyBody {
  const entries = Object.entries(body).map(([name, value]) => {
    const kind = fields[name]?.kind;
    if (kind === 'member') return [name, mapMember(value as string)];
    if (kind === 'groups') return [name, (value as Values['groups']).map(group => group.map(mapMember))];
    return [name, value];
  });
  return Object.fromEntries(entries);
}

/** Formats a request body as command-line arguments. */
export function formatArguments(fields: Fields, body: AnyBody): string[] {
  return Object.entries(fields).flatMap(([field, { kind, flag }]) => {
    const value = body[field];
    if (value === undefined) return [];
    if (kind === 'boolean') return value === true ? [`--${flag}`] : [];
    // A command line cannot hold every control character, and a terminal would interpret them.
    if (typeof value === 'string' && `${field}64` in fields && escapeLine(value) !== value) {
      return [`--${flag}64`, encodeBase64(value)];
    }
    const occurrences = kind === 'leases' ? (value as Values['leases']).map(name => [name]) : [value];
    return occurrences.flatMap(each => {
      const formatted = FIELD_KINDS[kind].format(each as never);
      if (flag === undefined) return [formatted];
      return String(each).startsWith('-') ? [`--${flag}=${formatted}`] : [`--${flag}`, formatted];
    });
  });
}
