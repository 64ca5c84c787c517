/** Applies the defaults of the schema. Tasks and the simulator use it too, so it must not import other host code. */
import type { MemberSettings } from '../../transport/control.js';
import type { OptionSpec } from './option-spec.js';
import type { ClusterOptions } from './options.js';
import { OPTIONS } from './schema.js';

type NamesWith<Property> = {
  [Name in keyof typeof OPTIONS]: (typeof OPTIONS)[Name] extends Property ? Name : never;
}[keyof typeof OPTIONS];

/** Options in which every option that has a default is present. */
export type DefaultedOptions = ClusterOptions & Required<Pick<ClusterOptions, NamesWith<{ default: unknown }>>>;

const SPECS = Object.entries(OPTIONS) as [keyof ClusterOptions, OptionSpec][];

/** Returns `options` with defaults in place of values that are undefined or null, or 0 where 0 selects the default. */
export function withDefaults(options: ClusterOptions): DefaultedOptions {
  const entries = SPECS.map(([name, spec]) => {
    const value = options[name];
    return [name, spec.zeroMeansDefault ? value || spec.default : (value ?? spec.default)] as const;
  });
  return Object.fromEntries(entries.filter(([, value]) => value !== undefined)) as unknown as DefaultedOptions;
}

type MemberOptions = Pick<DefaultedOptions, NamesWith<{ scope: 'member' }>>;

/** Returns the options that are passed to the members unchanged. */
export function pickMemberOptions(options: DefaultedOptions): MemberOptions {
  const entries = SPECS.filter(([, spec]) => spec.scope === 'member').map(([name]) => [name, options[name]]);
  return Object.fromEntries(entries) as MemberOptions;
}

/** The settings of a durable member with default options. */
export const MEMBER_DEFAULTS: MemberSettings = {
  ...pickMemberOptions(withDefaults({})),
  // resolve-options.ts computes the following settings from several options.
  leaseCheckpointIntervalMs: 0,
  autoCompaction: { mode: OPTIONS.autoCompactionMode.default, retention: 0 },
  compactHashCheckIntervalMs: 0,
  authToken: OPTIONS.authToken.default,
  durable: true,
};
