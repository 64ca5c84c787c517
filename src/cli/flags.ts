/**
 * The command's flags: one table, read from the command line and from ETCD_* variables as etcd reads them.
 *
 * `--flag value`, `--flag=value` and `-flag` are the same; a boolean is `--flag` or `--flag=false`. A flag and its
 * variable at once is an error, as in etcd; an unknown flag names the nearest known one.
 */
import { nearest } from '../base/nearest.js';
import { parseDurationMs } from '../host/config/duration.js';
import { clusterFlags, tlsFlags } from '../host/config/option-names.js';
import { type ClusterOptions, type ClusterTlsOptions, logFormats, logLevels } from '../host/config/options.js';
import { initialMemberCount } from '../host/data/description.js';
import { restoredMemberCount } from '../host/data/etcd-files.js';
import { isForAll, membersMax } from '../host/resolve-options.js';
import { invalidOption } from '../host/start-error.js';
import { settingIn } from './arguments.js';
import { findFlag } from './etcd/flags.js';

/** What a flag of each kind is read as. `duration`: milliseconds; `list`: items between commas. */
interface ValueByKind {
  readonly text: string;
  readonly number: number;
  readonly duration: number;
  readonly boolean: boolean;
  readonly list: string[];
}

interface Flag {
  readonly name: string;
  readonly kind: keyof ValueByKind;
  readonly placeholder: string;
  readonly help: string;
}

