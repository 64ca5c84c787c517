/**
 * What the page has heard of the cluster, as signals: whoever reads one is drawn anew when it changes.
 *
 *     GET /lab/events ──> state | raft | lab | writes        closed while the page is hidden
 */
import { signal } from '@preact/signals';
import { type ActionName, type AnyBody, formatCommand } from '../../lab/actions.js';
import { type Happened, happened } from '../words/recording.js';
import type { Deed, Events, State, Writes } from './answers.js';
import { ask, listen, Refusal } from './ask.js';

/** Of the whole cluster; null until the first has come. */
export const state = signal<State | null>(null);
/** `refused`: the token is not this lab's. */
export const connection = signal<'connecting' | 'live' | 'lost' | 'refused'>('connecting');
/** Figures of the last minutes, one a second. */
export const writes = signal<readonly Writes[]>([]);
/** What was done and what came of it, oldest first. */
export const recording = signal<readonly Happened[]>([]);
/** What was done and who came to lead, for the plots. */
export const marks = signal<readonly Mark[]>([]);
/** Votes on their way. */
export const votes = signal<readonly Vote[]>([]);
/** Whom the cluster's view is about: a member's name, or the two names of a link. Null: the leader. */
export const chosen = signal<string | readonly [from: string, to: string] | null>(null);
/** What is being done, as command lines: a start waits for a leader, and meanwhile others may be started. */
export const busy = signal<ReadonlySet<string>>(new Set());
/** Why the last thing that was asked for did not happen. */
export const problem = signal<string | null>(null);

export interface Mark {
  readonly at: number;
  readonly text: string;
}

export interface Vote {
  readonly id: string;
  readonly from: string;
  readonly to: string;
}

const writesKept = 600;
const marksKept = 100;
/** How long a vote is seen to travel. */
const voteMs = 1600;

/** Does something to the cluster, as `kvorum lab` would. */
export async function act(verb: ActionName, body: AnyBody = {}): Promise<void> {
  const line = formatCommand(verb, body);
  busy.value = new Set([...busy.value, line]);
  problem.value = null;
  // Whoever is acted on stays in view, also when it stops being the leader.
  const { member, groups } = body as { member?: string; groups?: readonly (readonly string[])[] };
  const name = verb === 'remove' ? undefined : (member ?? groups?.[0]?.[0]);
  if (name !== undefined) chosen.value = name;
  try {
    await ask(`/lab/${verb}`, body);
  } catch (error) {
    problem.value = `${line}: ${(error as Error).message}`;
  } finally {
    busy.value = new Set([...busy.value].filter(other => other !== line));
  }
}

/** Writes something into the recording that was done past the lab's verbs. */
export function record(event: Happened): void {
  recording.value = happened(recording.value, event);
}

function mark(text: string, at = Date.now()): void {
  marks.value = [...marks.value.slice(1 - marksKept), { at, text }];
}

const hear: { readonly [Name in keyof Events]?: (data: Events[Name]) => void } = {
  state(next) {
    const before = state.value;
    state.value = next;
    if (before === null || next.leader === before.leader) return;
    const term = next.members.find(({ name }) => name === next.leader)?.term;
    if (next.leader === null || term === undefined) mark('no leader');
    else {
      mark(`${next.leader} leads term ${term}`);
      record({ kind: 'leader', at: Date.now(), leader: next.leader, term });
    }
  },
  raft({ type, member, for: candidate }) {
    if (type !== 'vote' || candidate === undefined || member === candidate) return;
    const vote = { id: crypto.randomUUID(), from: member, to: candidate };
    votes.value = [...votes.value, vote];
    setTimeout(() => {
      votes.value = votes.value.filter(other => other !== vote);
    }, voteMs);
  },
  lab({ phase, id, at, verb, body, expired, expiredCount, member }: Deed) {
    if (phase === 'begun') {
      const { leader = null, members = [] } = state.value ?? {};
      record({ kind: 'deed', id, at, verb, body, leader, members: members.map(({ name }) => name) });
      mark(formatCommand(verb, body).replace('kvorum lab ', ''), at);
    }
    if (phase === 'failed') {
      recording.value = recording.value.filter(event => event.kind !== 'deed' || event.id !== id);
    }
    if (phase === 'done' && verb === 'add' && member !== undefined) {
      recording.value = recording.value.map(event =>
        event.kind === 'deed' && event.id === id ? { ...event, added: member } : event,
      );
    }
    if (expired !== undefined) record({ kind: 'expired', at, leases: expiredCount ?? expired.length });
  },
  writes(figures) {
    writes.value = [...writes.value.slice(1 - writesKept), figures];
  },
};

let stream: AbortController | undefined;
let isTrying = false;

/** Keeps the one stream open for as long as somebody looks. */
async function connect(): Promise<void> {
  if (isTrying) return;
  isTrying = true;
  for (let attempt = 0; !document.hidden && connection.value !== 'refused'; attempt += 1) {
    stream = new AbortController();
    const heard = <Name extends keyof Events>(event: Name, data: Events[Name]): void => {
      attempt = 0;
      connection.value = 'live';
      hear[event]?.(data);
    };
    try {
      await listen('/lab/events', heard, stream.signal);
    } catch (error) {
      if (stream.signal.aborted) continue;
      if (error instanceof Refusal && error.status === 401) connection.value = 'refused';
    }
    if (connection.value !== 'refused') connection.value = 'lost';
    await new Promise(resolve => setTimeout(resolve, Math.min(200 * 2 ** attempt, 3000)));
  }
  isTrying = false;
}

document.addEventListener('visibilitychange', () => {
  if (document.hidden) stream?.abort();
  else void connect();
});
void connect();
