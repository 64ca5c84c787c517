/**
 * What each verb does to the cluster. A body has been checked by the table (verbs.ts) before it comes here.
 */
import type { Cluster, Faults } from '../host/cluster/cluster.js';
import { type Experiment, seatOf } from './state.js';
import { leaseHex, parseLeaseId } from './texts.js';
import type { Body, VerbName } from './verbs.js';

/** Two lists of this many ids fit in a response. */
const LEASE_IDS_MAX = 100_000;

/** Each resolves when it is done; with an object where there is something to tell of it. */
type Acts = { readonly [Name in VerbName]: (experiment: Experiment, body: Body<Name>) => Promise<unknown> };

export const acts: Acts = {
  kill: ({ cluster }, { member }) => seatOf(cluster, member).kill(),
  stop: ({ cluster }, { member }) => seatOf(cluster, member).stop(),
  start: ({ cluster }, { member }) => seatOf(cluster, member).start(),
  pause: ({ cluster }, { member }) => seatOf(cluster, member).pause(),
  resume: async ({ cluster }, { member }) => seatOf(cluster, member).resume(),
  'move-leader': ({ cluster }, { member }) => cluster.moveLeader(seatOf(cluster, member)),
  add: async ({ cluster }, { learner = false }) => ({ member: (await cluster.addMember({ learner })).name }),
  remove: ({ cluster }, { member }) => cluster.removeMember(seatOf(cluster, member).name),
  cut: async ({ cluster }, body) => disturb(cluster, body, { cut: true }),
  delay: async ({ cluster }, { ms, ...link }) => disturb(cluster, link, { delayMsMin: ms, delayMsMax: ms }),
  drop: async ({ cluster }, { permille, ...link }) => disturb(cluster, link, { dropPermille: permille }),
  mend: async ({ cluster }, body) => disturb(cluster, body, {}),
  partition: async ({ cluster }, { groups }) =>
    cluster.partition(...groups.map(group => group.map(name => seatOf(cluster, name)))),
  heal: async ({ cluster }) => cluster.heal(),
  disk: async ({ cluster }, { member, ...faults }) => seatOf(cluster, member).disk(faults),
  advance: async (experiment, { seconds }) => {
    const { expired, keptAlive } = await experiment.cluster.advance({ seconds });
    experiment.advancedSeconds += seconds;
    return { ...leaseList('expired', expired), ...leaseList('keptAlive', keptAlive) };
  },
  checkpoint: ({ checkpoints }) => checkpoints.take(),
  restore: ({ checkpoints }, { checkpoint }) => checkpoints.restore(checkpoint),
  release: ({ checkpoints }, { checkpoint }) => checkpoints.release(checkpoint),
  revoke: ({ cluster }, { lease }) => cluster.client().leaseRevoke(parseLeaseId(lease)),
};

/** Returns the ids as the field `name`, and their number as `nameCount` if the list is truncated. */
function leaseList(name: string, ids: readonly bigint[]): object {
  const list = { [name]: ids.slice(0, LEASE_IDS_MAX).map(leaseHex) };
  return ids.length > LEASE_IDS_MAX ? { ...list, [`${name}Count`]: ids.length } : list;
}

/** Both ways, unless one was asked for. */
function disturb(cluster: Cluster, { from, to, oneWay = false }: Body<'cut'>, faults: Partial<Faults>): void {
  const [sender, receiver] = [seatOf(cluster, from), seatOf(cluster, to)];
  cluster.disturb(sender, receiver, faults);
  if (!oneWay) cluster.disturb(receiver, sender, faults);
}
