/**
 * Injects the cluster faults of a schedule, one after the other.
 *
 * Invariant: a member is killed, paused or partitioned only while all are up and the others form a majority, and it is
 * back before the next fault begins.
 */
import type { ClusterMember } from '../../../host/cluster/cluster.js';
import { sleep } from '../../../runtime/clock.js';
import { realClock } from '../../../runtime/real-clock.js';
import { type ChaosContext, injectBackgroundRule } from './context.js';
import type { ClusterFault } from './schedule.js';

/** Waits for the fault's gap, and resolves when the fault is over. A fault that the cluster is too small for is skipped. */
export async function injectClusterFault(context: ChaosContext, fault: ClusterFault): Promise<void> {
  await sleep(realClock, fault.gapMs, { signal: context.signal });
  switch (fault.kind) {
    case 'move-leader':
      return await moveLeader(context, fault);
    case 'kill':
    case 'pause':
    case 'partition':
      return await takeMemberDown(context, fault, OUTAGES[fault.kind]);
    case 'disconnect':
      return disconnect(context);
    case 'slow-watches':
      return await delayWatches(context, fault, async () => context.note('watch events are on time again'));
    case 'compact':
      // Only a watcher that lags and then reconnects is affected by a compaction.
      return await delayWatches(context, fault, () => compact(context).then(() => disconnect(context)));
  }
}

interface Outage {
  readonly begins: string;
  readonly ends: string;
  begin(member: ClusterMember, context: ChaosContext): Promise<void> | void;
  end(member: ClusterMember, context: ChaosContext): Promise<void> | void;
}

const OUTAGES: Readonly<Record<'kill' | 'pause' | 'partition', Outage>> = {
  kill: { begins: 'is killed', ends: 'has restarted', begin: member => member.kill(), end: member => member.start() },
  pause: { begins: 'is paused', ends: 'has resumed', begin: member => member.pause(), end: member => member.resume() },
  partition: {
    begins: 'is partitioned from the other members',
    ends: 'reaches the other members again',
    begin: (member, { cluster }) => cluster.partition([member]),
    end: (_, { cluster }) => cluster.partition(cluster.members),
  },
};

async function takeMemberDown(context: ChaosContext, fault: ClusterFault, outage: Outage): Promise<void> {
  const { leader, followers } = await findVoters(context);
  if (followers.length < 2 || context.cluster.members.some(({ running, paused }) => !running || paused)) return;
  const member = fault.member === 'leader' ? leader : select(followers, fault.member);
  context.noteFault(`${member.name}${member === leader ? ', the leader,' : ''} ${outage.begins}`);
  await outage.begin(member, context);
  await sleep(realClock, fault.durationMs, { signal: context.signal });
  await outage.end(member, context);
  context.note(`${member.name} ${outage.ends}`);
}

async function moveLeader(context: ChaosContext, fault: ClusterFault): Promise<void> {
  const { leader, followers } = await findVoters(context);
  if (followers.length === 0) return;
  const next = select(followers, fault.member === 'leader' ? 0 : fault.member);
  context.noteFault(`leadership moves from ${leader.name} to ${next.name}`);
  await context.cluster.moveLeader(next);
}

function disconnect({ proxy, noteFault }: ChaosContext): void {
  noteFault('all client connections drop');
  proxy.reset();
}

/** Holds all watch events for the fault's duration, and until `finish` has run. */
async function delayWatches(context: ChaosContext, fault: ClusterFault, finish: () => Promise<void>): Promise<void> {
  context.noteFault('watch events are delayed');
  using _events = injectBackgroundRule(context.cluster, {
    method: 'Watch',
    hold: true,
    times: Number.POSITIVE_INFINITY,
  });
  await sleep(realClock, fault.durationMs, { signal: context.signal });
  await finish();
}

async function compact({ client, signal, noteFault }: ChaosContext): Promise<void> {
  const { revision } = await client.status({ signal });
  // The history may already be compacted up to this revision.
  const isCompacted = await client.compact(revision, { signal }).then(
    () => true,
    () => false,
  );
  if (isCompacted) noteFault(`the history is compacted to revision ${revision}`);
}

async function findVoters({ cluster, client, signal }: ChaosContext): Promise<{
  readonly leader: ClusterMember;
  readonly followers: readonly ClusterMember[];
}> {
  const leader = await cluster.waitForLeader({ signal });
  const voters = (await client.memberList({ signal })).filter(({ isLearner }) => !isLearner);
  const isVoter = ({ id }: ClusterMember): boolean => voters.some(voter => voter.id.toString(16) === id);
  return { leader, followers: cluster.members.filter(member => member !== leader && isVoter(member)) };
}

function select(members: readonly ClusterMember[], number: number): ClusterMember {
  return members[number % members.length] as ClusterMember;
}
