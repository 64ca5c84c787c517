/** Polls the status of each member during a run, so that the report can show elections and members that were down. */
import { setTimeout as delay } from 'node:timers/promises';
import type { MemberStatus } from '../../client/client.js';
import { connectInternally } from '../../client/connect.js';
import { type Server, selectMember } from '../connect/server.js';

const POLL_INTERVAL_MS = 200;
const POLL_TIMEOUT_MS = 2_000;

export type MemberState = 'leader' | 'follower' | 'no leader' | 'no response';

interface StateChange {
  /** Milliseconds since the start of the process. */
  readonly atMs: number;
  readonly state: MemberState;
  readonly term: number;
}

export interface MemberHistory {
  readonly name: string;
  /** The first entry is the state before the run. */
  readonly changes: readonly StateChange[];
}

export interface MonitoredMember {
  readonly name: string;
  readonly endpoint: string;
  /** Undefined if the member did not respond before the run. */
  readonly status: MemberStatus | undefined;
}

/** Polls until `signal` is aborted. Returns the histories, which grow until then. */
export function monitorMembers(
  server: Server,
  members: readonly MonitoredMember[],
  signal: AbortSignal,
): MemberHistory[] {
  return members.map(({ name, endpoint, status }) => {
    const changes = [toChange(status, performance.now())];
    // Each member has a signal of its own, because Node warns of more than ten listeners on one.
    void poll(selectMember(server, endpoint), changes, AbortSignal.any([signal]));
    return { name, changes };
  });
}

async function poll(server: Server, changes: StateChange[], signal: AbortSignal): Promise<void> {
  let client = connectInternally(server);
  const close = (): void => client.close();
  signal.addEventListener('abort', close);
  while (!signal.aborted) {
    const sentMs = performance.now();
    const status = await client.status({ timeoutMs: POLL_TIMEOUT_MS }).catch(() => undefined);
    if (signal.aborted) return;
    const change = toChange(status, status === undefined ? sentMs : performance.now());
    const last = changes.at(-1);
    if (change.state !== last?.state || change.term !== last.term) changes.push(change);
    if (status === undefined) {
      // A new client has no reconnection backoff, which would delay noticing a restart.
      close();
      client = connectInternally(server);
    }
    await delay(POLL_INTERVAL_MS, undefined, { signal }).catch(() => undefined);
  }
}

function toChange(status: MemberStatus | undefined, atMs: number): StateChange {
  if (status === undefined) return { atMs, state: 'no response', term: 0 };
  const { leader, memberId, raftTerm: term } = status;
  return { atMs, state: leader === 0n ? 'no leader' : leader === memberId ? 'leader' : 'follower', term };
}

/** Returns the elections, and the times at which members stopped or resumed responding. */
export function listMemberEvents(histories: readonly MemberHistory[]): { atMs: number; text: string }[] {
  const firstTerm = Math.max(...histories.map(({ changes }) => changes[0]?.term ?? 0));
  const elected = new Set<number>();
  return histories.flatMap(({ name, changes }) =>
    changes.flatMap(({ atMs, state, term }, at) => {
      const texts: string[] = [];
      if (state === 'no response') texts.push(at === 0 ? 'does not respond' : 'stopped responding');
      if (changes[at - 1]?.state === 'no response') texts.push('responds again');
      if (state === 'leader' && term > firstTerm && !elected.has(term)) {
        elected.add(term);
        texts.push(`was elected leader in term ${term}`);
      }
      return texts.map(text => ({ atMs, text: `${name} ${text}` }));
    }),
  );
}
