/**
 * Parses the flags of `kvorum start` and their ETCD_* variables into cluster options.
 *
 * `--flag value`, `--flag=value` and `-flag` are equivalent; a boolean is `--flag` or `--flag=false`. As in etcd,
 * setting both a flag and its variable is an error. The error for an unknown flag suggests the nearest known one.
 */
import { nearest } from '../../base/nearest.js';
import { parseDurationMs } from '../../host/config/duration.js';
import type { OptionSpec, ValueKind } from '../../host/config/option-spec.js';
import type { ClusterOptions, ClusterTlsOptions } from '../../host/config/options.js';
import { OPTIONS, type OptionSpecs, TLS_OPTIONS } from '../../host/config/schema.js';
import { checkValue } from '../../host/config/validate.js';
import { initialMemberCount } from '../../host/data/description.js';
import { restoredMemberCount } from '../../host/data/etcd-files.js';
import { isSharedUrl } from '../../host/resolve-options.js';
import { invalidOption } from '../../host/start-error.js';
import { readVariable } from './arguments.js';
import { findFlag } from './etcd-flags.js';
import { FEATURE_GATES, findStartFlag, placeholderOf, START_FLAGS, type StartFlag, variableOf } from './start-flags.js';

/** The unparsed values of flags, by name. */
export type FlagValues = Map<string, string>;

/** Joins the values of a repeatable flag. No argument can contain it. */
const VALUE_SEPARATOR = '\0';

/** etcd's feature gates that are accepted but set no option of their own. */
const OTHER_GATES = [
  'LeaseCheckpointPersist',
  'TxnModeWriteWithSharedBuffer',
  'SetMemberLocalAddr',
  'FastLeaseKeepAlive',
  'PriorityRequest',
  'AllAlpha',
  'AllBeta',
];

const PARSERS: Readonly<Record<ValueKind, (text: string, flag: string) => unknown>> = {
  text: text => text,
  number: parseInteger,
  duration: parseDuration,
  boolean: parseBoolean,
  list: text => text.split(',').flatMap(item => item.trim() || []),
};

/** Reads the arguments and the environment. `ownFlags` are a command's additional flags. Throws StartError. */
export function readFlags(
  args: readonly string[],
  environment: NodeJS.ProcessEnv,
  ownFlags: readonly StartFlag[] = [],
): FlagValues {
  const values: FlagValues = new Map();
  for (let at = 0; at < args.length; at++) {
    const argument = args[at] as string;
    const [, name, inlineValue] = /^--?([a-z][a-z0-9-]*)(?:=(.*))?$/s.exec(argument) ?? [];
    if (name === undefined) throw invalidOption(`unexpected argument ${argument}; see kvorum --help`);
    if (name === 'force-new-cluster') {
      throw invalidOption(
        'unknown flag --force-new-cluster; after a lost quorum, run: kvorum member recover --data-dir DIR',
      );
    }
    const spec = ownFlags.find(({ flag }) => flag === name) ?? findStartFlag(name);
    if (spec === undefined)
      throw invalidOption(`unknown flag --${name}${suggestFlag(name, ownFlags)}; see kvorum --help`);
    const value = inlineValue ?? (spec.kind === 'boolean' ? 'true' : args[++at]);
    if (value === undefined) throw invalidOption(`--${name} needs a value: --${name} ${placeholderOf(spec)}`);
    values.set(name, spec.isRepeatable && values.has(name) ? values.get(name) + VALUE_SEPARATOR + value : value);
  }
  for (const { flag, noVariable } of START_FLAGS) {
    const variable = variableOf(flag);
    const value = readVariable(environment, variable);
    if (value === undefined || noVariable) continue;
    if (values.has(flag)) {
      throw invalidOption(
        `conflicting environment variable is shadowed by corresponding command-line flag: unset ${variable} or drop --${flag}`,
      );
    }
    values.set(flag, value);
  }
  return values;
}

/** Returns the ETCD_* variables that match no flag. Like etcd, the command warns about them. */
export function unknownVariables(environment: NodeJS.ProcessEnv): string[] {
  const known = new Set(START_FLAGS.map(({ flag }) => variableOf(flag)));
  return Object.keys(environment).filter(name => name.startsWith('ETCD_') && !known.has(name));
}

/** Converts flag values to cluster options, with the defaults of the command. Throws StartError. */
export function clusterOptions(values: FlagValues, defaultPorts: readonly number[]): ClusterOptions {
  // The flag --port is one number, from which the option `ports` is computed below.
  const { ports: port, ...given } = parseOptions(values, OPTIONS) as Omit<ClusterOptions, 'ports'> & { ports?: number };
  // Empty items are kept, so that they are reported as invalid URLs.
  const urls = values.get(OPTIONS.listenClientUrls.flag)?.split(',');
  if (port !== undefined && urls !== undefined) {
    throw invalidOption('--port and --listen-client-urls are mutually exclusive; remove one of them');
  }
  const dataDir = given.dataDir ?? (given.ephemeral ? undefined : OPTIONS.dataDir.commandDefault);
  const urlCount = urls === undefined || isSharedUrl(urls) ? undefined : urls.length;
  const storedCount = dataDir === undefined ? undefined : (initialMemberCount(dataDir) ?? restoredMemberCount(dataDir));
  const members = given.members ?? urlCount ?? storedCount ?? OPTIONS.members.default;
  const options: { readonly [Name in keyof ClusterOptions]: ClusterOptions[Name] | undefined } = {
    ...given,
    members,
    dataDir,
    ephemeral: given.ephemeral || undefined,
    listenClientUrls: urls,
    tls: parseTlsOptions(values),
    ports: urls === undefined ? (consecutivePorts(port, members) ?? defaultPorts.slice(0, members)) : undefined,
    nextFreePorts: urls === undefined && port === undefined ? true : undefined,
    logLevel: given.logLevel ?? OPTIONS.logLevel.commandDefault,
  };
  return Object.fromEntries(Object.entries(options).filter(([, value]) => value !== undefined)) as ClusterOptions;
}

