/** The steps of a cluster's start before its members run: TLS, and the cluster's identity. */
import type { Logger } from 'pino';
import { StartError } from '../../base/start-error.js';
import { lazyImport } from '../../runtime/lazy-import.js';
import { realClock } from '../../runtime/real-clock.js';
import type { MemberIdentity } from '../../transport/control.js';
import { bootstrapIds } from '../../transport/derived-ids.js';
import { parseClientUrl } from '../config/listen-address.js';
import { nameOf } from '../config/option-names.js';
import { type ClusterDescription, currentMembers, hasRemoteMembers } from '../data/description.js';
import type { DataDirectory } from '../data/directory.js';
import { migrateMembers, NOT_MIGRATED } from '../data/migration.js';
import { checkAccess, describeDamage, recoverCommand, rescueRemedy, saveRemedy } from '../data/remedies.js';
import type { Endpoint, EndpointAddresses } from '../endpoint/endpoint.js';
import type { BootConfig } from '../member/handle.js';
import type { ResolvedOptions } from '../resolve-options.js';
import type { OpenTls } from '../tls/open.js';

const loadTls = lazyImport(() => import('../tls/open.js'));

/** Opens the TLS settings of the endpoints; undefined if none of them uses TLS. */
export async function openEndpointTls(
  { tls, initialMembers, listenMetrics }: ResolvedOptions,
  addresses: readonly EndpointAddresses[],
  directory: DataDirectory,
  logger: Logger,
  allowsExpired?: boolean,
): Promise<OpenTls | undefined> {
  if (tls === undefined) return undefined;
  const { openTls } = await loadTls();
  const configured = initialMembers.flatMap(({ extraAddresses, advertise = [], metrics = [] }) => [
    ...extraAddresses,
    ...metrics,
    ...advertise.map(url => parseClientUrl(url)),
  ]);
  const first = addresses.flatMap(({ clientAddresses }) => clientAddresses.slice(0, 1));
  const hosts = [...first, ...listenMetrics, ...configured].map(({ host }) => host);
  const beforeWrite = (): void => directory.checkOwned();
  const opened = await openTls(tls, hosts, directory.path, logger, { allowsExpired, beforeWrite });
  directory.addOwnPaths(opened.ownPaths);
  return opened;
}

export interface BootstrapResult {
  readonly clusterId: bigint;
  /** A random number that identifies this run of the cluster. */
  readonly session: bigint;
  /** The initial members. */
  readonly identities: readonly MemberIdentity[];
  /** The members to run now. */
  readonly members: readonly { readonly identity: MemberIdentity; readonly endpoint: Endpoint }[];
  readonly description: Omit<ClusterDescription, 'formatVersion'>;
  /** The settings of a member whose peers run in other processes. */
  readonly bootConfig?: Pick<BootConfig, 'mayBootstrap' | 'forcesNewCluster' | 'countStart'>;
}

/** Returns the description for a start with all members in this process. Throws StartError if some run elsewhere. */
function asWholeCluster(directory: DataDirectory, found: ClusterDescription): ClusterDescription {
  const { standsFor, peers, restored, ...description } = found;
  if (hasRemoteMembers(found)) {
    throw new StartError(
      'KVORUM_DATA_DIR_MISMATCH',
      `data directory ${directory.path} holds only member ${standsFor}, whose peers run in other processes; ` +
        'start it with kvorum-etcd, without --members, --lab and --start-added-members',
    );
  }
  // Once the members have run together, their data are no longer those of the snapshot.
  return (standsFor ?? restored) === undefined ? found : description;
}