/** Every flag of `kvorum start`, as --help-all groups them. */
export const flagGroups = {
  Cluster: [
    {
      name: 'members',
      kind: 'number',
      placeholder: 'N',
      help: 'members of a new cluster: 1, 3, 5 or 7 (default 3)',
    },
    {
      name: 'data-dir',
      kind: 'text',
      placeholder: 'DIR',
      help: 'where the data lives (default kvorum.data)',
    },
    {
      name: 'ephemeral',
      kind: 'boolean',
      placeholder: '',
      help: 'temporary data, not synced to disk, removed on exit',
    },
    {
      name: 'port',
      kind: 'number',
      placeholder: 'N',
      help: 'port of the first member, the others take the next ones; 0: free ones (default 2379, 22379, 32379)',
    },
    {
      name: 'from',
      kind: 'text',
      placeholder: 'URL',
      help: 'start a new cluster with the data of a running etcd; ignored if there is a cluster already',
    },
    {
      name: 'threads',
      kind: 'text',
      placeholder: 'each|one',
      help: 'a thread for each member (default), or one for all, which starts faster',
    },
    {
      name: 'unsafe-no-fsync',
      kind: 'boolean',
      placeholder: '',
      help: 'do not sync writes: data survive the end of the process, not a crash of the machine',
    },
    {
      name: 'listen-client-urls',
      kind: 'text',
      placeholder: 'U1,U2,…',
      help: 'one URL per member; one with port 0 gives all members free ports',
    },
    {
      name: 'advertise-client-urls',
      kind: 'list',
      placeholder: 'U1,U2,…',
      help: 'client URLs that members publish, one per member (default: where they listen)',
    },
    {
      name: 'initial-cluster-token',
      kind: 'text',
      placeholder: 'TOKEN',
      help: 'determines the ids of cluster and members (default etcd-cluster)',
    },
    { name: 'heartbeat-interval', kind: 'number', placeholder: 'MS', help: 'time between heartbeats (default 100)' },
    {
      name: 'election-timeout',
      kind: 'number',
      placeholder: 'MS',
      help: 'time without a leader before an election (default 1000)',
    },
    {
      name: 'snapshot-count',
      kind: 'number',
      placeholder: 'N',
      help: 'entries between compactions of the log (default 10000)',
    },
    {
      name: 'snapshot-catchup-entries',
      kind: 'number',
      placeholder: 'N',
      help: 'entries that are kept for slow members (default 5000)',
    },
    {
      name: 'strict-reconfig-check',
      kind: 'boolean',
      placeholder: '',
      help: 'refuse membership changes that could cost the quorum (default true)',
    },
    { name: 'max-learners', kind: 'number', placeholder: 'N', help: 'learners at a time (default 1)' },
    {
      name: 'start-added-members',
      kind: 'boolean',
      placeholder: '',
      help: 'start a thread for a member that a client adds (default true)',
    },
    {
      name: 'feature-gates',
      kind: 'text',
      placeholder: 'GATES',
      help: 'NAME=true,…: LeaseCheckpoint, InitialCorruptCheck, CompactHashCheck, StopGRPCServiceOnDefrag, AllAlpha',
    },
  ],
  'Requests and store': [
    { name: 'max-txn-ops', kind: 'number', placeholder: 'N', help: 'operations in one transaction (default 128)' },
    { name: 'max-request-bytes', kind: 'number', placeholder: 'BYTES', help: 'largest write (default 1572864)' },
    {
      name: 'quota-backend-bytes',
      kind: 'number',
      placeholder: 'BYTES',
      help: 'size of the store that raises the alarm NOSPACE (default 0: 2 GiB; negative: no quota)',
    },
    {
      name: 'watch-progress-notify-interval',
      kind: 'duration',
      placeholder: 'TIME',
      help: 'time between progress notifications for idle watchers that want them (default 10m)',
    },
    {
      name: 'auto-compaction-mode',
      kind: 'text',
      placeholder: 'MODE',
      help: 'periodic or revision (default periodic)',
    },
    {
      name: 'auto-compaction-retention',
      kind: 'text',
      placeholder: 'LENGTH',
      help: 'history that is kept: hours or a duration, or a number of revisions (default 0: everything)',
    },
    {
      name: 'corrupt-check-time',
      kind: 'duration',
      placeholder: 'TIME',
      help: "how often the leader compares the members' hashes (default 0: never)",
    },
    {
      name: 'compact-hash-check-time',
      kind: 'duration',
      placeholder: 'TIME',
      help: 'how often the leader compares the hashes of compactions, with the gate CompactHashCheck (default 1m)',
    },
  ],
  Clients: [
    {
      name: 'cors',
      kind: 'list',
      placeholder: 'O1,O2,…',
      help: "web origins whose scripts may use the HTTP API, '*' for any (default none; etcd's default is any)",
    },
    {
      name: 'host-whitelist',
      kind: 'list',
      placeholder: 'H1,H2,…',
      help: 'host names allowed in HTTP requests without TLS (default *)',
    },
    {
      name: 'max-concurrent-streams',
      kind: 'number',
      placeholder: 'N',
      help: 'calls one connection may have at a time (default 4294967295)',
    },
    {
      name: 'grpc-keepalive-min-time',
      kind: 'duration',
      placeholder: 'TIME',
      help: 'a client that pings more often is disconnected (default 5s)',
    },
    {
      name: 'grpc-keepalive-interval',
      kind: 'duration',
      placeholder: 'TIME',
      help: 'a client that is silent for this long is pinged (default 2h, 0: never)',
    },
    {
      name: 'grpc-keepalive-timeout',
      kind: 'duration',
      placeholder: 'TIME',
      help: 'how long to wait for the answer to such a ping (default 20s)',
    },
    { name: 'enable-grpc-gateway', kind: 'boolean', placeholder: '', help: 'the JSON API under /v3/ (default true)' },
  ],
  TLS: [
    {
      name: 'auto-tls',
      kind: 'boolean',
      placeholder: '',
      help: 'make an authority and certificates for server and clients, kept in the data directory',
    },
    { name: 'cert-file', kind: 'text', placeholder: 'FILE', help: 'certificate of the client endpoints, PEM' },
    { name: 'key-file', kind: 'text', placeholder: 'FILE', help: 'key of that certificate, PEM' },
    { name: 'client-cert-auth', kind: 'boolean', placeholder: '', help: 'require a certificate from every client' },
    {
      name: 'trusted-ca-file',
      kind: 'text',
      placeholder: 'FILE',
      help: 'authorities that sign client certificates, PEM',
    },
    { name: 'client-crl-file', kind: 'text', placeholder: 'FILE', help: 'list of revoked client certificates' },
    {
      name: 'client-cert-allowed-hostname',
      kind: 'list',
      placeholder: 'H1,H2,…',
      help: 'only accept client certificates for one of these names',
    },
    {
      name: 'self-signed-cert-validity',
      kind: 'number',
      placeholder: 'YEARS',
      help: 'how long certificates made by kvorum are valid (default 1)',
    },
    {
      name: 'cipher-suites',
      kind: 'list',
      placeholder: 'S1,S2,…',
      help: "TLS 1.2 cipher suites by Go's names (default: those without known weaknesses)",
    },
    { name: 'tls-min-version', kind: 'text', placeholder: 'VERSION', help: 'TLS1.2 or TLS1.3 (default TLS1.2)' },
    { name: 'tls-max-version', kind: 'text', placeholder: 'VERSION', help: 'TLS1.2 or TLS1.3 (default TLS1.3)' },
  ],
  Users: [
    {
      name: 'auth-token',
      kind: 'text',
      placeholder: 'SPEC',
      help: 'simple (default), or jwt,sign-method=RS256,pub-key=FILE,…',
    },
    {
      name: 'auth-token-ttl',
      kind: 'number',
      placeholder: 'SECONDS',
      help: 'how long after its last use a simple token expires (default 300)',
    },
    { name: 'bcrypt-cost', kind: 'number', placeholder: 'N', help: 'cost of hashing a password, 4 to 31 (default 10)' },
  ],
  Backups: [
    {
      name: 'backup-dir',
      kind: 'text',
      placeholder: 'DIR',
      help: 'directory for scheduled backups',
    },
    { name: 'backup-interval', kind: 'duration', placeholder: 'TIME', help: 'time between two backups (default 1h)' },
    { name: 'backup-retention', kind: 'number', placeholder: 'N', help: 'how many backups are kept (default 24)' },
  ],
  'Metrics and logs': [
    {
      name: 'metrics',
      kind: 'text',
      placeholder: 'LEVEL',
      help: 'basic, or extensive, which adds the durations of calls (default basic)',
    },
    {
      name: 'listen-metrics-urls',
      kind: 'list',
      placeholder: 'U1,U2,…',
      help: 'additional URL per member, for /metrics and health checks only',
    },
    {
      name: 'log-level',
      kind: 'text',
      placeholder: 'LEVEL',
      help: 'debug, info, warn, error, panic, fatal (default info)',
    },
    {
      name: 'log-format',
      kind: 'text',
      placeholder: 'FORMAT',
      help: 'json or console (default console on a terminal, json elsewhere)',
    },
    { name: 'log-outputs', kind: 'list', placeholder: 'O1,O2,…', help: 'stderr, stdout or files (default stderr)' },
  ],
  Lab: [
    {
      name: 'lab',
      kind: 'boolean',
      placeholder: '',
      help: 'break and mend this cluster from a page, a terminal or a test; prints where',
    },
  ],
  Help: [
    { name: 'help', kind: 'boolean', placeholder: '', help: 'the most used flags' },
    { name: 'help-all', kind: 'boolean', placeholder: '', help: 'every flag' },
    { name: 'version', kind: 'boolean', placeholder: '', help: 'print the version' },
  ],
} as const satisfies Readonly<Record<string, readonly Flag[]>>;

