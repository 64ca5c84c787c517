/**
 * Parses the flags of `kvorum start` and their ETCD_* variables into cluster options. The syntax is etcd's, so `-flag`
 * means `--flag`, and setting both a flag and its variable is an error.
 */
import { nearest } from '../../base/nearest.js';
import { invalidOption } from '../../base/start-error.js';
import type { OptionSpec } from '../../host/config/option-spec.js';
import type { ClusterOptions, ClusterTlsOptions } from '../../host/config/options.js';
import { OPTIONS, type OptionSpecs, TLS_OPTIONS } from '../../host/config/schema.js';
import { checkValue } from '../../host/config/validate.js';
import { initialMemberCount } from '../../host/data/description.js';
import { restoredMemberCount } from '../../host/data/etcd-files.js';
import { shellQuote } from '../../host/data/files.js';
import { isSharedUrl } from '../../host/resolve-options.js';
import { findFlag } from './etcd-flags.js';
import { type Flag, type FlagTable, variableOf } from './flag.js';
import { type FlagTexts, KVORUM_DIALECT, parseArguments, requireValue, toValues } from './parse.js';
import { FEATURE_GATES, LAB_FLAGS, START_FLAGS } from './start-flags.js';
import { type Dialect, tokenize } from './tokens.js';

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

const START_DIALECT: Dialect = {
  hasSingleDashNames: true,
  unknownFlag: (written, flags) => invalidOption(describeUnknownFlag(written.replace(/^--?/, ''), flags)),
  missingValue: KVORUM_DIALECT.missingValue,
  invalidValue: KVORUM_DIALECT.invalidValue,
};

/** Reads the arguments and the environment. `ownFlags` are a command's additional flags. Throws StartError. */
export function readFlags(
  args: readonly string[],
  environment: NodeJS.ProcessEnv,
  ownFlags: FlagTable = {},
): FlagTexts {
  const { texts, words } = parseArguments(
    args,
    { ...START_FLAGS, ...ownFlags },
    { dialect: START_DIALECT, environment },
  );
  if (words.length === 0) return texts;
  throw invalidOption(`unexpected argument ${words[0]}; see kvorum --help, or start a member with kvorum lab start`);
}

/**
 * Like {@link readFlags}, for the subcommand `name`, which runs the command after `--`. The command is empty if there is
 * none. Throws StartError.
 */
export function readFlagsAndCommand(
  name: string,
  args: readonly string[],
  environment: NodeJS.ProcessEnv,
  ownFlags: FlagTable,
): { readonly texts: FlagTexts; readonly command: readonly string[] } {
  const separator = args.includes('--') ? args.indexOf('--') : args.length;
  const flags = args.slice(0, separator);
  // Stop at the first word, because the flags after it are probably those of the user's command.
  for (const token of tokenize(flags, { ...START_FLAGS, ...ownFlags }, START_DIALECT)) {
    if (token.type !== 'word') continue;
    const example =
      separator < args.length ? '[flags] -- COMMAND' : args.toSpliced(token.at, 0, '--').map(shellQuote).join(' ');
    throw invalidOption(`unexpected argument ${token.text}; put -- before the command: kvorum ${name} ${example}`);
  }
  // The variable names the development data, which a test must not get without asking for them.
  const texts = readFlags(flags, { ...environment, ETCD_DATA_DIR: undefined }, ownFlags);
  return { texts, command: args.slice(separator + 1) };
}

/** Returns the ETCD_* variables that match no flag. Like etcd, the command warns about them. */
export function unknownVariables(environment: NodeJS.ProcessEnv): string[] {
  const known = new Set(Object.keys(START_FLAGS).map(name => variableOf(name)));
  return Object.keys(environment).filter(name => name.startsWith('ETCD_') && !known.has(name));
}