/** Migrates older files, unless the cluster could not start because too many of its members are damaged. */
async function migrateCluster(directory: DataDirectory, description: ClusterDescription, log: Logger): Promise<void> {
  const members = currentMembers(description).map(member => directory.storedMember(description.clusterId, member));
  await migrateMembers({
    directories: [directory],
    members,
    log,
    checkDamage: damaged => {
      // A damaged member that was added may be a learner.
      const voters = damaged.filter(({ id }) => description.members.some(initial => initial.id === id.toString(16)));
      const intact = members.length - damaged.length;
      if (intact > voters.length) return;
      checkAccess('the cluster has no quorum', damaged);
      const causes = damaged.map(describeDamage).join('; ');
      const recover = `to keep only the data of the other members, run: ${recoverCommand([], [directory.path])}`;
      const names = members.map(({ name }) => name);
      const remedy =
        intact === 0 ? rescueRemedy([directory.path], names) : `${saveRemedy([directory.path])}; ${recover}`;
      throw new StartError(
        'KVORUM_DATA_DIR_CORRUPT',
        `the cluster has no quorum: ${causes}; ${NOT_MIGRATED}; ${remedy}`,
      );
    },
  });
}

/** Writes the description of a new cluster, or checks and migrates an existing one. Rejects with StartError. */
export async function bootstrapOrReopen(
  directory: DataDirectory,
  resolved: ResolvedOptions,
  endpoints: readonly Endpoint[],
  logger: Logger,
): Promise<BootstrapResult> {
  const found = directory.describe();
  const existing = found && asWholeCluster(directory, found);
  const initial = resolved.initialMembers.map((initialMember, at) => existing?.members[at] ?? initialMember);
  // Like etcd after a restore, an imported cluster ignores the token.
  const ids =
    existing?.imported === undefined && existing?.joined === undefined
      ? bootstrapIds(
          initial.map(member => member.peerUrls),
          resolved.token,
        )
      : {
          clusterId: BigInt(`0x${existing.clusterId}`),
          memberIds: existing.members.map(({ id }) => BigInt(`0x${id}`)),
        };
  const identities = initial.map(({ name, peerUrls }, at) => ({
    name,
    peerUrls,
    id: ids.memberIds[at] ?? 0n,
    clientUrls: [],
  }));
  const description: Omit<ClusterDescription, 'formatVersion'> = existing ?? {
    clusterId: ids.clusterId.toString(16),
    token: resolved.token,
    members: identities.map(({ id, name, peerUrls }) => ({ id: id.toString(16), name, peerUrls })),
    complete: false,
  };
  if (existing === undefined) {
    for (const { name } of identities) directory.checkMemberDirectory(name);
    directory.record(description);
  } else if (existing.members.length !== resolved.members) {
    const found = existing.members.length;
    throw new StartError(
      'KVORUM_DATA_DIR_MISMATCH',
      `data directory ${directory.path} holds a cluster of ${found} members, not ${resolved.members}; ` +
        `start it with ${nameOf('members')} ${found} or choose another ${nameOf('dataDir')}`,
    );
  } else if (existing.clusterId !== ids.clusterId.toString(16)) {
    throw new StartError(
      'KVORUM_DATA_DIR_MISMATCH',
      `data directory ${directory.path} belongs to cluster ${existing.clusterId} (token ${existing.token}), ` +
        `not ${ids.clusterId.toString(16)} (token ${resolved.token}); choose another ${nameOf('dataDir')}`,
    );
  } else {
    await migrateCluster(directory, existing, logger);
    if (existing !== found) directory.record(existing);
    else directory.upgradeFormatVersion(existing);
  }
  const { added = [], removed = [] } = description;
  const remaining = identities.filter(({ id }) => !removed.includes(id.toString(16)));
  const members = [...remaining, ...added.map(member => ({ ...member, id: BigInt(`0x${member.id}`) }))].map(
    ({ id, name, peerUrls }, at) => {
      const endpoint = endpoints[at] as Endpoint;
      const initialMember = resolved.initialMembers[identities.findIndex(other => other.id === id)];
      const clientUrls = initialMember?.advertise ?? endpoint.advertisedUrls;
      return { identity: { id, name, peerUrls, clientUrls }, endpoint };
    },
  );
  const session = BigInt(Math.floor(realClock.random() * 2 ** 53));
  return { clusterId: ids.clusterId, session, identities, members, description };
}
