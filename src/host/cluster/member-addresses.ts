/**
 * The addresses at which a start binds the members. A member that asks for a free port first tries that of its last run,
 * so that its clients reconnect, and Prometheus keeps its series.
 */
import { type ListenAddress, mergeSchemes, parseClientUrl, preferringPort } from '../config/listen-address.js';
import type { ClusterDescription } from '../data/description.js';
import { isPort, MEMBER_PORTS_FILE, type SavedFiles } from '../data/saved-files.js';
import type { EndpointAddresses } from '../endpoint/endpoint.js';
import { addedMetricsAddresses, type ResolvedOptions } from '../resolve-options.js';

interface AddressedMember {
  /** The member's name in the description. */
  readonly storedName: string;
  readonly addresses: EndpointAddresses;
}

/**
 * Returns the addresses of this process's members: the remaining initial members, then those that were added.
 *
 * @param isRemote - Whether any other members run in other processes.
 */
export function resolveMemberAddresses(
  resolved: ResolvedOptions,
  existing: ClusterDescription | undefined,
  isRemote: boolean,
  files: SavedFiles,
): EndpointAddresses[] {
  const members = isRemote ? listOwnMember(resolved, existing) : listAllMembers(resolved, existing);
  const saved = files.read(MEMBER_PORTS_FILE) ?? {};
  // A port that the options now name belongs to that listener, even if it is bound later.
  const configured = members.flatMap(({ addresses }) => listAddresses(addresses).map(({ port }) => port));
  return members.map(({ storedName, addresses }) => {
    const recall = (kind: keyof EndpointAddresses): ListenAddress[] =>
      addresses[kind].map((address, at) => {
        const port = saved[formatKey(storedName, kind, at)];
        if (!isPort(port) || configured.includes(port)) return address;
        return { ...address, earlierPorts: [...(address.earlierPorts ?? []), port] };
      });
    return { clientAddresses: recall('clientAddresses'), metricsAddresses: recall('metricsAddresses') };
  });
}

/** Returns the ports to save for `members`. A listener that has a fixed port in this run keeps its last free one. */
export function listFreePorts(members: readonly AddressedMember[], files: SavedFiles): Record<string, unknown> {
  const saved = files.read(MEMBER_PORTS_FILE) ?? {};
  const ports: Record<string, unknown> = {};
  for (const { storedName, addresses } of members) {
    for (const kind of ['clientAddresses', 'metricsAddresses'] as const) {
      for (const [at, { port, isPortChosen }] of addresses[kind].entries()) {
        const key = formatKey(storedName, kind, at);
        if (isPortChosen === true) ports[key] = port;
        else if (key in saved) ports[key] = saved[key];
      }
    }
  }
  return ports;
}

/** Returns a warning about members whose ports were in use; undefined if there are none. */
export function portsInUseWarning(
  wanted: readonly EndpointAddresses[],
  bound: readonly EndpointAddresses[],
): string | undefined {
  const boundPorts = bound.flatMap(listAddresses).map(({ port }) => port);
  const moved = wanted
    .flatMap(listAddresses)
    .map(({ port, path, earlierPorts }, at) => ({
      from: path === undefined ? port || earlierPorts?.[0] : undefined,
      to: boundPorts[at],
    }))
    .filter(({ from, to }) => from !== undefined && from !== to);
  if (moved.length === 0) return undefined;
  const inUse = moved.map(({ from }) => from).join(', ');
  return `port${moved.length === 1 ? '' : 's'} ${inUse} in use; took ${moved.map(({ to }) => to).join(', ')}`;
}

/** Returns the client addresses, and then the metrics addresses. */
export function listAddresses({ clientAddresses, metricsAddresses }: EndpointAddresses): ListenAddress[] {
  return [...clientAddresses, ...metricsAddresses];
}

function listInitialMembers({ initialMembers, listen, listenMetrics }: ResolvedOptions): AddressedMember[] {
  return initialMembers.map(({ name, extraAddresses, metrics }, at) => ({
    storedName: name,
    addresses: {
      clientAddresses: mergeSchemes([listen[at] as ListenAddress, ...extraAddresses]),
      metricsAddresses: metrics ?? listenMetrics.slice(at, at + 1),
    },
  }));
}

function listOwnMember(resolved: ResolvedOptions, existing: ClusterDescription | undefined): AddressedMember[] {
  const storedName = existing?.standsFor ?? existing?.members[0]?.name;
  return listInitialMembers(resolved).map(member => ({ ...member, storedName: storedName ?? member.storedName }));
}

function listAllMembers(resolved: ResolvedOptions, existing: ClusterDescription | undefined): AddressedMember[] {
  const { members = [], removed = [], added = [] } = existing ?? {};
  const remaining = listInitialMembers(resolved)
    .map((member, at) => ({ ...member, storedName: members[at]?.name ?? member.storedName }))
    .filter((_, at) => !removed.includes(members[at]?.id ?? ''));
  // No option names the ports of an added member, so the user could not resolve a conflict.
  const addedMembers = added.map(({ name, clientUrl, metricsUrl }) => ({
    storedName: name,
    addresses: {
      clientAddresses: [preferringPort({ ...parseClientUrl(clientUrl), secure: resolved.secureAdded })],
      metricsAddresses: addedMetricsAddresses(resolved, metricsUrl),
    },
  }));
  return [...remaining, ...addedMembers];
}

function formatKey(member: string, kind: keyof EndpointAddresses, position: number): string {
  return `${member} ${kind === 'clientAddresses' ? 'client' : 'metrics'} ${position}`;
}
