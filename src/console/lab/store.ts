/** The console's state, as signals. A component that reads a signal renders again when it changes. */
import { computed, signal } from '@preact/signals';
import { formatCommand } from '../../lab/actions.js';
import type { ClusterState, LabEvents, MetricsSample, ProgramEvent, WriteSample } from '../../lab/responses.js';

/** The number of write samples, one per second, within which a healthy member receives an entry. */
const SETTLE_SAMPLES = 4;

/** The cluster state. Null until the first event. */
export const state = signal<ClusterState | null>(null);
/** The program that runs the cluster. Null until its event. */
export const program = signal<ProgramEvent | null>(null);
/** The highest commit index at each of the last write samples, oldest first. */
const commitIndexes = signal<readonly number[]>([]);
/** An index that was committed a few seconds ago. Under load, a healthy member may lack later entries. */
export const settledIndex = computed(() => commitIndexes.value.at(-SETTLE_SAMPLES) ?? 0);
/** Write statistics for the last minutes, one sample per second. */
export const writes = signal<readonly WriteSample[]>([]);
/** The other statistics of the same time. */
export const metrics = signal<readonly MetricsSample[]>([]);
/** Actions and leader changes, as annotations for the charts. */
export const marks = signal<readonly Mark[]>([]);
/** Votes that are being animated. */
export const votes = signal<readonly Vote[]>([]);
/** The selection in the Cluster view: a member's name, or the two ends of a link. Null selects the leader. */
export const selected = signal<string | readonly [from: string, to: string] | null>(null);

export interface Mark {
  readonly at: number;
  readonly text: string;
}

interface Vote {
  readonly id: string;
  readonly from: string;
  readonly to: string;
}

const SAMPLES_MAX = 600;
const MARKS_MAX = 100;
/** How long a vote's animation lasts. */
const VOTE_ANIMATION_MS = 1600;

function mark(text: string, at = Date.now()): void {
  marks.value = [...marks.value.slice(1 - MARKS_MAX), { at, text }];
}

const HANDLERS: { readonly [Name in keyof LabEvents]?: (data: LabEvents[Name]) => void } = {
  state(next) {
    const before = state.value;
    state.value = next;
    if (before === null || next.leader === before.leader) return;
    const term = next.members.find(({ name }) => name === next.leader)?.term;
    mark(term === undefined ? 'no leader' : `${next.leader} leads term ${term}`);
  },
  program(next) {
    program.value = next;
  },
  raft({ type, member, for: candidate }) {
    if (type !== 'vote' || candidate === undefined || member === candidate) return;
    const vote = { id: crypto.randomUUID(), from: member, to: candidate };
    votes.value = [...votes.value, vote];
    setTimeout(() => {
      votes.value = votes.value.filter(other => other !== vote);
    }, VOTE_ANIMATION_MS);
  },
  lab({ phase, at = Date.now(), verb, body }) {
    if (phase === 'begun') mark(formatCommand(verb, body).replace('kvorum lab ', ''), at);
  },
  writes(sample) {
    writes.value = [...writes.value.slice(1 - SAMPLES_MAX), sample];
    const committed = Math.max(0, ...(state.value?.members ?? []).map(({ commitIndex }) => commitIndex));
    commitIndexes.value = [...commitIndexes.value.slice(1 - SETTLE_SAMPLES), committed];
  },
  metrics(sample) {
    metrics.value = [...metrics.value.slice(1 - SAMPLES_MAX), sample];
  },
};

/** Updates the signals with an event from the lab. */
export function handleEvent<Name extends keyof LabEvents>(event: Name, data: LabEvents[Name]): void {
  HANDLERS[event]?.(data);
}
