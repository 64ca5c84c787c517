/** Starts the members and waits until they are ready. Damaged members stay down if the others have a quorum. */

import { StartError } from '../../base/start-error.js';
import { sleep } from '../../runtime/clock.js';
import { realClock } from '../../runtime/real-clock.js';
import type { MemberReport } from '../../transport/control.js';
import { Scalar } from '../../transport/metric-cells.js';
import { nameOf } from '../config/option-names.js';
import type { DamageReport } from './damage-report.js';
import type { Host } from './host.js';
import type { MemberSupervisor } from './supervisor.js';

/** How long a start waits for a leader and for the published attributes of every member, after the replay of the log. */
const READY_TIMEOUT_MS = 30_000;
/** How often a start that is waiting checks for damaged members. */
const POLL_MS = 20;
/** How long to wait for the first member table, which may show that a damaged member is no voter. */
const MEMBER_TABLE_TIMEOUT_MS = 2_000;

/** Starts all members except those with `autoStart: false`. Rejects with StartError. */
export async function startMembers(host: Host): Promise<void> {
  const { membership, resources } = host;
  const starting = membership.members.filter(({ name }) => !resources.options.deferredMembers.includes(name));
  const deferredLogs = starting.map(member => member.deferDamageLog());
  const lastIndex = await openMembers(starting, Math.floor(membership.members.length / 2) + 1);
  await waitUntilReady(starting, lastIndex, host);
  await membership.reconciled;
  for (const log of deferredLogs) log();
}

/**
 * Starts the members and lets one of them campaign. In a new cluster all logs are equal, so it is the member that
 * completes a majority, while the others still start. Otherwise it is the one with the best log, once all have started.
 * No election timeout runs until then, because the member that takes longest to start may have entries that the others
 * have lost. Returns the last index of the best log.
 */
async function openMembers(members: readonly MemberSupervisor[], majority: number): Promise<number> {
  let bootstrapped = 0;
  const open = async (member: MemberSupervisor) => {
    const report = await member.boot();
    if (report === undefined) return [];
    if (report.didBootstrap) bootstrapped += 1;
    if (report.didBootstrap && bootstrapped === majority) member.handle.campaign();
    return [{ member, report }];
  };
  const deferredElections = members.map(({ handle }) => handle.deferElections());
  const opened = (await Promise.all(members.map(open))).flat();
  const [best] = opened.sort((a, b) => compareCandidates(b.report, a.report));
  if (bootstrapped < majority) best?.member.handle.campaign();
  for (const allow of deferredElections) allow();
  return best?.report.lastIndex ?? 0;
}

function compareCandidates(a: MemberReport, b: MemberReport): number {
  return Number(a.isVoter) - Number(b.isVoter) || a.lastTerm - b.lastTerm || a.lastIndex - b.lastIndex;
}

async function waitUntilReady(starting: readonly MemberSupervisor[], lastIndex: number, host: Host): Promise<void> {
  const { damage, membership } = host;
  const { topology } = host.controls;
  const startMs = realClock.nowMs();
  const hasAbsent = membership.members.some(member => !starting.includes(member) && member.handle.starts === 0);
  const majority = Math.floor(membership.members.length / 2) + 1;
  const waiting = new Set(starting);
  const replay = { entries: 0, elapsedMs: 0 };
  for (;;) {
    const elapsedMs = realClock.nowMs() - startMs;
    const intact = starting.filter(member => member.damage === undefined);
    const knowsVoters = membership.voterIds.length > 0 || intact.length === 0 || elapsedMs >= MEMBER_TABLE_TIMEOUT_MS;
    if (knowsVoters && damage.isQuorumLost) throw damage.noQuorumError();
    // The quorum needs a member that can only join once this start has returned.
    if (hasAbsent && intact.length < majority && !damage.isQuorumLost) return;
    const pending = intact.filter(member => waiting.has(member));
    if (pending.length === 0 && !damage.isQuorumLost) return;
    // A member that may have lost its last entries needs the votes of all others, including the damaged ones.
    const isStuck = intact.length < starting.length && topology.leader() === undefined;
    if (isStuck && elapsedMs >= topology.timeoutMs) {
      if (hasAbsent) return;
      throw damage.noQuorumError();
    }
    const entries = countApplied(starting, lastIndex);
    if (entries > replay.entries) Object.assign(replay, { entries, elapsedMs });
    if (elapsedMs - replay.elapsedMs >= READY_TIMEOUT_MS) throw noLeaderError(damage);
    const poll = new AbortController();
    // A member that was removed just before the last stop learns of it now, and is not waited for.
    const ready = pending.map(member =>
      Promise.race([member.handle.ready, member.whenRemoved]).then(() => waiting.delete(member)),
    );
    await Promise.race([...ready, sleep(realClock, POLL_MS, { signal: poll.signal })]);
    poll.abort();
  }
}

/** Returns the progress of the replay. Later entries do not count, because repeated elections would add them forever. */
function countApplied(members: readonly MemberSupervisor[], lastIndex: number): number {
  return members.reduce((sum, { handle }) => sum + Math.min(handle.metrics.get(Scalar.proposalsApplied), lastIndex), 0);
}

function noLeaderError(damage: DamageReport): StartError {
  const advice = damage.describeDeaths() ?? `run with ${nameOf('logLevel')} debug to see why`;
  const message = `no leader after ${READY_TIMEOUT_MS / 1000} s; ${advice}`;
  return new StartError('KVORUM_NO_LEADER', message);
}
