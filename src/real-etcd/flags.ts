/** Translates the options of a cluster into the flags of a real etcd. */
import { StartError } from '../base/start-error.js';
import { nameOf } from '../host/config/option-names.js';
import type { OptionSpec } from '../host/config/option-spec.js';
import type { ClusterOptions, ClusterTlsOptions } from '../host/config/options.js';
import { OPTIONS, type OptionSpecs, TLS_OPTIONS } from '../host/config/schema.js';
import type { ResolvedOptions } from '../host/resolve-options.js';
import { autoTls, type ClientCredentials } from '../host/tls/auto.js';
import { resolvePath } from '../runtime/base-directory.js';
import type { EtcdProgram } from './program.js';

type OptionName = keyof ClusterOptions | keyof ClusterTlsOptions;

const SPECS: OptionSpecs = { ...OPTIONS, ...TLS_OPTIONS };

/** The options that tune kvorum's threads. A test has the same results without them. */
export const IGNORED_OPTIONS = ['threads', 'tuneV8'] as const;

/** The options that are not passed on: the cluster applies them itself, or they make no difference to a test. */
const WITHOUT_FLAG: readonly OptionName[] = [
  'members',
  'ports',
  'nextFreePorts',
  'initialKeys',
  'tls',
  'autoTls',
  'selfSignedCertValidity',
  'ephemeral',
  'unsafeNoFsync',
  'keepProcessAlive',
  ...IGNORED_OPTIONS,
  'logger',
  'logLevel',
  'logFormat',
  'logOutputs',
];

const TEMPORARY_DATA = 'a cluster of etcd has temporary data, and can load only initial keys';
const FREE_PORTS = 'a cluster of etcd chooses its own addresses on 127.0.0.1';
const ONLY_KVORUM = 'etcd lacks that feature';

/** The options that a cluster on etcd cannot have, with the reason. */
const UNSUPPORTED: { readonly [Name in OptionName]?: string } = {
  dataDir: TEMPORARY_DATA,
  from: TEMPORARY_DATA,
  allowStale: TEMPORARY_DATA,
  fromSnapshot: TEMPORARY_DATA,
  listenClientUrls: FREE_PORTS,
  advertiseClientUrls: FREE_PORTS,
  listenMetricsUrls: FREE_PORTS,
  initialMembers: FREE_PORTS,
  reportedFeatureGates: 'etcd gets only the feature gates that have an effect on kvorum',
  lab: ONLY_KVORUM,
  startAddedMembers: ONLY_KVORUM,
  backupDir: ONLY_KVORUM,
  backupIntervalMs: ONLY_KVORUM,
  backupRetention: ONLY_KVORUM,
};

/** Before etcd 3.6, these feature gates were flags. */
const GATE_FLAGS: Readonly<Record<string, string>> = {
  LeaseCheckpoint: 'enable-lease-checkpoint',
  InitialCorruptCheck: 'initial-corrupt-check',
  CompactHashCheck: 'compact-hash-check-enabled',
  StopGRPCServiceOnDefrag: 'stop-grpc-service-on-defrag',
};

/** Throws StartError for an option that no etcd takes. `source` is the flag or variable that selects etcd. */
export function checkSupported(given: ClusterOptions, source: string): void {
  for (const [name, reason] of Object.entries(UNSUPPORTED) as [keyof ClusterOptions, string][]) {
    if ((given[name] ?? false) !== false) throw unsupportedOption(nameOf(name), source, reason);
  }
}

/** Returns the flags for every member, and the generated credentials if there are any. Rejects with StartError. */
export async function prepareFlags(
  program: EtcdProgram,
  { given, tls, baseDirectory }: ResolvedOptions,
  directory: string,
): Promise<{ readonly flags: string[]; readonly credentials: ClientCredentials | undefined }> {
  const years = tls?.selfSignedCertValidity ?? TLS_OPTIONS.selfSignedCertValidity.default;
  // etcd's --auto-tls has no CA that a client could trust.
  const generated = tls && !tls.certFile && !tls.keyFile ? await autoTls(directory, [], years) : undefined;
  const options: ClusterOptions & ClusterTlsOptions = {
    ...given,
    ...tls,
    ...generated?.server,
    ...(generated && tls?.clientCertAuth && { trustedCaFile: tls.trustedCaFile ?? generated.caFile }),
    ...(given.authToken && {
      authToken: given.authToken.replace(/(?<=-key=)[^,]+/g, path => resolvePath(baseDirectory, path)),
    }),
    // A reset may have to add every user again.
    bcryptCost: given.bcryptCost ?? OPTIONS.bcryptCost.min,
  };
  const flags = program.flags.has('unsafe-no-fsync') ? ['--unsafe-no-fsync'] : [];
  for (const [name, value] of Object.entries(options)) {
    const spec = SPECS[name];
    if (value == null || spec === undefined || name in UNSUPPORTED || WITHOUT_FLAG.includes(name as OptionName))
      continue;
    flags.push(...formatFlag(program, spec, value));
  }
  return { flags, credentials: generated?.client };
}

/** Returns the error for an option whose flag an etcd has rejected with `cause`, or undefined for another cause. */
export function explainUnknownFlag({ version }: EtcdProgram, cause: string): StartError | undefined {
  // The help of older releases omits some flags, so only the start can tell.
  const flag = /flag provided but not defined: -(\S+)/.exec(cause)?.[1];
  const [name] = Object.entries(SPECS).find(([, spec]) => flag !== undefined && flagOf(spec) === flag) ?? [];
  if (name === undefined) return undefined;
  return unsupportedOption(nameOf(name as OptionName), `etcd ${version}`, `that release has no flag --${flag}`);
}

function formatFlag({ flags }: EtcdProgram, spec: OptionSpec, value: unknown): string[] {
  if (spec.gate !== undefined && flags.has('feature-gates')) return [`--feature-gates=${spec.gate}=${value}`];
  const flag = flagOf(spec);
  if (flag === undefined || (spec.gate !== undefined && value === false)) return [];
  const isExperimental = !flags.has(flag) && flags.has(`experimental-${flag}`);
  return [`--${isExperimental ? 'experimental-' : ''}${flag}=${value}${spec.kind === 'duration' ? 'ms' : ''}`];
}

function flagOf({ flag, gate = '' }: OptionSpec): string | undefined {
  return flag ?? GATE_FLAGS[gate];
}

/** Returns the error for an option or a flag that cannot be used with `server`. */
export function unsupportedOption(name: string, server: string, reason = ONLY_KVORUM): StartError {
  const message = `cannot use ${name} with ${server}: ${reason}; remove ${name}, or run on kvorum`;
  return new StartError('KVORUM_UNSUPPORTED_ON_ETCD', message);
}
