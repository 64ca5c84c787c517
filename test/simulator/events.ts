/**
 * The events that the simulator's runs must reach. A fault may have no effect; these events have happened. For the same
 * reason, a run fails if its setup of users and roles does not succeed.
 */
import type { EventCounts } from '../support/required-events.js';
import { FINAL_CHECKS, TRIGGERS } from './plan.js';

/** The events inside members, each with the message that a member logs for it. */
const LOGGED_EVENTS = [
  ['leaders elected', 'became leader'],
  ['Raft snapshots installed', 'applied snapshot'],
  ['membership changes applied', 'applied a configuration change'],
  ['compactions finished', 'finished scheduled compaction'],
  ['defragmentations finished', 'finished defragmenting directory'],
  ['power cuts during a slow fsync', 'loses its power during an fsync'],
] as const;

export const FULL_DISK_EVENTS = [
  'commits delayed by a full disk',
  'commits rejected despite free space',
  'writes repeated after a rejection',
  'failed probes of a full disk',
  'successful probes of a full disk',
] as const;

export const EVENTS = [
  ...LOGGED_EVENTS.map(([event]) => event),
  'responses to Range',
  'responses to Put',
  'responses to DeleteRange',
  'responses to Txn',
  'histories checked completely',
  'watch events',
  'keys put with a lease',
  'locks held',
  'snapshots saved',
  'logins',
  'writes allowed after a grant',
  'writes denied after a revocation',
  'tokens rejected',
  'index snapshots written',
  'index snapshots reopened',
  'checkpoints taken',
  'checkpoints at the revision of another',
  'checkpoints restored',
  'checkpoints restored from a copy',
  'checkpoints released',
  'clock jumps',
  'pages with missing entries',
  'unreadable pages',
  'lost commits',
  'last records with a flipped bit',
  'last records with damaged bytes',
  'starts with an uncertain log',
  'starts refused after damage',
  'starts of a sole member refused',
  'kills during a write',
  'idle ticks',
  ...TRIGGERS.map(trigger => `faults at ${trigger}` as const),
  ...FINAL_CHECKS.map(check => `checks of ${check}` as const),
  'Raft snapshots of several frames',
  'Raft snapshots with entries',
  'Raft snapshots ignored',
  'partly applied Readys',
  'further slices of compactions',
  'further slices of hashes',
  'further slices of defragmentations',
  ...FULL_DISK_EVENTS,
  'learners added',
  'learners promoted',
  'members updated',
  'runs with one initial member',
  'runs with two initial members',
  'elections during a slow fsync',
  'failed calls of slow disks',
  'acknowledgements held',
  'proposals delayed',
  'graceful stops',
  'messages of remote peers',
] as const;
export type EventName = (typeof EVENTS)[number];

/** Counts the event that a line of the cluster's trace reports, if any. */
export function countLoggedEvent(events: EventCounts<EventName>, line: string): void {
  for (const [event, message] of LOGGED_EVENTS) if (line.includes(message)) events.count(event);
}
