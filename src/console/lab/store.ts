/** The console's state, as signals. A component that reads a signal renders again when it changes. */
import { computed, signal } from '@preact/signals';
import type {
  ClusterState,
  LabEvents,
  MetricsPage,
  MetricsSample,
  ProgramEvent,
  WriteSample,
} from '../../lab/responses.js';
import { appendSamples, insertSamples } from '../format/chart.js';
import { request } from './api.js';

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
/** Write statistics for the last ten minutes, one sample per second. */
export const writes = signal<readonly WriteSample[]>([]);
/** The other statistics of the same time. */
export const metrics = signal<readonly MetricsSample[]>([]);
/** Votes that are being animated. */
export const votes = signal<readonly Vote[]>([]);
/** The selection in the Cluster view: a member's name, or the two ends of a link. Null selects the leader. */
export const selected = signal<string | readonly [from: string, to: string] | null>(null);

interface Vote {
  readonly id: string;
  readonly from: string;
  readonly to: string;
}

/** How long a vote's animation lasts. */
const VOTE_ANIMATION_MS = 1600;

/** Adds the samples from the time in which the page was not connected. */
async function loadSamples(): Promise<void> {
  const history = await request<MetricsPage>('/lab/metrics');
  writes.value = insertSamples(writes.value, history.writes);
  metrics.value = insertSamples(metrics.value, history.metrics);
}

const HANDLERS: { readonly [Name in keyof LabEvents]?: (data: LabEvents[Name]) => void } = {
  state(next) {
    state.value = next;
  },
  program(next) {
    program.value = next;
    // This event arrives once per connection, so a request that fails with the connection is repeated.
    loadSamples().catch(() => undefined);
  },
  raft({ type, member, for: candidate }) {
    if (type !== 'vote' || candidate === undefined || member === candidate) return;
    const vote = { id: crypto.randomUUID(), from: member, to: candidate };
    votes.value = [...votes.value, vote];
    setTimeout(() => {
      votes.value = votes.value.filter(other => other !== vote);
    }, VOTE_ANIMATION_MS);
  },
  writes(sample) {
    writes.value = appendSamples(writes.value, [sample]);
    const committed = Math.max(0, ...(state.value?.members ?? []).map(({ commitIndex }) => commitIndex));
    commitIndexes.value = [...commitIndexes.value.slice(1 - SETTLE_SAMPLES), committed];
  },
  metrics(sample) {
    metrics.value = appendSamples(metrics.value, [sample]);
  },
};

/** Updates the signals with an event from the lab. */
export function handleEvent<Name extends keyof LabEvents>(event: Name, data: LabEvents[Name]): void {
  HANDLERS[event]?.(data);
}
