/**
 * `kvorum snapshot restore FILE --data-dir DIR`: creates the data directory of a new cluster from a snapshot.
 *
 * The flags are etcd's, where they apply. One directory holds all members, so all are restored at once.
 * `--initial-cluster` gives their names and the peer URLs from which their IDs are derived; `--name` and
 * `--initial-advertise-peer-urls` are only checked against it.
 */
import { resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { shellQuote } from '../../host/data/files.js';
import { type RestoreOptions, restoreSnapshot } from '../../host/data/restore.js';
import { MEMBERS_MAX, memberName, peerUrl } from '../../host/resolve-options.js';
import { invalidOption, type StartError } from '../../host/start-error.js';
import { readArgs, requireOneFile } from '../args/arguments.js';
import { readBooleanFlag } from '../args/cluster-options.js';
import type { Flag, FlagTable } from '../args/help.js';
import { type Printer, ProgressLine } from '../terminal/printer.js';

const DEFAULT_TOKEN = 'etcd-cluster';

export const restoreFlags = {
  'data-dir': {
    type: 'string',
    placeholder: 'DIR',
    default: 'kvorum.data',
    help: 'data directory to create (default kvorum.data)',
  },
  members: { type: 'string', placeholder: 'N', help: 'number of members (default 3)' },
  'initial-cluster-token': {
    type: 'string',
    placeholder: 'TOKEN',
    default: DEFAULT_TOKEN,
    help: `input to the cluster and member IDs (default ${DEFAULT_TOKEN})`,
  },
  'initial-cluster': { type: 'string', placeholder: 'NAME=URL,…', help: 'names and peer URLs of the members' },
  name: { type: 'string', placeholder: 'NAME', help: 'name of a member in --initial-cluster' },
  'initial-advertise-peer-urls': { type: 'string', placeholder: 'URL,…', help: 'peer URLs of that member' },
  'skip-hash-check': { type: 'boolean', default: false, help: 'accept a file without a digest (member/snap/db)' },
  'bump-revision': {
    type: 'string',
    placeholder: 'N',
    default: '0',
    help: 'add N to the revision; requires --mark-compacted',
  },
  'mark-compacted': { type: 'boolean', default: false, help: 'mark the skipped revisions as compacted' },
} as const satisfies FlagTable;

/** etcdctl's global flags. Scripts pass them to every subcommand; a restore connects to no server and ignores them. */
const IGNORED_CONNECTION_FLAGS = {
  ...flagsOfType('string', ['endpoints', 'cacert', 'cert', 'key', 'user', 'password', 'discovery-srv-name']),
  ...flagsOfType('string', ['dial-timeout', 'command-timeout', 'keepalive-time', 'keepalive-timeout']),
  ...flagsOfType('string', ['max-request-bytes', 'max-recv-bytes', 'auth-jwt-token']),
  ...flagsOfType('boolean', ['insecure-transport', 'insecure-discovery', 'insecure-skip-tls-verify', 'debug', 'hex']),
  'discovery-srv': { type: 'string', short: 'd' },
  'write-out': { type: 'string', short: 'w' },
} as const satisfies FlagTable;

function flagsOfType(type: Flag['type'], names: readonly string[]): FlagTable {
  return Object.fromEntries(names.map(name => [name, { type }]));
}

/** Rewrites `--flag=true` and `--flag=false`, which etcdctl accepts for a boolean flag and `parseArgs` does not. */
function withoutBooleanValues(args: readonly string[]): string[] {
  const flags: FlagTable = { ...IGNORED_CONNECTION_FLAGS, ...restoreFlags };
  return args.flatMap(argument => {
    const [, name = '', value] = /^--([\w-]+)=(.*)$/.exec(argument) ?? [];
    if (value === undefined || flags[name]?.type !== 'boolean') return [argument];
    return readBooleanFlag(new Map([[name, value]]), name) ? [`--${name}`] : [];
  });
}

type Members = RestoreOptions['members'];

/** Returns the arguments without the word `restore`, if only connection flags precede it; otherwise undefined. */
export function restoreArguments(args: readonly string[]): string[] | undefined {
  const options = IGNORED_CONNECTION_FLAGS;
  const { tokens } = parseArgs({ args: [...args], options, strict: false, tokens: true });
  const first = tokens.find(token => token.kind === 'positional');
  return first?.value === 'restore' ? args.toSpliced(first.index, 1) : undefined;
}

/** Runs `snapshot restore` and returns its exit code. */
export async function restoreCommand(args: readonly string[], print: Printer): Promise<number> {
  const { values, positionals } = readArgs(withoutBooleanValues(args), {
    ...IGNORED_CONNECTION_FLAGS,
    ...restoreFlags,
  });
  const file = requireOneFile('restore', positionals);
  const members = parseMembers(values);
  const token = values['initial-cluster-token'];
  const dataDir = values['data-dir'];
  const progress = new ProgressLine(print, `restoring ${file}`);
  const { records, revision } = await restoreSnapshot({
    file,
    dataDir,
    members,
    token,
    skipHashCheck: values['skip-hash-check'],
    bumpRevision: parseBumpRevision(values['bump-revision'], values['mark-compacted']),
    onProgress: ({ doneBytes, totalBytes }) => progress.report(doneBytes, totalBytes),
  });
  const start = [`kvorum --data-dir ${shellQuote(dataDir)} --members ${members.length}`];
  if (token !== DEFAULT_TOKEN) start.push(`--initial-cluster-token ${shellQuote(token)}`);
  const count = `${members.length} member${members.length === 1 ? '' : 's'}`;
  print.out(`restored ${resolve(dataDir)}: ${count}, revision ${revision}, ${records} records\n`);
  print.out(`start it with: ${start.join(' ')}\n`);
  return 0;
}

interface MemberFlags {
  readonly members?: string | undefined;
  readonly name?: string | undefined;
  readonly 'initial-cluster'?: string | undefined;
  readonly 'initial-advertise-peer-urls'?: string | undefined;
}

/** Returns the members to restore. Throws StartError for invalid or conflicting flags. */
function parseMembers(flags: MemberFlags): Members {
  const { members: count, name } = flags;
  const map = flags['initial-cluster'];
  if (count !== undefined && !/^[1-9]\d?$/.test(count)) throw memberCountError(count);
  const wanted = count === undefined ? 3 : Number(count);
  const named = map === undefined ? undefined : parseInitialCluster(map);
  if (named !== undefined && count !== undefined && named.length !== wanted) {
    throw invalidOption(
      `--initial-cluster names ${named.length} members, but --members is ${count}; remove one of them`,
    );
  }
  const members =
    named ?? Array.from({ length: wanted }, (_, at) => ({ name: memberName(at), peerUrls: [peerUrl(at)] }));
  if (members.length > MEMBERS_MAX) throw memberCountError(members.length);
  const own = name === undefined ? undefined : members.find(member => member.name === name);
  if (name !== undefined && own === undefined) {
    throw invalidOption(`couldn't find local name "${name}" in the initial cluster configuration`);
  }
  const urls = flags['initial-advertise-peer-urls'];
  if (urls !== undefined) checkAdvertised(urls.split(','), own ?? members);
  return members;
}

function memberCountError(count: string | number): StartError {
  return invalidOption(`--members must be an integer from 1 to ${MEMBERS_MAX}, got ${count}; use 3`);
}

/** Parses `m1=http://host:2380,m2=…`. A name may be repeated with another URL. Throws StartError. */
function parseInitialCluster(text: string): Members {
  const urlsByName = new Map<string, string[]>();
  for (const part of text.split(',')) {
    const [, name = '', url = ''] = /^([^=]+)=(.*)$/.exec(part.trim()) ?? [];
    if (!/^[A-Za-z0-9][A-Za-z0-9._-]*$/.test(name) || !/^https?:\/\/[^/\s]+:\d+$/.test(url)) {
      throw invalidOption(`--initial-cluster: "${part}" is not NAME=URL; use m1=http://127.0.0.1:2380,m2=…`);
    }
    if (['lock', 'cluster.json', 'cluster.json.copy', 'tls'].includes(name)) {
      throw invalidOption(`--initial-cluster: the name ${name} is reserved`);
    }
    urlsByName.set(name, [...(urlsByName.get(name) ?? []), url]);
  }
  const all = [...urlsByName.values()].flat();
  const twice = all.find((url, at) => all.indexOf(url) !== at);
  if (twice !== undefined) throw invalidOption(`--initial-cluster has ${twice} twice; peer URLs must differ`);
  return [...urlsByName].map(([name, peerUrls]) => ({ name, peerUrls }));
}

function checkAdvertised(urls: readonly string[], own: Members[number] | Members): void {
  if (!('name' in own)) {
    throw invalidOption('--initial-advertise-peer-urls requires --name');
  }
  const missing = own.peerUrls.find(url => !urls.includes(url));
  if (missing !== undefined) {
    throw invalidOption(
      `--initial-cluster has ${own.name}=${missing} but missing from --initial-advertise-peer-urls=${urls.join(',')}`,
    );
  }
  const extra = urls.find(url => !own.peerUrls.includes(url));
  if (extra !== undefined) {
    throw invalidOption(`--initial-advertise-peer-urls has ${extra} but missing from --initial-cluster`);
  }
}

/** Parses --bump-revision. As in etcd, it requires --mark-compacted and vice versa. Throws StartError. */
function parseBumpRevision(bump: string, markCompacted: boolean): number {
  const revisions = /^\d{1,15}$/.test(bump) ? Number(bump) : undefined;
  if (revisions === undefined) throw invalidOption(`--bump-revision must be a non-negative integer, got ${bump}`);
  if (revisions > 0 && !markCompacted) {
    throw invalidOption(
      '--mark-compacted required if --bump-revision is set: watchers must see that revisions are missing',
    );
  }
  if (revisions === 0 && markCompacted) throw invalidOption('--mark-compacted requires --bump-revision');
  return revisions;
}
