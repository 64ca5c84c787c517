/** The incidents in which members or connections fail. */
import { formatDuration } from '../../../base/duration.js';
import { formatList, plural } from '../../../base/prose.js';
import { sleep } from '../../../runtime/clock.js';
import { realClock } from '../../../runtime/real-clock.js';
import { poll } from '../../../runtime/retry.js';
import { RETRY_MS } from '../host-requests.js';
import type { MemberSupervisor } from '../supervisor.js';
import { countWatches, type Effects, type IncidentContext, impossible } from './context.js';
import { expireSimpleTokens } from './tokens.js';

const RESTART_MS = 1_000;
/** Above etcd's request timeout of 7 s, and the usual TTLs of registrations. */
const NO_QUORUM_MS = 20_000;
/** A leader steps down within two election timeouts, and ends the streams that require one after three more. */
const NO_QUORUM_ELECTION_TIMEOUTS = 6;

/** `beforeServing` runs when the members are back and no client is served yet, and returns the complete effects. */
export async function restart(
  context: IncidentContext,
  beforeServing = async (restarted: Effects) => restarted,
): Promise<Effects> {
  const { interceptor, durationMs = RESTART_MS } = context;
  const running = context.members.filter(({ running, removed }) => running && !removed);
  const watches = countWatches(interceptor.streams);
  await Promise.all(running.map(member => member.kill()));
  await waitUnlessHealed(context, durationMs);
  return await interceptor.whileSuspended(async () => {
    await Promise.all(running.map(member => member.start()));
    await waitForQuorum(context);
    const members = running.map(({ name }) => name);
    const summary = `restarted ${formatList(members)}, which had ${formatWatches(watches)}`;
    const effects = await beforeServing({ members, watches, summary });
    // etcd keeps simple tokens only in memory. Here, the replay of the log or a checkpoint can bring them back.
    await expireSimpleTokens(context);
    return effects;
  });
}

export async function loseQuorum(context: IncidentContext): Promise<Effects> {
  const { controls, members, interceptor, healed } = context;
  const { electionTimeoutMs } = context.resources.options.settings;
  const { durationMs = Math.max(NO_QUORUM_MS, NO_QUORUM_ELECTION_TIMEOUTS * electionTimeoutMs) } = context;
  if (members.filter(({ isLearner }) => !isLearner).length === 1) {
    throw impossible('a single member cannot lose its quorum; use three members');
  }
  const watches = countWatches(interceptor.streams);
  const { topology } = controls;
  controls.partition(members);
  await waitUnlessHealed(context, durationMs);
  const hasNoLeader = () => healed.aborted || topology.leader() === undefined;
  await poll(realClock, hasNoLeader, { delayMs: RETRY_MS, timeoutMs: topology.timeoutMs });
  const length = healed.aborted ? 'until the heal' : `for ${formatDuration(durationMs)}`;
  // One group of all members would exclude those that are added later.
  if (!healed.aborted) controls.partition([]);
  await waitForQuorum(context);
  const summary = `partitioned all members ${length}; they had ${formatWatches(watches)}`;
  return { members: members.map(({ name }) => name), watches, summary };
}

export async function isolateMember(context: IncidentContext): Promise<Effects> {
  const { controls, interceptor, leader } = context;
  const streamsOf = ({ name }: MemberSupervisor) => interceptor.streams.filter(({ origin }) => origin.member === name);
  const [busiest] = [leader, ...controls.topology.connectedTo(leader)].sort(
    (a, b) => countWatches(streamsOf(b)) - countWatches(streamsOf(a)) || streamsOf(b).length - streamsOf(a).length,
  );
  const member = controls.member(context.member ?? busiest);
  if (!controls.topology.hasQuorumWithout(member)) {
    throw impossible(`the cluster has no quorum without ${member.name}; use three members without other faults`);
  }
  const watches = countWatches(streamsOf(member));
  controls.partition([member]);
  await controls.waitForLeader();
  return { members: [member.name], watches, summary: `isolated ${member.name}, which had ${formatWatches(watches)}` };
}

export async function silenceConnections({ members, interceptor, healed }: IncidentContext): Promise<Effects> {
  const before = countSilentConnections(members);
  for (const { silencer } of members) silencer?.silence();
  // Otherwise the members would list their watchers, and `advance` would keep their leases alive.
  const streams = interceptor.streams.filter(({ origin }) => origin.client !== undefined);
  const watches = countWatches(streams);
  for (const stream of streams) stream.abandon();
  healed.addEventListener('abort', () => {
    for (const { silencer } of members) silencer?.closeSilent();
    for (const stream of streams) stream.disconnect();
  });
  const connections = countSilentConnections(members) - before;
  return {
    connections,
    watches,
    summary: `silenced ${plural(connections, 'connection')} with ${formatWatches(watches)}`,
  };
}

export function countSilentConnections(members: readonly MemberSupervisor[]): number {
  return members.reduce((sum, { silencer }) => sum + (silencer?.silentConnections() ?? 0), 0);
}

export function formatWatches(count: number): string {
  return plural(count, 'watch', 'watches');
}

async function waitUnlessHealed({ healed }: IncidentContext, durationMs: number): Promise<void> {
  await sleep(realClock, durationMs, { signal: healed }).catch(() => {});
}

async function waitForQuorum({ controls, leader }: IncidentContext): Promise<void> {
  // As at the start of a cluster, this saves an election timeout.
  if (controls.topology.leader() === undefined) leader.handle.campaign();
  await controls.requests.catchUp();
}
