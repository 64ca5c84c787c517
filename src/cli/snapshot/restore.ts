/**
 * `kvorum snapshot restore FILE --data-dir DIR`: creates the data directory of a new cluster from a snapshot.
 *
 * The flags are etcd's, where they apply. One directory holds all members, so all are restored at once.
 * `--initial-cluster` gives their names and the peer URLs from which their IDs are derived; `--name` and
 * `--initial-advertise-peer-urls` are only checked against it.
 */

import { resolve } from 'node:path';
import { invalidOption } from '../../base/start-error.js';
import { COPY_FILE, DESCRIPTION_FILE } from '../../host/data/description-file.js';
import { shellQuote } from '../../host/data/files.js';
import { type RestoreOptions, restoreSnapshot } from '../../host/data/restore.js';
import { MEMBERS_MAX, memberName, peerUrl } from '../../host/resolve-options.js';
import { ETCDCTL_GLOBAL_FLAGS } from '../args/etcdctl-flags.js';
import type { FlagTable, FlagValues } from '../args/flag.js';
import { parseArguments } from '../args/parse.js';
import type { Printer } from '../terminal/printer.js';
import { trackBytes } from '../terminal/progress.js';
import { requireOneFile } from './file-argument.js';

const DEFAULT_TOKEN = 'etcd-cluster';

export const restoreFlags = {
  'data-dir': {
    kind: 'text',
    placeholder: 'DIR',
    default: 'kvorum.data',
    help: 'data directory to create',
  },
  members: { kind: 'integer', min: 1, max: MEMBERS_MAX, defaultText: '3', help: 'number of members' },
  'initial-cluster-token': {
    kind: 'text',
    placeholder: 'TOKEN',
    default: DEFAULT_TOKEN,
    help: 'input to the cluster and member IDs',
  },
  'initial-cluster': { kind: 'text', placeholder: 'NAME=URL,…', help: 'names and peer URLs of the members' },
  name: { kind: 'text', placeholder: 'NAME', help: 'name of a member in --initial-cluster' },
  'initial-advertise-peer-urls': { kind: 'text', placeholder: 'URL,…', help: 'peer URLs of that member' },
  'skip-hash-check': { kind: 'boolean', help: 'accept a file without a digest (member/snap/db)' },
  'bump-revision': { kind: 'integer', min: 0, max: 1e15 - 1, help: 'add N to the revision; requires --mark-compacted' },
  'mark-compacted': { kind: 'boolean', help: 'mark the skipped revisions as compacted' },
} as const satisfies FlagTable;

type Members = RestoreOptions['members'];

/** Runs `snapshot restore` and returns its exit code. */
export async function restoreCommand(args: readonly string[], print: Printer): Promise<number> {
  // A restore connects to no server, so it ignores the global flags.
  const { values, words } = parseArguments(args, { ...ETCDCTL_GLOBAL_FLAGS, ...restoreFlags });
  const file = requireOneFile('restore', words);
  const members = parseMembers(values);
  const token = values['initial-cluster-token'];
  const dataDir = values['data-dir'];
  const report = trackBytes('restoring the snapshot', print);
  const { records, revision } = await restoreSnapshot({
    file,
    dataDir,
    members,
    token,
    skipHashCheck: values['skip-hash-check'],
    bumpRevision: checkBumpRevision(values['bump-revision'] ?? 0, values['mark-compacted']),
    onProgress: ({ doneBytes, totalBytes }) => report(doneBytes, totalBytes),
  });
  const start = [`kvorum --data-dir ${shellQuote(dataDir)} --members ${members.length}`];
  if (token !== DEFAULT_TOKEN) start.push(`--initial-cluster-token ${shellQuote(token)}`);
  const count = `${members.length} member${members.length === 1 ? '' : 's'}`;
  print.out(`restored ${resolve(dataDir)}: ${count}, revision ${revision}, ${records} records\n`);
  print.out(`start it with: ${start.join(' ')}\n`);
  return 0;
}

/** Returns the members to restore. Throws StartError for invalid or conflicting flags. */
function parseMembers(flags: FlagValues<typeof restoreFlags>): Members {
  const { members: count, name } = flags;
  const map = flags['initial-cluster'];
  const wanted = count ?? 3;
  const named = map === undefined ? undefined : parseInitialCluster(map);
  if (named !== undefined && count !== undefined && named.length !== wanted) {
    throw invalidOption(
      `--initial-cluster names ${named.length} members, but --members is ${count}; remove one of them`,
    );
  }
  const members =
    named ?? Array.from({ length: wanted }, (_, at) => ({ name: memberName(at), peerUrls: [peerUrl(at)] }));
  if (members.length > MEMBERS_MAX) {
    throw invalidOption(`--members must be an integer from 1 to ${MEMBERS_MAX}, got ${members.length}; use 3`);
  }
  const own = name === undefined ? undefined : members.find(member => member.name === name);
  if (name !== undefined && own === undefined) {
    throw invalidOption(`couldn't find local name "${name}" in the initial cluster configuration`);
  }
  const urls = flags['initial-advertise-peer-urls'];
  if (urls !== undefined) checkAdvertised(urls.split(','), own ?? members);
  return members;
}

/** Parses `m1=http://host:2380,m2=…`. A name may be repeated with another URL. Throws StartError. */
function parseInitialCluster(text: string): Members {
  const urlsByName = new Map<string, string[]>();
  for (const part of text.split(',')) {
    const [, name = '', url = ''] = /^([^=]+)=(.*)$/.exec(part.trim()) ?? [];
    if (!/^[A-Za-z0-9][A-Za-z0-9._-]*$/.test(name) || !/^https?:\/\/[^/\s]+:\d+$/.test(url)) {
      throw invalidOption(`--initial-cluster: "${part}" is not NAME=URL; use m1=http://127.0.0.1:2380,m2=…`);
    }
    if (['lock', DESCRIPTION_FILE, COPY_FILE, 'tls'].includes(name)) {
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

/** As in etcd, --bump-revision requires --mark-compacted and vice versa. Throws StartError. */
function checkBumpRevision(revisions: number, markCompacted: boolean): number {
  if (revisions > 0 && !markCompacted) {
    throw invalidOption(
      '--mark-compacted required if --bump-revision is set: watchers must see that revisions are missing',
    );
  }
  if (revisions === 0 && markCompacted) throw invalidOption('--mark-compacted requires --bump-revision');
  return revisions;
}