type KnownFlag = (typeof flagGroups)[keyof typeof flagGroups][number];

/** Options by the names of their flags, each with the type that its flag is read as. */
type OptionsByFlag<Flags> = {
  [Option in keyof Flags as Flags[Option] extends KnownFlag['name'] ? Option : never]?: ValueByKind[Extract<
    KnownFlag,
    { readonly name: Flags[Option] }
  >['kind']];
};

export const flags: readonly Flag[] = Object.values(flagGroups).flat();

/** Those that --help shows. */
export const commonFlags: readonly string[] = [
  ...['members', 'data-dir', 'ephemeral', 'port', 'listen-client-urls', 'auto-tls', 'backup-dir', 'log-level', 'lab'],
  ...['help', 'help-all', 'version'],
];

export type FlagValues = Map<string, string>;

/**
 * Flags without a variable. A container beside a service `etcd` has its address in ETCD_PORT; a lab is opened by whoever
 * starts the cluster, not by what happens to be in its environment.
 */
const onlyFlags: readonly string[] = ['port', 'lab', 'help', 'help-all', 'version'];

/** The environment variable of a flag: `--data-dir` is ETCD_DATA_DIR. */
export function variableOf(flagName: string): string {
  return `ETCD_${flagName.toUpperCase().replaceAll('-', '_')}`;
}

