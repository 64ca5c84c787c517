/** The recording of actions and their outcomes. An action is formatted as a line of test code, an outcome as prose. */

import { escapeJson, posixQuote } from '../../base/escape.js';
import { plural } from '../../base/prose.js';
import { type ActionName, type AnyBody, formatCommand, formatTypeScript } from '../../lab/actions.js';
import type { ActionEvent, ClusterState } from '../../lab/responses.js';
import { readQuorum } from './quorum.js';

export type Language = 'Shell' | 'TypeScript' | 'Python';
export const LANGUAGES: readonly Language[] = ['Shell', 'TypeScript', 'Python'];

/** The circumstances of an action or a write. */
interface Circumstances {
  readonly at: number;
  /** The state when the action began, or when the write was acknowledged. */
  readonly before: ClusterState;
  /** The IDs of the actions that were in progress at that time. */
  readonly during?: readonly number[];
}

/** A lab action from any client. */
export interface RecordedAction extends Circumstances {
  readonly kind: 'action';
  readonly id: number;
  readonly action: ActionName;
  readonly body: AnyBody;
  /** Whether the action has not completed yet. */
  readonly isPending?: boolean;
  /** The member that it added. */
  readonly added?: string;
  /** The rule that it added. */
  readonly rule?: number;
  /** The checkpoint that it took, restored or released. */
  readonly checkpoint?: string;
}

/** A put from the console, or a delete if `value` is absent. */
export interface Write extends Circumstances {
  readonly kind: 'write';
  readonly key: string;
  readonly value?: string;
  /** Whether the deletion applies to all keys that start with `key`. */
  readonly isPrefix?: boolean;
}

interface NewLeader {
  readonly kind: 'leader';
  readonly at: number;
  readonly leader: string;
  readonly term: number;
}

interface LostQuorum {
  readonly kind: 'no-quorum';
  readonly at: number;
}

interface Expiry {
  readonly kind: 'expired';
  readonly at: number;
  readonly leases: number;
}

interface IncidentEffects {
  readonly kind: 'incident';
  readonly at: number;
  readonly summary: string;
}

/** A time in which changes may have happened that the recording lacks. */
interface Gap {
  readonly kind: 'gap';
  readonly at: number;
  readonly reason: string;
}

export type Cause = RecordedAction | Write;
type Outcome = NewLeader | LostQuorum | Expiry | IncidentEffects | Gap;
export type RecordedEvent = Cause | Outcome;

export const isCause = (event: RecordedEvent): event is Cause => event.kind === 'action' || event.kind === 'write';
export const isOutcome = (event: RecordedEvent): event is Outcome => !isCause(event);
export const isPending = (event: RecordedEvent): event is RecordedAction =>
  event.kind === 'action' && event.isPending === true;

function appendCause(recording: readonly RecordedEvent[], cause: Cause): readonly RecordedEvent[] {
  return [...recording, { ...cause, during: recording.filter(isPending).map(({ id }) => id) }];
}

/** Removes the events that `isUnwanted` accepts, and the outcomes that then precede the first action. */
function removeEvents(
  recording: readonly RecordedEvent[],
  isUnwanted: (event: RecordedEvent) => boolean,
): readonly RecordedEvent[] {
  const others = recording.filter(event => !isUnwanted(event));
  return others.some(isCause) ? others.slice(others.findIndex(isCause)) : [];
}

/** Appends an outcome, unless it occurs before the first action. */
function appendOutcome(recording: readonly RecordedEvent[], outcome: Outcome): readonly RecordedEvent[] {
  return recording.length === 0 ? recording : [...recording, outcome];
}

/** Returns the recording after a write that was acknowledged in the state `before`. */
export function appendWrite(
  recording: readonly RecordedEvent[],
  write: Pick<Write, 'key' | 'value' | 'isPrefix'>,
  before: ClusterState,
  at: number,
): readonly RecordedEvent[] {
  return appendCause(recording, { kind: 'write', at, before, ...write });
}

/** Returns the recording with a note that it may lack changes. `reason` is a clause such as `the tab was hidden`. */
export function appendGap(recording: readonly RecordedEvent[], reason: string, at: number): readonly RecordedEvent[] {
  return appendOutcome(recording, { kind: 'gap', at, reason });
}

/** Returns the recording after a loss of events. They may include the results of pending actions, so those are removed. */
export function recordLostEvents(
  recording: readonly RecordedEvent[],
  reason: string,
  at: number,
): readonly RecordedEvent[] {
  return appendGap(removeEvents(recording, isPending), reason, at);
}

