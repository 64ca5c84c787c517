/** The recording of actions and their outcomes. An action is formatted as a line of test code, an outcome as prose. */

import { posixQuote } from '../../base/escape.js';
import { plural } from '../../base/prose.js';
import { type ActionName, type AnyBody, formatCommand, formatTypeScript } from '../../lab/actions.js';

export type Language = 'Shell' | 'TypeScript' | 'Python';
export const LANGUAGES: readonly Language[] = ['Shell', 'TypeScript', 'Python'];

/** A lab action from any client. */
export interface RecordedAction {
  readonly kind: 'action';
  readonly id: number;
  readonly at: number;
  readonly action: ActionName;
  readonly body: AnyBody;
  /** The leader and the members when the action started. */
  readonly leader: string | null;
  readonly members: readonly string[];
  /** The member that it added. */
  readonly added?: string;
  /** The rule that it added. */
  readonly rule?: number;
}

/** A put from the console, or a delete if `value` is absent. */
export interface Write {
  readonly kind: 'write';
  readonly at: number;
  readonly key: string;
  readonly value?: string;
}

export interface NewLeader {
  readonly kind: 'leader';
  readonly at: number;
  readonly leader: string;
  readonly term: number;
}

export interface Expiry {
  readonly kind: 'expired';
  readonly at: number;
  readonly leases: number;
}

interface IncidentEffects {
  readonly kind: 'incident';
  readonly at: number;
  readonly summary: string;
}

type Outcome = NewLeader | Expiry | IncidentEffects;
export type RecordedEvent = RecordedAction | Write | Outcome;

export const isOutcome = (event: RecordedEvent): event is Outcome => event.kind !== 'action' && event.kind !== 'write';

/** Appends an event. Outcomes that occur before the first action are not recorded. */
export function appendEvent(recording: readonly RecordedEvent[], event: RecordedEvent): readonly RecordedEvent[] {
  return recording.length === 0 && isOutcome(event) ? recording : [...recording, event];
}

/** Formats an action as a line of code. */
export function formatActionLine(language: Language, action: ActionName, body: AnyBody): string {
  if (language === 'Shell') return formatCommand(action, body);
  if (language === 'TypeScript') return formatTypeScript(action, body);
  const entries = Object.entries(body).map(([name, value]) => `"${name}": ${toPython(value)}`);
  return `lab("${action}"${entries.length > 0 ? `, {${entries.join(', ')}}` : ''})`;
}

/** Formats a recorded action or write as a line of code. */
export function formatEventLine(language: Language, event: RecordedAction | Write): string {
  if (event.kind === 'action') return formatActionLine(language, event.action, event.body);
  const { key, value } = event;
  if (language === 'Shell') {
    return value === undefined ? `kvorum del ${posixQuote(key)}` : `kvorum put ${posixQuote(key)} ${posixQuote(value)}`;
  }
  const args = [key, ...(value === undefined ? [] : [value])].map(text => JSON.stringify(text)).join(', ');
  const name = value === undefined ? 'delete' : 'put';
  return language === 'TypeScript' ? `await client.${name}(${args});` : `${name}(${args})`;
}

/** Describes an outcome, such as `m2 leads term 3, 1.3 s later`. */
export function describeOutcome(recording: readonly RecordedEvent[], event: Outcome): string {
  if (event.kind === 'incident') return event.summary;
  if (event.kind === 'expired') return `${plural(event.leases, 'lease')} expired`;
  const cause = findCause(recording, event);
  const later = cause === undefined ? '' : `, ${((event.at - cause.at) / 1000).toFixed(1)} s later`;
  return `${event.leader} leads term ${event.term}${later}`;
}

/** Returns the last action before `event`. */
export function findCause(recording: readonly RecordedEvent[], event: RecordedEvent): RecordedAction | undefined {
  return recording
    .slice(0, recording.indexOf(event))
    .findLast((other): other is RecordedAction => other.kind === 'action');
}

function toPython(value: unknown): string {
  if (typeof value === 'boolean') return value ? 'True' : 'False';
  return Array.isArray(value) ? `[${value.map(toPython).join(', ')}]` : JSON.stringify(value);
}