/** Reads arguments and environment; throws StartError with one line that names the fix. */
export function readFlags(args: readonly string[], environment: NodeJS.ProcessEnv): FlagValues {
  const values: FlagValues = new Map();
  for (let at = 0; at < args.length; at++) {
    const argument = args[at] as string;
    const match = /^--?([a-z][a-z0-9-]*)(?:=(.*))?$/s.exec(argument);
    if (match === null) throw invalidOption(`unexpected argument ${argument}; see kvorum --help`);
    const flag = flags.find(candidate => candidate.name === match[1]);
    if (match[1] === 'force-new-cluster') {
      throw invalidOption(
        'unknown flag --force-new-cluster; after a lost quorum, run: kvorum member recover --data-dir DIR',
      );
    }
    if (flag === undefined)
      throw invalidOption(`unknown flag --${match[1]}${suggestion(match[1] as string)}; see kvorum --help`);
    let value = match[2];
    if (value === undefined && flag.kind === 'boolean') value = 'true';
    if (value === undefined) {
      at += 1;
      value = args[at];
      if (value === undefined) throw invalidOption(`--${flag.name} needs a value: --${flag.name} ${flag.placeholder}`);
    }
    values.set(flag.name, value);
  }
  for (const flag of flags) {
    const variable = variableOf(flag.name);
    const value = settingIn(environment, variable);
    if (value === undefined || onlyFlags.includes(flag.name)) continue;
    if (values.has(flag.name)) {
      throw invalidOption(
        `conflicting environment variable is shadowed by corresponding command-line flag: unset ${variable} or drop --${flag.name}`,
      );
    }
    values.set(flag.name, value);
  }
  return values;
}

/** ETCD_* variables that mean nothing here: worth a warning, as in etcd. */
export function unknownVariables(environment: NodeJS.ProcessEnv): string[] {
  const known = new Set(flags.map(flag => variableOf(flag.name)));
  return Object.keys(environment).filter(name => name.startsWith('ETCD_') && !known.has(name));
}

/** The cluster options the values stand for; throws StartError. */
export function clusterOptions(values: FlagValues, defaultPorts: readonly number[]): ClusterOptions {
  const ephemeral = booleanOf(values, 'ephemeral');
  const urls = values.get('listen-client-urls')?.split(',');
  const port = numberOf(values, 'port');
  if (port !== undefined && urls !== undefined) {
    throw invalidOption('--port and --listen-client-urls exclude each other; drop one of them');
  }
  const dataDir = values.get('data-dir') ?? (ephemeral ? undefined : 'kvorum.data');
  const named = urls === undefined || isForAll(urls) ? undefined : urls.length;
  const founded = dataDir === undefined ? undefined : (initialMemberCount(dataDir) ?? restoredMemberCount(dataDir));
  const members = numberOf(values, 'members') ?? named ?? founded ?? 3;
  const options: { readonly [Name in keyof ClusterOptions]: ClusterOptions[Name] | undefined } = {
    ...optionsOf(values, clusterFlags),
    members,
    dataDir,
    ephemeral: ephemeral ? true : undefined,
    listenClientUrls: urls,
    tls: tlsOf(values),
    ports: urls === undefined ? (portsFrom(port, members) ?? defaultPorts.slice(0, members)) : undefined,
    nextFreePorts: urls === undefined && port === undefined ? true : undefined,
    leaseCheckpoint: gateOf(values, 'LeaseCheckpoint'),
    compactHashCheck: gateOf(values, 'CompactHashCheck'),
    stopGrpcServiceOnDefrag: gateOf(values, 'StopGRPCServiceOnDefrag'),
    initialCorruptCheck: gateOf(values, 'InitialCorruptCheck'),
    logLevel: choiceOf(values, 'log-level', logLevels) ?? 'info',
    logFormat: choiceOf(values, 'log-format', logFormats),
    // The cluster refuses what is none of theirs, in etcd's words.
    threads: values.get('threads') as ClusterOptions['threads'],
    metrics: values.get('metrics') as ClusterOptions['metrics'],
    autoCompactionMode: values.get('auto-compaction-mode') as ClusterOptions['autoCompactionMode'],
  };
  return Object.fromEntries(Object.entries(options).filter(([, value]) => value !== undefined)) as ClusterOptions;
}

/** The options whose flags were given, in the form that each takes. Throws StartError. */
function optionsOf<Flags extends Readonly<Record<string, KnownFlag['name'] | undefined>>>(
  values: FlagValues,
  flagNames: Flags,
): OptionsByFlag<Flags> {
  const given = Object.entries(flagNames).flatMap(([option, flag]) =>
    flag !== undefined && values.has(flag) ? [[option, optionValue(values, flag)]] : [],
  );
  return Object.fromEntries(given) as OptionsByFlag<Flags>;
}

function optionValue(values: FlagValues, name: string): unknown {
  const kind = flags.find(flag => flag.name === name)?.kind;
  if (kind === 'number') return numberOf(values, name);
  if (kind === 'duration') return durationOf(values, name);
  if (kind === 'boolean') return booleanOf(values, name);
  return kind === 'list' ? listOf(values, name) : values.get(name);
}

