/** The fields of lab requests (lab/fields.ts) as command-line flags. */
import { invalidOption } from '../../base/start-error.js';
import { FIELD_KINDS, type Field } from '../../lab/fields.js';
import type { Flag } from './flag.js';

/** Placeholder in the help text for each kind of value. */
const PLACEHOLDERS = {
  member: 'MEMBER',
  groups: 'MEMBER,…',
  milliseconds: 'TIME',
  seconds: 'TIME',
  fraction: 'PERCENT',
  lease: 'LEASE',
  leases: 'KEY',
  text: 'TEXT',
  methods: 'METHOD,…',
  count: 'N',
  boolean: '',
} as const;

/** Returns the word for a field's value in a help text. */
export function placeholderOf({ kind, placeholder }: Field): string {
  return placeholder ?? PLACEHOLDERS[kind];
}

export function toFlag(field: Field): Flag {
  return {
    kind: field.kind === 'boolean' ? 'boolean' : 'text',
    placeholder: placeholderOf(field),
    help: field.description,
    ...(field.kind === 'leases' && { isRepeatable: true }),
  };
}

/** Parses the value of a field's flag. Returns undefined if it is absent or false. Throws StartError. */
export function parseFlag({ kind, flag }: Field, given: unknown): unknown {
  if (given === undefined || given === false) return undefined;
  const args = [given].flat().map(String);
  if (args.length === 0) return undefined;
  const value = FIELD_KINDS[kind].parse(args);
  if (value === undefined) throw invalidOption(`--${flag} must be ${FIELD_KINDS[kind].description}, got ${given}`);
  return value;
}