/** Returns a warning that an even number of members adds no fault tolerance, or undefined for an odd number. */
export function evenSizeWarning(members: number): string | undefined {
  if (members % 2 === 1) return undefined;
  const quorum = members / 2 + 1;
  const failures = members - quorum;
  return (
    `${members} members need ${quorum} for a quorum and survive ${failures} failure${failures === 1 ? '' : 's'}, ` +
    `no more than ${members - 1} members do; use ${members - 1} or ${members + 1}`
  );
}

/** Returns the value of a boolean flag, false if it is absent. Throws StartError. */
export function readBooleanFlag(values: FlagValues, flag: string): boolean {
  return parseBoolean(values.get(flag) ?? 'false', flag);
}

/** Returns each value of a repeatable flag. */
export function readRepeatedFlag(values: FlagValues, flag: string): string[] {
  return values.get(flag)?.split(VALUE_SEPARATOR) ?? [];
}

/** Returns whether --lab or --no-lab asks for the lab; undefined if neither is given. Throws StartError. */
export function readLabFlags(values: FlagValues): boolean | undefined {
  const wantsLab = values.has('lab') ? readBooleanFlag(values, 'lab') : undefined;
  if (!readBooleanFlag(values, 'no-lab')) return wantsLab;
  if (wantsLab === true) throw invalidOption('--lab and --no-lab are mutually exclusive; remove one of them');
  return false;
}

/** Returns the options of `specs` that a flag or a feature gate sets. */
function parseOptions(values: FlagValues, specs: OptionSpecs): Record<string, unknown> {
  const gates = parseFeatureGates(values.get('feature-gates') ?? '');
  const entries = Object.entries(specs).map(([name, spec]) => {
    const value = spec.gate === undefined ? parseFlag(values, spec) : (gates.get(spec.gate) ?? gates.get('AllAlpha'));
    return [name, value] as const;
  });
  return Object.fromEntries(entries.filter(([, value]) => value !== undefined));
}

function parseFlag(values: FlagValues, spec: OptionSpec): unknown {
  if (spec.flag === undefined) return undefined;
  const text = values.get(spec.flag);
  if (text === undefined) return undefined;
  // The cluster checks ranges when it starts. Choices cannot wait: the command opens its log with them before that.
  if (spec.choices !== undefined) checkValue(`--${spec.flag}`, spec, text);
  return PARSERS[spec.kind](text, spec.flag);
}

function parseBoolean(text: string, flag: string): boolean {
  if (['true', '1', 't', 'T', 'TRUE', 'True'].includes(text)) return true;
  if (['false', '0', 'f', 'F', 'FALSE', 'False'].includes(text)) return false;
  throw invalidOption(`--${flag} must be true or false, got ${text}`);
}

function parseInteger(text: string, flag: string): number {
  if (!/^-?\d+$/.test(text)) throw invalidOption(`--${flag} must be an integer, got ${text}`);
  return Number(text);
}

function parseDuration(text: string, flag: string): number {
  const durationMs = parseDurationMs(text);
  if (durationMs === undefined)
    throw invalidOption(`--${flag} must be a duration such as 500ms, 10s or 1m30s, got ${text}`);
  return durationMs;
}

/** Returns undefined if no flag enables or configures TLS. */
function parseTlsOptions(values: FlagValues): ClusterTlsOptions | undefined {
  const { autoTls = false, ...options } = parseOptions(values, TLS_OPTIONS) as ClusterTlsOptions;
  // For these two files, an empty path means that there is no file.
  const given = Object.entries(options).filter(
    ([name, value]) => value !== '' || (name !== 'trustedCaFile' && name !== 'clientCrlFile'),
  );
  return autoTls || given.length > 0 ? { ...Object.fromEntries(given), autoTls } : undefined;
}

function parseFeatureGates(text: string): Map<string, boolean> {
  const gates = new Map<string, boolean>();
  for (const item of text.split(',').filter(part => part !== '')) {
    const [name = '', value = ''] = item.split('=');
    if (!FEATURE_GATES.includes(name) && !OTHER_GATES.includes(name)) {
      throw invalidOption(`--feature-gates: unrecognized feature gate: ${name}`);
    }
    if (value !== 'true' && value !== 'false') {
      throw invalidOption(`--feature-gates: ${name} must be true or false, got ${value || 'no value'}`);
    }
    gates.set(name, value === 'true');
  }
  return gates;
}

/** Expands `--port 4000` to 4000, 4001, 4002, and `--port 0` to a free port for each member. */
function consecutivePorts(port: number | undefined, members: number): number[] | undefined {
  if (port === undefined) return undefined;
  return Array.from({ length: Math.min(members, OPTIONS.members.max) }, (_, at) => (port === 0 ? 0 : port + at));
}

function suggestFlag(name: string, ownFlags: readonly StartFlag[]): string {
  if (findFlag(name) !== undefined) return ' (kvorum-etcd takes all flags of etcd)';
  const names = [...ownFlags, ...START_FLAGS].map(({ flag }) => flag);
  const near = nearest(name, names) ?? names.find(other => other.includes(name) || name.includes(other));
  return near === undefined ? '' : ` (did you mean --${near}?)`;
}