/** `--port 4000`: 4000, 4001, 4002. */
function portsFrom(port: number | undefined, members: number): number[] | undefined {
  if (port === undefined) return undefined;
  return Array.from({ length: Math.min(members, membersMax) }, (_, at) => (port === 0 ? 0 : port + at));
}

/** What an even number of members costs; undefined for an odd one. */
export function evenSizeWarning(members: number): string | undefined {
  if (members % 2 === 1) return undefined;
  const quorum = members / 2 + 1;
  const failures = members - quorum;
  return (
    `${members} members need ${quorum} for a quorum and survive ${failures} failure${failures === 1 ? '' : 's'}, ` +
    `no more than ${members - 1} members do; use ${members - 1} or ${members + 1}`
  );
}

export function booleanOf(values: FlagValues, name: string): boolean {
  const text = values.get(name) ?? 'false';
  if (['true', '1', 't', 'T', 'TRUE', 'True'].includes(text)) return true;
  if (['false', '0', 'f', 'F', 'FALSE', 'False'].includes(text)) return false;
  throw invalidOption(`--${name} is true or false, not ${text}`);
}

function numberOf(values: FlagValues, name: string): number | undefined {
  const text = values.get(name);
  if (text === undefined) return undefined;
  if (!/^-?\d+$/.test(text)) throw invalidOption(`--${name} is a whole number, not ${text}`);
  return Number(text);
}

function choiceOf<Choice extends string>(values: FlagValues, name: string, choices: readonly Choice[]) {
  const text = values.get(name);
  if (text === undefined) return undefined;
  const choice = choices.find(other => other === text);
  if (choice === undefined) throw invalidOption(`--${name} ${text} is not one of ${choices.join(', ')}`);
  return choice;
}

/** Milliseconds of a duration in Go's syntax: `100ms`, `1m30s`; a plain 0 is no time. */
function durationOf(values: FlagValues, name: string): number | undefined {
  const text = values.get(name);
  if (text === undefined) return undefined;
  const durationMs = parseDurationMs(text);
  if (durationMs === undefined) {
    throw invalidOption(`--${name} is a duration like 500ms, 10s or 1m30s, not ${text}`);
  }
  return durationMs;
}

/** TLS of the client endpoints; undefined when no flag speaks of it. */
function tlsOf(values: FlagValues): ClusterTlsOptions | undefined {
  const { autoTls = false, ...options } = optionsOf(values, tlsFlags);
  // An empty name of these two is none.
  const given = Object.entries(options).filter(
    ([name, value]) => value !== '' || (name !== 'trustedCaFile' && name !== 'clientCrlFile'),
  );
  return autoTls || given.length > 0 ? { ...Object.fromEntries(given), autoTls } : undefined;
}

/** etcd's feature gates that mean something here; the others are known by name and ignored. */
const gateNames = [
  'LeaseCheckpoint',
  'LeaseCheckpointPersist',
  'StopGRPCServiceOnDefrag',
  'InitialCorruptCheck',
  'CompactHashCheck',
  'TxnModeWriteWithSharedBuffer',
  'SetMemberLocalAddr',
  'FastLeaseKeepAlive',
  'PriorityRequest',
  'AllAlpha',
  'AllBeta',
];

/** Whether `--feature-gates` opens one of the gates asked for, all of them alpha; undefined when it says nothing. */
function gateOf(values: FlagValues, gate: string): boolean | undefined {
  let open: boolean | undefined;
  let all: boolean | undefined;
  for (const item of (values.get('feature-gates') ?? '').split(',').filter(part => part !== '')) {
    const [name = '', value = ''] = item.split('=');
    if (!gateNames.includes(name)) throw invalidOption(`--feature-gates: unrecognized feature gate: ${name}`);
    if (value !== 'true' && value !== 'false') {
      throw invalidOption(`--feature-gates: ${name} is true or false, not ${value || 'empty'}`);
    }
    if (name === gate) open = value === 'true';
    if (name === 'AllAlpha') all = value === 'true';
  }
  return open ?? all;
}

/** The items between commas, without blanks around them. */
function listOf(values: FlagValues, name: string): string[] | undefined {
  const items = values.get(name)?.split(',');
  return items?.map(item => item.trim()).filter(item => item !== '');
}

function suggestion(name: string): string {
  if (findFlag(name) !== undefined) return ' (kvorum-etcd takes all flags of etcd)';
  const names = flags.map(flag => flag.name);
  const near = nearest(name, names) ?? names.find(other => other.includes(name) || name.includes(other));
  return near === undefined ? '' : ` (did you mean --${near}?)`;
}