/** Converts flag values to cluster options, with the defaults of the command. Throws StartError. */
export function clusterOptions(texts: FlagTexts, defaultPorts: readonly number[]): ClusterOptions {
  // The flag --port is one number, from which the option `ports` is computed below.
  const { ports: port, ...given } = parseOptions(texts, OPTIONS) as Omit<ClusterOptions, 'ports'> & { ports?: number };
  // Empty items are kept, so that they are reported as invalid URLs.
  const urls = texts.get(OPTIONS.listenClientUrls.flag)?.split(',');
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
    tls: parseTlsOptions(texts),
    reportedFeatureGates: listReportedGates(parseFeatureGates(texts.get('feature-gates') ?? '')),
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

/** Returns whether --lab or --no-lab asks for the lab; undefined if neither is given. Throws StartError. */
export function readLabFlags(texts: FlagTexts): boolean | undefined {
  const { lab, 'no-lab': noLab } = toValues(LAB_FLAGS, texts);
  if (lab && noLab) throw invalidOption('--lab and --no-lab are mutually exclusive; remove one of them');
  return noLab || texts.has('lab') ? lab : undefined;
}

/** Returns the options of `specs` that a flag or a feature gate sets. */
function parseOptions(texts: FlagTexts, specs: OptionSpecs): Record<string, unknown> {
  const gates = parseFeatureGates(texts.get('feature-gates') ?? '');
  const entries = Object.entries(specs).map(([name, spec]) => {
    const value = spec.gate === undefined ? parseFlag(texts, spec) : (gates.get(spec.gate) ?? gates.get('AllAlpha'));
    return [name, value] as const;
  });
  return Object.fromEntries(entries.filter(([, value]) => value !== undefined));
}

function parseFlag(texts: FlagTexts, spec: OptionSpec): unknown {
  if (spec.flag === undefined) return undefined;
  const text = texts.get(spec.flag);
  if (text === undefined) return undefined;
  // The cluster checks ranges when it starts. Choices cannot wait: the command opens its log with them before that.
  if (spec.choices !== undefined) checkValue(`--${spec.flag}`, spec, text);
  return requireValue(`--${spec.flag}`, START_FLAGS[spec.flag] as Flag, text);
}

/** Returns undefined if no flag enables or configures TLS. */
function parseTlsOptions(texts: FlagTexts): ClusterTlsOptions | undefined {
  const { autoTls = false, ...options } = parseOptions(texts, TLS_OPTIONS) as ClusterTlsOptions;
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
    gates.set(name, requireValue(`--feature-gates: ${name}`, { kind: 'boolean' }, value));
  }
  return gates;
}

/** Returns those of `OTHER_GATES` that are enabled, or undefined if none of them is given. */
function listReportedGates(gates: ReadonlyMap<string, boolean>): string[] | undefined {
  if (!OTHER_GATES.some(name => gates.has(name))) return undefined;
  const beta: readonly string[] = OPTIONS.reportedFeatureGates.default;
  const isImplied = (name: string) =>
    beta.includes(name) ? gates.get('AllBeta') !== false : name !== 'AllBeta' && gates.get('AllAlpha') === true;
  return OTHER_GATES.filter(name => gates.get(name) ?? isImplied(name));
}

/** Expands `--port 4000` to 4000, 4001, 4002, and `--port 0` to a free port for each member. */
function consecutivePorts(port: number | undefined, members: number): number[] | undefined {
  if (port === undefined) return undefined;
  return Array.from({ length: Math.min(members, OPTIONS.members.max) }, (_, at) => (port === 0 ? 0 : port + at));
}

function describeUnknownFlag(name: string, flags: FlagTable): string {
  if (name === 'force-new-cluster') {
    return 'unknown flag --force-new-cluster; after a lost quorum, run: kvorum member recover --data-dir DIR';
  }
  const names = Object.keys(flags);
  const near = nearest(name, names) ?? names.find(other => other.includes(name) || name.includes(other));
  const hint = findFlag(name) ? ' (kvorum-etcd takes all flags of etcd)' : near && ` (did you mean --${near}?)`;
  return `unknown flag --${name}${hint ?? ''}; see kvorum --help`;
}