/** Returns the recording after the cluster has changed from `previous` to `next` at the time `at`. */
export function recordState(
  recording: readonly RecordedEvent[],
  previous: ClusterState,
  next: ClusterState,
  at: number,
): readonly RecordedEvent[] {
  const before = readQuorum(previous);
  const { electable, leader, term = 0 } = readQuorum(next);
  if (electable.length === 0 && before.electable.length > 0) return appendOutcome(recording, { kind: 'no-quorum', at });
  if (leader === undefined || leader === before.leader) return recording;
  return appendOutcome(recording, { kind: 'leader', at, leader, term });
}

/** Returns the recording after an action has begun, completed or failed in `state`. */
export function recordAction(
  recording: readonly RecordedEvent[],
  event: ActionEvent,
  state: ClusterState,
  at: number,
): readonly RecordedEvent[] {
  const { phase, id, verb: action, body, member, members: [affected] = [], rule, summary, expired } = event;
  if (phase === 'begun') {
    return appendCause(recording, { kind: 'action', id, at, action, body, before: state, isPending: true });
  }
  const begun = recording.filter(isPending).find(other => other.id === id);
  if (phase === 'failed') return removeEvents(recording, other => other === begun);
  const checkpoint = event.checkpoint ?? (body.checkpoint as string | undefined);
  const results = {
    isPending: false,
    ...(action === 'add' && member !== undefined && { added: member }),
    ...(rule !== undefined && { rule }),
    ...(checkpoint !== undefined && { checkpoint }),
    // By default, this incident chooses its member by the clients' watches.
    ...(action === 'incident' && body.name === 'isolate-member' && { body: { ...body, member: affected } }),
  };
  const updated = recording.map(other => (other === begun ? { ...other, ...results } : other));
  if (summary !== undefined) return appendOutcome(updated, { kind: 'incident', at, summary });
  if (expired === undefined) return updated;
  return appendOutcome(updated, { kind: 'expired', at, leases: event.expiredCount ?? expired.length });
}

/** Formats an action as a line of code. */
export function formatActionLine(language: Language, action: ActionName, body: AnyBody): string {
  if (language === 'Shell') return formatCommand(action, body);
  if (language === 'TypeScript') return formatTypeScript(action, body);
  const entries = Object.entries(body).map(([name, value]) => `"${name}": ${toPython(value)}`);
  return `lab("${action}"${entries.length > 0 ? `, {${entries.join(', ')}}` : ''})`;
}

/** Formats a recorded action or write as a line of code. */
export function formatEventLine(
  language: Language,
  event: Pick<RecordedAction, 'kind' | 'action' | 'body'> | Write,
): string {
  if (event.kind === 'action') return formatActionLine(language, event.action, event.body);
  const { key, value, isPrefix = false } = event;
  const texts = value === undefined ? [key] : [key, value];
  if (language === 'Shell') {
    const command = value !== undefined ? 'put' : isPrefix ? 'del --prefix' : 'del';
    const separator = texts.some(text => text.startsWith('-')) ? ' --' : '';
    return `kvorum ${command}${separator} ${texts.map(posixQuote).join(' ')}`;
  }
  const args = texts.map(text => escapeJson(JSON.stringify(text))).join(', ');
  const name = value === undefined ? 'delete' : 'put';
  if (language === 'Python') return `${isPrefix ? 'delete_folder' : name}(${args})`;
  return `await client.${name}(${isPrefix ? `{ prefix: ${args} }` : args});`;
}

/** Describes an outcome, such as `m2 leads term 3, 1.3 s later`. */
export function describeOutcome(recording: readonly RecordedEvent[], event: Outcome): string {
  if (event.kind === 'incident') return event.summary;
  if (event.kind === 'gap') return `changes may be missing here: ${event.reason}`;
  if (event.kind === 'no-quorum') return 'the quorum is lost';
  if (event.kind === 'expired') return `${plural(event.leases, 'lease')} expired`;
  const cause = findCause(recording, event);
  const later = cause === undefined ? '' : `, ${((event.at - cause.at) / 1000).toFixed(1)} s later`;
  return `${event.leader} leads term ${event.term}${later}`;
}

/** Returns the last action before `event`, unless a gap lies between them. */
function findCause(recording: readonly RecordedEvent[], event: RecordedEvent): RecordedAction | undefined {
  const last = recording.slice(0, recording.indexOf(event)).findLast(({ kind }) => kind === 'action' || kind === 'gap');
  return last?.kind === 'action' ? last : undefined;
}

function toPython(value: unknown): string {
  if (typeof value === 'boolean') return value ? 'True' : 'False';
  return Array.isArray(value) ? `[${value.map(toPython).join(', ')}]` : JSON.stringify(value);
}
