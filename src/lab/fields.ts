/**
 * Named values of a request, each of a kind: what may stand in its JSON, and how a command line spells it.
 *
 *     {"from":"m1","to":"m2","ms":200}    m1 m2 200ms
 *
 * Imports nothing: browsers load it, too.
 */

/** What fields hold. */
interface Values {
  /** A member's name or hexadecimal id. */
  member: string;
  /** Members on the same side, for each side of a partition. */
  groups: readonly (readonly string[])[];
  milliseconds: number;
  seconds: number;
  permille: number;
  /** Hexadecimal. */
  lease: string;
  text: string;
  count: number;
  boolean: boolean;
}

export type FieldKind = keyof Values;

export interface Field {
  readonly kind: FieldKind;
  readonly about: string;
  readonly isOptional?: true;
  /** On the command line it is this flag; undefined: its place says what it is. */
  readonly flag?: string;
}

export type Fields = Readonly<Record<string, Field>>;

/** The object that fields describe. */
export type BodyOf<Named extends Fields> = {
  readonly [Name in keyof Named as Named[Name] extends { isOptional: true }
    ? never
    : Name]: Values[Named[Name]['kind']];
} & {
  readonly [Name in keyof Named as Named[Name] extends { isOptional: true }
    ? Name
    : never]?: Values[Named[Name]['kind']];
};

interface Kind<Value> {
  readonly about: string;
  isValid(value: unknown): boolean;
  /** As it stands on a command line. */
  write(value: Value): string;
  /** What words of a command line say; undefined: no such value. */
  read(words: readonly string[]): Value | undefined;
}

const isText = (value: unknown): value is string => typeof value === 'string' && value !== '';
const isCount = (value: unknown): value is number => typeof value === 'number' && value >= 0 && Number.isFinite(value);
/** Maximum length of a list in a request; far more than a cluster has members. */
export const LIST_ITEMS_MAX = 100;
const isShortList = (value: unknown): value is unknown[] => Array.isArray(value) && value.length <= LIST_ITEMS_MAX;
const secondsOf: Readonly<Record<string, number>> = { ms: 0.001, s: 1, m: 60, h: 3600, d: 86_400 };

/** Seconds of `30s`, `1m30s`, `200ms`. */
function readSeconds(text = ''): number | undefined {
  if (!/^(\d+(\.\d+)?(ms|s|m|h|d))+$/.test(text)) return undefined;
  const parts = [...text.matchAll(/([\d.]+)(ms|s|m|h|d)/g)];
  return parts.reduce((sum, [, number, unit]) => sum + Number(number) * (secondsOf[unit as string] as number), 0);
}

/** Each kind of value: what may stand in a body, and how a command line spells it. */
export const kinds: { readonly [Name in FieldKind]: Kind<Values[Name]> } = {
  member: { about: 'the name of a member', isValid: isText, write: text => text, read: ([word]) => word },
  text: { about: 'a text', isValid: isText, write: text => text, read: ([word]) => word },
  lease: {
    about: 'the hexadecimal id of a lease',
    isValid: value => isText(value) && /^[0-9a-f]{1,16}$/i.test(value),
    write: text => text,
    read: ([word]) => word,
  },
  count: {
    about: 'a whole number',
    isValid: value => isCount(value) && Number.isInteger(value),
    write: String,
    read: ([word = '']) => (/^\d{1,15}$/.test(word) ? Number(word) : undefined),
  },
  boolean: { about: 'true or false', isValid: value => typeof value === 'boolean', write: String, read: () => true },
  milliseconds: {
    about: 'a whole number of milliseconds',
    isValid: value => isCount(value) && Number.isInteger(value),
    write: ms => `${ms}ms`,
    read: ([word]) => {
      const seconds = readSeconds(word);
      return seconds === undefined ? undefined : Math.round(seconds * 1000);
    },
  },
  seconds: {
    about: 'a number of seconds above 0',
    isValid: value => isCount(value) && value > 0,
    write: seconds => `${seconds}s`,
    read: ([word]) => readSeconds(word),
  },
  permille: {
    about: 'a whole number from 0 to 1000',
    isValid: value => isCount(value) && Number.isInteger(value) && value <= 1000,
    write: permille => `${permille / 10}%`,
    read: ([word = '']) => (/^\d+(\.\d)?%$/.test(word) ? Math.round(Number.parseFloat(word) * 10) : undefined),
  },
  groups: {
    about: 'lists of members: [["m1"], ["m2", "m3"]]',
    isValid: value =>
      isShortList(value) && value.every(group => isShortList(group) && group.every(name => isText(name))),
    write: groups => groups.map(group => group.join(',')).join(' '),
    read: words => words.map(word => word.split(',')),
  },
};

/** Any such object, as it comes over the network. */
export type AnyBody = Readonly<Record<string, unknown>>;

/** What is wrong with a body of `name`, in one line; undefined: nothing. */
export function problemOf(name: string, fields: Fields, body: AnyBody): string | undefined {
  for (const [field, { kind, isOptional }] of Object.entries(fields)) {
    const value = body[field];
    if (value === undefined && isOptional === true) continue;
    if (!kinds[kind].isValid(value)) return `${name}: ${field} is ${kinds[kind].about}, not ${quote(value)}`;
  }
  const unknown = Object.keys(body).find(key => !Object.hasOwn(fields, key));
  if (unknown === undefined) return undefined;
  return `${name} takes ${Object.keys(fields).join(', ') || 'nothing'}; there is no ${unknown}`;
}

function quote(value: unknown): string {
  try {
    return JSON.stringify(value);
  } catch {
    return 'a value that is nested too deeply';
  }
}

/** A body in which other words stand for the members. */
export function withMembers(fields: Fields, body: AnyBody, word: (member: string) => string): AnyBody {
  const entries = Object.entries(body).map(([name, value]) => {
    const kind = fields[name]?.kind;
    if (kind === 'member') return [name, word(value as string)];
    if (kind === 'groups') return [name, (value as Values['groups']).map(group => group.map(word))];
    return [name, value];
  });
  return Object.fromEntries(entries);
}

/** A body as words of a command line. */
export function wordsOf(fields: Fields, body: AnyBody): string[] {
  return Object.entries(fields).flatMap(([field, { kind, flag }]) => {
    const value = body[field];
    if (value === undefined) return [];
    if (kind === 'boolean') return value === true ? [`--${flag}`] : [];
    const written = kinds[kind].write(value as never);
    return flag === undefined ? [written] : [`--${flag}`, written];
  });
}
