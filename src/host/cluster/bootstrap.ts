/** The steps of a cluster's start before its members run: addresses, TLS, and the cluster's identity. */
import type { Logger } from 'pino';
import { realClock } from '../../runtime/real-clock.js';
import type { MemberIdentity } from '../../transport/control.js';
import { bootstrapIds } from '../../wire/ids.js';
import { type ListenAddress, parseClientUrl } from '../config/listen-address.js';
import { nameOf } from '../config/option-names.js';
import type { ClusterDescription } from '../data/description.js';
import type { DataDirectory } from '../data/directory.js';
import type { Endpoint } from '../endpoint/endpoint.js';
import { addedMetricsAddresses, type ResolvedOptions } from '../resolve-options.js';
import { StartError } from '../start-error.js';
import type { OpenTls } from '../tls/open.js';

/** The TLS settings of the endpoints; undefined if none of them uses TLS. */
export async function tlsFor(
  { tls, founders }: ResolvedOptions,
  addresses: readonly ListenAddress[],
  directory: DataDirectory,
  logger: Logger,
): Promise<OpenTls | undefined> {
  if (tls === undefined) return undefined;
  const { openTls } = await import('../tls/open.js');
  const own = founders.flatMap(({ further, advertise = [] }) => [
    ...further,
    ...advertise.map(url => parseClientUrl(url)),
  ]);
  const hosts = [...addresses, ...own].map(({ host }) => host);
  return openTls(tls, hosts, directory.path, logger);
}

export interface Founding {
  readonly clusterId: bigint;
  /** The number of this run of the cluster. */
  readonly session: bigint;
  /** The founding members. */
  readonly identities: readonly MemberIdentity[];
  /** The members to run now. */
  readonly seats: readonly { readonly identity: MemberIdentity; readonly endpoint: Endpoint }[];
  readonly description: Omit<ClusterDescription, 'formatVersion'>;
}

interface Place {
  readonly address: ListenAddress;
  readonly metrics: readonly ListenAddress[];
  readonly further?: readonly ListenAddress[];
}

/** The addresses of the present members: the remaining founding members, then those that were added. */
export function placesOf(resolved: ResolvedOptions, known: ClusterDescription | undefined): Place[] {
  const { founders, listen, listenMetrics, secureAdded: secure } = resolved;
  const founding = founders.map(({ further, metrics }, at) => ({
    address: listen[at] as ListenAddress,
    metrics: metrics ?? listenMetrics.slice(at, at + 1),
    further,
  }));
  const left = founding.filter((_, at) => !(known?.removed ?? []).includes(known?.members[at]?.id ?? ''));
  const added = (known?.added ?? []).map(({ clientUrl, metricsUrl }) => ({
    address: { ...parseClientUrl(clientUrl), secure },
    metrics: addedMetricsAddresses(resolved, metricsUrl),
  }));
  return [...left, ...added];
}

/** A warning about members whose ports were in use; undefined if there are none. */
export function movedWarning(wanted: readonly ListenAddress[], endpoints: readonly Endpoint[]): string | undefined {
  const ports = endpoints.map(({ url }, at) => [wanted[at] as ListenAddress, parseClientUrl(url).port] as const);
  const moved = ports.filter(([{ port, orNextFree }, taken]) => orNextFree === true && port !== 0 && port !== taken);
  if (moved.length === 0) return undefined;
  const inUse = moved.map(([{ port }]) => port).join(', ');
  return `port${moved.length === 1 ? '' : 's'} ${inUse} in use; took ${moved.map(([, taken]) => taken).join(', ')}`;
}

export function foundOrReopen(
  directory: DataDirectory,
  resolved: ResolvedOptions,
  endpoints: readonly Endpoint[],
): Founding {
  const known = directory.describe();
  const founding = resolved.founders.map((founder, at) => known?.members[at] ?? founder);
  // Like etcd after a restore, an imported cluster ignores the token.
  const ids =
    known?.imported === undefined
      ? bootstrapIds(
          founding.map(member => member.peerUrls),
          resolved.token,
        )
      : { clusterId: BigInt(`0x${known.clusterId}`), memberIds: known.members.map(({ id }) => BigInt(`0x${id}`)) };
  const identities = founding.map(({ name, peerUrls }, at) => ({
    name,
    peerUrls,
    id: ids.memberIds[at] ?? 0n,
    clientUrls: [],
  }));
  const description: Omit<ClusterDescription, 'formatVersion'> = known ?? {
    clusterId: ids.clusterId.toString(16),
    token: resolved.token,
    members: identities.map(({ id, name, peerUrls }) => ({ id: id.toString(16), name, peerUrls })),
    complete: false,
  };
  if (known === undefined) {
    for (const { name } of identities) directory.checkMemberDirectory(name);
    directory.record(description);
  } else if (known.members.length !== resolved.members) {
    const found = known.members.length;
    throw new StartError(
      'KVORUM_DATA_DIR_MISMATCH',
      `data directory ${directory.path} holds a cluster of ${found} members, not ${resolved.members}; ` +
        `start it with ${nameOf('members')} ${found} or choose another ${nameOf('dataDir')}`,
    );
  } else if (known.clusterId !== ids.clusterId.toString(16)) {
    throw new StartError(
      'KVORUM_DATA_DIR_MISMATCH',
      `data directory ${directory.path} belongs to cluster ${known.clusterId} (token ${known.token}), ` +
        `not ${ids.clusterId.toString(16)} (token ${resolved.token}); choose another ${nameOf('dataDir')}`,
    );
  } else {
    directory.upgradeFormatVersion(known);
  }
  const { added = [], removed = [] } = description;
  const left = identities.filter(({ id }) => !removed.includes(id.toString(16)));
  const seats = [...left, ...added.map(member => ({ ...member, id: BigInt(`0x${member.id}`) }))].map(
    ({ id, name, peerUrls }, at) => {
      const endpoint = endpoints[at] as Endpoint;
      const founder = resolved.founders[identities.findIndex(other => other.id === id)];
      const clientUrls = founder?.advertise ?? endpoint.advertisedUrls;
      return { identity: { id, name, peerUrls, clientUrls }, endpoint };
    },
  );
  const session = BigInt(Math.floor(realClock.random() * 2 ** 53));
  return { clusterId: ids.clusterId, session, identities, seats, description };
}
