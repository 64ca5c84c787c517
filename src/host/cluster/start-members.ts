/** Starts the members and waits until they are ready. Damaged members stay down if the others have a quorum. */
import { sleep } from '../../runtime/clock.js';
import { realClock } from '../../runtime/real-clock.js';
import type { MemberReport } from '../../transport/control.js';
import { nameOf } from '../cluster-options.js';
import { StartError } from '../start-error.js';
import type { DamageReport } from './damage-report.js';
import type { Supervised } from './supervised.js';

/** How long a start waits for a leader and for the published attributes of every member. */
const READY_TIMEOUT_MS = 30_000;
/** How often a start that is waiting checks for damaged members. */
const POLL_MS = 20;

/** Starts `starting`, which are all `members` except those whose process joins later. Rejects with StartError. */
export async function startMembers(
  starting: readonly Supervised[],
  members: readonly Supervised[],
  damage: DamageReport,
): Promise<void> {
  const deferredLogs = starting.map(member => member.deferDamageLog());
  await openMembers(starting, Math.floor(members.length / 2) + 1);
  await waitUntilReady(starting, members, damage);
  for (const log of deferredLogs) log();
}

/**
 * Starts the members and lets one of them campaign. In a new cluster all logs are equal, so it is the member that
 * completes a majority, while the others still start. Otherwise it is the one with the best log, once all have started.
 */
async function openMembers(members: readonly Supervised[], majority: number): Promise<void> {
  let founded = 0;
  const open = async (member: Supervised) => {
    const report = await member.boot();
    if (report === undefined) return [];
    if (report.founded) founded += 1;
    if (report.founded && founded === majority) member.handle.campaign();
    return [{ member, report }];
  };
  const opened = (await Promise.all(members.map(open))).flat();
  if (founded >= majority) return;
  opened.sort((a, b) => compareCandidates(b.report, a.report))[0]?.member.handle.campaign();
}

function compareCandidates(a: MemberReport, b: MemberReport): number {
  return Number(a.isVoter) - Number(b.isVoter) || a.lastTerm - b.lastTerm || a.lastIndex - b.lastIndex;
}

async function waitUntilReady(
  starting: readonly Supervised[],
  members: readonly Supervised[],
  damage: DamageReport,
): Promise<void> {
  const deadlineMs = realClock.nowMs() + READY_TIMEOUT_MS;
  const waiting = new Set(starting);
  for (;;) {
    if (damage.isQuorumLost) throw damage.noQuorumError();
    const intact = starting.filter(member => member.damage === undefined);
    // The quorum needs a member that can only join once this start has returned.
    if (starting.length < members.length && intact.length <= members.length / 2) return;
    const pending = intact.filter(member => waiting.has(member));
    if (pending.length === 0) return;
    if (realClock.nowMs() >= deadlineMs) throw intact.length < starting.length ? damage.noQuorumError() : noLeader();
    const poll = new AbortController();
    // A member that was removed just before the last stop learns of it now, and is not waited for.
    const ready = pending.map(member =>
      Promise.race([member.handle.ready, member.retired]).then(() => waiting.delete(member)),
    );
    await Promise.race([Promise.all(ready), sleep(realClock, POLL_MS, { signal: poll.signal })]);
    poll.abort();
  }
}

function noLeader(): StartError {
  const message = `no leader after ${READY_TIMEOUT_MS / 1000} s; run with ${nameOf('logLevel')} debug to see why`;
  return new StartError('KVORUM_NO_LEADER', message);
}
