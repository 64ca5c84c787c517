/**
 * The identity of a member that has no data yet: it bootstraps a cluster with the others, or joins a running one.
 * Errors that etcd has begin with its text.
 */

import { StartError } from '../../base/start-error.js';
import { sleep } from '../../runtime/clock.js';
import { realClock } from '../../runtime/real-clock.js';
import { normalizePeerUrls } from '../../wire/peer-urls.js';
import { describeInitialCluster } from '../cluster/initial-description.js';
import type { ClusterDescription } from '../data/description.js';
import { rejoinRemedy } from '../data/remedies.js';
import type { NewCluster } from '../data/restore.js';
import type { NamedMember, PeerOptions } from './options.js';
import type { PeerPort } from './port/port.js';
import type { MemberTable } from './port/types.js';

export type Description = Omit<ClusterDescription, 'formatVersion'>;

/** How long a member of a new cluster waits for peers that neither respond nor refuse the connection, as in etcd. */
const BOOTSTRAP_QUERY_MS = 1_000;

/** Returns the cluster that the options would bootstrap. */
export function initialClusterOf({ initialCluster, token, name }: PeerOptions): NewCluster {
  return { ...describeInitialCluster(initialCluster, token), ...(initialCluster.length > 1 && { standsFor: name }) };
}

/** Returns the description for an empty data directory. Rejects with StartError. */
export async function describeNewMember(options: PeerOptions, port: PeerPort): Promise<Description> {
  const others = options.initialCluster.filter(({ name }) => name !== options.name);
  const queries = others.flatMap(({ peerUrls }) => peerUrls).map(url => port.queryMembers(url));
  if (options.joins) return join(options, await Promise.all(queries));
  const initial = initialClusterOf(options);
  const id = initial.members.find(({ name }) => name === options.name)?.id ?? '';
  const timeout = sleep(realClock, BOOTSTRAP_QUERY_MS, { ref: false });
  const responses = await Promise.all(queries.map(query => Promise.race([query, timeout])));
  const tables = responses.filter(isTable).filter(({ clusterId }) => clusterId === initial.clusterId);
  checkNeverStarted(id, tables);
  if (tables.some(({ origin = '' }) => origin !== '')) {
    const remedy = "restore this member's data directory from the same snapshot";
    throw new StartError('KVORUM_DATA_DIR_MISMATCH', `the other members were restored from a snapshot; ${remedy}`);
  }
  return { ...initial, complete: false };
}

export function isTable(response: object | undefined): response is MemberTable {
  return response !== undefined && 'clusterId' in response;
}

function join(options: PeerOptions, responses: readonly Awaited<ReturnType<PeerPort['queryMembers']>>[]): Description {
  const { name, token, initialCluster } = options;
  const tables = responses.filter(isTable).sort((a, b) => b.membersIndex - a.membersIndex);
  const [table] = tables;
  if (table === undefined) {
    const reasons = responses.flatMap(response => (isTable(response) ? [] : response.reason));
    const cause = reasons.join('; ') || '--initial-cluster names no other member';
    const remedy = 'start the other members first, or use --initial-cluster-state new';
    throw new StartError('KVORUM_START_FAILED', `cannot fetch cluster info from peer urls: ${cause}; ${remedy}`);
  }
  const own = initialCluster.find(member => member.name === name) as NamedMember;
  const listed = table.members.find(member => haveSameUrls(member, own));
  const unknown = initialCluster.find(member => !table.members.some(other => haveSameUrls(member, other)));
  if (listed === undefined || unknown !== undefined || table.members.length !== initialCluster.length) {
    const problem =
      table.members.length === initialCluster.length
        ? `unmatched member while checking PeerURLs (${unknown?.peerUrls})`
        : 'member count is unequal';
    const members = table.members.map(member => `${member.name || '(unstarted)'}=${member.peerUrls}`).join(',');
    const remedy = 'run etcdctl member add first, and use the --initial-cluster that it prints';
    const message = `error validating peerURLs: ${problem}; the cluster has ${members}; ${remedy}`;
    throw new StartError('KVORUM_INVALID_OPTION', message);
  }
  checkNeverStarted(listed.id, tables);
  const { clusterId, membersIndex, removed, origin = '' } = table;
  const self = { id: listed.id, name, peerUrls: listed.peerUrls };
  const peers = table.members.map(({ id, name, peerUrls }) => (id === self.id ? self : { id, name, peerUrls }));
  const membership = { members: [self], standsFor: name, peers, removed, membersIndex };
  return { clusterId, token, ...membership, joined: { origin }, complete: false };
}

/** A member that has run before may have voted and acknowledged entries, so it must not start again without data. */
function checkNeverStarted(id: string, tables: readonly MemberTable[]): void {
  if (!tables.some(({ members }) => members.some(member => member.id === id && member.isStarted))) return;
  throw new StartError(
    'KVORUM_MEMBER_DAMAGED',
    `member ${id} has already been bootstrapped, but its data directory is empty; ${rejoinRemedy(id)}`,
  );
}

function haveSameUrls(left: NamedMember, right: NamedMember): boolean {
  return normalizePeerUrls(left.peerUrls).sort().join() === normalizePeerUrls(right.peerUrls).sort().join();
}
