/**
 * The console's state, as signals. A component that reads a signal renders again when it changes.
 *
 *     GET /lab/events ──> state | raft | lab | writes        closed while the page is hidden
 */
import { signal } from '@preact/signals';
import { type ActionName, type AnyBody, formatCommand } from '../../lab/actions.js';
import type { ActionEvent, ClusterState, LabEvents, WriteSample } from '../../lab/responses.js';
import { appendEvent, type RecordedEvent } from '../format/recording.js';
import { ApiError, listen, request } from './api.js';

/** The cluster state. Null until the first event. */
export const state = signal<ClusterState | null>(null);
/** `refused` means that the lab rejected the token. */
export const connection = signal<'connecting' | 'live' | 'lost' | 'refused'>('connecting');
/** Write statistics for the last minutes, one sample per second. */
export const writes = signal<readonly WriteSample[]>([]);
/** Recorded actions and their outcomes, oldest first. */
export const recording = signal<readonly RecordedEvent[]>([]);
/** Actions and leader changes, as annotations for the charts. */
export const marks = signal<readonly Mark[]>([]);
/** Votes that are being animated. */
export const votes = signal<readonly Vote[]>([]);
/** The selection in the Cluster view: a member's name, or the two ends of a link. Null selects the leader. */
export const selected = signal<string | readonly [from: string, to: string] | null>(null);
/** In-flight actions, as command lines. There can be several, because `start` waits until there is a leader. */
export const pendingActions = signal<ReadonlySet<string>>(new Set());
/** Error message of the last failed action. */
export const errorMessage = signal<string | null>(null);

export interface Mark {
  readonly at: number;
  readonly text: string;
}

export interface Vote {
  readonly id: string;
  readonly from: string;
  readonly to: string;
}

const SAMPLES_MAX = 600;
const MARKS_MAX = 100;
/** How long a vote's animation lasts. */
const VOTE_ANIMATION_MS = 1600;

/** Runs a lab action, as `kvorum lab` does. */
export async function runAction(action: ActionName, body: AnyBody = {}): Promise<void> {
  const line = formatCommand(action, body);
  pendingActions.value = new Set([...pendingActions.value, line]);
  errorMessage.value = null;
  // Keep the affected member selected, even if it loses leadership.
  const { member, groups } = body as { member?: string; groups?: readonly (readonly string[])[] };
  const name = action === 'remove' ? undefined : (member ?? groups?.[0]?.[0]);
  if (name !== undefined) selected.value = name;
  try {
    await request(`/lab/${action}`, body);
  } catch (error) {
    errorMessage.value = `${line}: ${(error as Error).message}`;
  } finally {
    pendingActions.value = new Set([...pendingActions.value].filter(other => other !== line));
  }
}

/** Appends an event to the recording. */
export function record(event: RecordedEvent): void {
  recording.value = appendEvent(recording.value, event);
}

function mark(text: string, at = Date.now()): void {
  marks.value = [...marks.value.slice(1 - MARKS_MAX), { at, text }];
}

const HANDLERS: { readonly [Name in keyof LabEvents]?: (data: LabEvents[Name]) => void } = {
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
    }, VOTE_ANIMATION_MS);
  },
  lab({ phase, id, at = Date.now(), verb: action, body, expired, expiredCount, member }: ActionEvent) {
    if (phase === 'begun') {
      const { leader = null, members = [] } = state.value ?? {};
      record({ kind: 'action', id, at, action, body, leader, members: members.map(({ name }) => name) });
      mark(formatCommand(action, body).replace('kvorum lab ', ''), at);
    }
    if (phase === 'failed') {
      recording.value = recording.value.filter(event => event.kind !== 'action' || event.id !== id);
    }
    if (phase === 'done' && action === 'add' && member !== undefined) {
      recording.value = recording.value.map(event =>
        event.kind === 'action' && event.id === id ? { ...event, added: member } : event,
      );
    }
    if (expired !== undefined) record({ kind: 'expired', at, leases: expiredCount ?? expired.length });
  },
  writes(sample) {
    writes.value = [...writes.value.slice(1 - SAMPLES_MAX), sample];
  },
};

let stream: AbortController | undefined;
let isConnecting = false;

/** Keeps the event stream connected while the page is visible, with exponential backoff. */
async function connect(): Promise<void> {
  if (isConnecting) return;
  isConnecting = true;
  for (let attempt = 0; !document.hidden && connection.value !== 'refused'; attempt += 1) {
    stream = new AbortController();
    const onEvent = <Name extends keyof LabEvents>(event: Name, data: LabEvents[Name]): void => {
      attempt = 0;
      connection.value = 'live';
      HANDLERS[event]?.(data);
    };
    try {
      await listen('/lab/events', onEvent, stream.signal);
    } catch (error) {
      if (stream.signal.aborted) continue;
      if (error instanceof ApiError && error.status === 401) connection.value = 'refused';
    }
    if (connection.value !== 'refused') connection.value = 'lost';
    await new Promise(resolve => setTimeout(resolve, Math.min(200 * 2 ** attempt, 3000)));
  }
  isConnecting = false;
}

document.addEventListener('visibilitychange', () => {
  if (document.hidden) stream?.abort();
  else void connect();
});
void connect();
