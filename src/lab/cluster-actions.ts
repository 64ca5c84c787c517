/** The actions that need only the public methods of a cluster, and so also serve a real etcd. */
import { formatLeaseId } from '../base/lease-id.js';
import { StartError } from '../base/start-error.js';
import type { Cluster, LinkFaults } from '../host/cluster/cluster.js';
import { ACTION_NAMES, ACTIONS, type ActionBody, type ActionName, isAction } from './actions.js';
import { LabError } from './error.js';
import { type AnyBody, mapMembers, validateBody } from './fields.js';
import { findMember, listPresentMembers } from './members.js';
import { findProxy } from './proxies.js';
import { isQuery } from './queries.js';
import type { ActionEvent } from './responses.js';
import { isAuthEnabled } from './state.js';

/** Two lists of this many ids fit in a response. */
const LEASE_IDS_MAX = 100_000;

type ClusterHandlers = {
  readonly [Name in ActionName]?: (context: { readonly cluster: Cluster }, body: ActionBody<Name>) => Promise<unknown>;
};

export const CLUSTER_HANDLERS = {
  kill: ({ cluster }, { member }) => listInactiveAfter(cluster, findMember(cluster, member).kill()),
  stop: ({ cluster }, { member }) => listInactiveAfter(cluster, findMember(cluster, member).stop()),
  start: ({ cluster }, { member }) => findMember(cluster, member).start(),
  pause: ({ cluster }, { member }) => findMember(cluster, member).pause(),
  resume: async ({ cluster }, { member }) => findMember(cluster, member).resume(),
  'move-leader': ({ cluster }, { member }) => cluster.moveLeader(findMember(cluster, member)),
  add: async ({ cluster }, { learner = false }) => ({ member: (await cluster.addMember({ learner })).name }),
  remove: ({ cluster }, { member }) => cluster.removeMember(findMember(cluster, member).name),
  cut: async ({ cluster }, body) => setLinkFaults(cluster, body, { cut: true }),
  delay: async ({ cluster }, { ms, ...link }) => setLinkFaults(cluster, link, { minDelayMs: ms, maxDelayMs: ms }),
  drop: async ({ cluster }, { dropRate, ...link }) => setLinkFaults(cluster, link, { dropRate }),
  reconnect: async ({ cluster }, body) => setLinkFaults(cluster, body, {}),
  partition: async ({ cluster }, { groups }) =>
    cluster.partition(...groups.map(group => group.map(name => findMember(cluster, name)))),
  heal: async ({ cluster }, { all }) => listInactiveAfter(cluster, all === true ? cluster.healAll() : cluster.heal()),
  disk: async ({ cluster }, { member, ...faults }) => findMember(cluster, member).disk(faults),
  advance: async ({ cluster }, body) => {
    const { expired, keptAlive } = await cluster.advance(body).catch(error => rethrowWithoutKeys(cluster, error));
    return { ...leaseList('expired', expired), ...leaseList('keptAlive', keptAlive) };
  },
  proxy: async ({ cluster }, { name }) => ({ endpoints: (await cluster.proxy(name)).endpoints }),
  'cut-proxy': async ({ cluster }, { name }) => findProxy(cluster, name).cut(),
  'delay-proxy': async ({ cluster }, { name, ms }) => findProxy(cluster, name).delay(ms),
  'reset-proxy': async ({ cluster }, { name }) => findProxy(cluster, name).reset(),
  'heal-proxy': async ({ cluster }, { name }) => findProxy(cluster, name).heal(),
  'close-proxy': async ({ cluster }, { name }) => findProxy(cluster, name).close(),
} satisfies ClusterHandlers;

/** Checks a request for an action, and returns its body with the names of the members. Throws LabError or StartError. */
export function parseAction(cluster: Cluster, name: string, request: AnyBody): { name: ActionName; body: AnyBody } {
  if (!isAction(name)) {
    const hint = isQuery(name) ? `${name} is a query, use GET` : `available actions: ${ACTION_NAMES.join(', ')}`;
    throw new LabError(404, 'verb', `unknown action ${name}; ${hint}`);
  }
  const problem = validateBody(name, ACTIONS[name].fields, request);
  if (problem !== undefined) throw new LabError(400, 'body', problem);
  // Resolve IDs to names, because generated code refers to members by name.
  return { name, body: mapMembers(ACTIONS[name].fields, request, member => findMember(cluster, member).name) };
}

/** Returns the names of the members that are down or paused once `action` has completed. */
async function listInactiveAfter(cluster: Cluster, action: unknown): Promise<Pick<ActionEvent, 'down' | 'paused'>> {
  await action;
  const members = listPresentMembers(cluster);
  return {
    down: members.filter(({ running }) => !running).map(({ name }) => name),
    paused: members.filter(({ paused }) => paused).map(({ name }) => name),
  };
}

/** The message of a failed action reaches every subscriber, so with authentication it must not quote a key. */
function rethrowWithoutKeys(cluster: Cluster, error: unknown): never {
  // The lab of a real etcd has no subscribers.
  if (cluster.server === 'etcd' || !isAuthEnabled(cluster) || !(error instanceof StartError)) throw error;
  throw new StartError(error.code, error.message.replace(/ ".*"/, ''));
}

/** Returns the ids as the field `name`, and their number as `nameCount` if the list is truncated. */
function leaseList(name: string, ids: readonly bigint[]): object {
  const list = { [name]: ids.slice(0, LEASE_IDS_MAX).map(formatLeaseId) };
  return ids.length > LEASE_IDS_MAX ? { ...list, [`${name}Count`]: ids.length } : list;
}

/** Sets the faults of a link in both directions, unless `oneWay` is set. */
function setLinkFaults(cluster: Cluster, { from, to, oneWay = false }: ActionBody<'cut'>, faults: LinkFaults): void {
  const [sender, receiver] = [findMember(cluster, from), findMember(cluster, to)];
  cluster.setLinkFaults(sender, receiver, faults);
  if (!oneWay) cluster.setLinkFaults(receiver, sender, faults);
}
