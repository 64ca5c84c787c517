/**
 * What was done to the cluster and what came of it. Each deed is the line that does the same in a test; what followed
 * from it stands behind it, in words.
 */
import { type ActionName, type AnyBody, formatCommand, formatTypeScript } from '../../lab/actions.js';
import { plural } from './numbers.js';

export type Language = 'Shell' | 'TypeScript' | 'Python';
export const languages: readonly Language[] = ['Shell', 'TypeScript', 'Python'];

/** A verb of the lab, whoever sent it. */
export interface Deed {
  readonly kind: 'deed';
  readonly id: number;
  readonly at: number;
  readonly verb: ActionName;
  readonly body: AnyBody;
  /** Who led when it began, and who belonged to the cluster. */
  readonly leader: string | null;
  readonly members: readonly string[];
  /** The member that it added. */
  readonly added?: string;
}

/** A key that was put here, or deleted: without a value. */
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

export type Happened = Deed | Write | NewLeader | Expiry;

export const isOutcome = (event: Happened): event is NewLeader | Expiry =>
  event.kind === 'leader' || event.kind === 'expired';

/** What happens by itself, before anything was done, is not written down. */
export function happened(recording: readonly Happened[], event: Happened): readonly Happened[] {
  return recording.length === 0 && isOutcome(event) ? recording : [...recording, event];
}

/** The line that does the same as a verb. */
export function lineOf(language: Language, verb: ActionName, body: AnyBody): string {
  if (language === 'Shell') return formatCommand(verb, body);
  if (language === 'TypeScript') return formatTypeScript(verb, body);
  const named = Object.entries(body).map(([name, value]) => `"${name}": ${pythonOf(value)}`);
  return `lab("${verb}"${named.length > 0 ? `, {${named.join(', ')}}` : ''})`;
}

/** The line that does the same as what was done here. */
export function lineOfEvent(language: Language, event: Deed | Write): string {
  if (event.kind === 'deed') return lineOf(language, event.verb, event.body);
  const { key, value } = event;
  if (language === 'Shell') {
    return value === undefined ? `kvorum del ${shellOf(key)}` : `kvorum put ${shellOf(key)} ${shellOf(value)}`;
  }
  const words = [key, ...(value === undefined ? [] : [value])].map(text => JSON.stringify(text)).join(', ');
  const name = value === undefined ? 'delete' : 'put';
  return language === 'TypeScript' ? `await client.${name}(${words});` : `${name}(${words})`;
}

/** What came of a deed: `m2 leads term 3, 1.3 s later` */
export function outcomeOf(recording: readonly Happened[], event: NewLeader | Expiry): string {
  if (event.kind === 'expired') return `${plural(event.leases, 'lease')} expired`;
  const cause = causeOf(recording, event);
  const later = cause === undefined ? '' : `, ${((event.at - cause.at) / 1000).toFixed(1)} s later`;
  return `${event.leader} leads term ${event.term}${later}`;
}

/** The last deed before it. */
export function causeOf(recording: readonly Happened[], event: Happened): Deed | undefined {
  return recording.slice(0, recording.indexOf(event)).findLast((other): other is Deed => other.kind === 'deed');
}

function pythonOf(value: unknown): string {
  if (typeof value === 'boolean') return value ? 'True' : 'False';
  return Array.isArray(value) ? `[${value.map(pythonOf).join(', ')}]` : JSON.stringify(value);
}

/** One word of a shell. */
const shellOf = (text: string): string => (/^[\w@%+=:,./-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`);
