/** What the clients and watchers of a simulated cluster observed. This is the input of the checkers. */

import { compareBytes } from '../../src/base/bytes.js';
import type { ModelChange } from '../support/kv-model.js';
import type { Message } from '../support/messages.js';
import type { MethodName } from '../support/programs.js';

/** One call of a client. */
export interface Call {
  readonly method: Extract<MethodName, 'Range' | 'Put' | 'DeleteRange' | 'Txn'>;
  readonly request: Message;
  readonly calledMs: number;
  /** The number of restores that had been acknowledged when the call began. */
  readonly epochMin: number;
  /** Undefined if the outcome is unknown: the call may or may not have taken effect. */
  result?: { readonly response: Message; readonly returnedMs: number; readonly epoch: number };
}

/** A watch response and its time of arrival. */
export interface WatchMessage {
  /** Time on the lease clock. */
  readonly atMs: number;
  readonly response: Message;
}

/** One watcher from creation to cancellation. A watcher that resumes it has a separate record. */
export interface WatchRecord {
  readonly member: string;
  readonly from: bigint;
  /** Latin1; `end` as in a request. */
  readonly key: string;
  readonly end: string;
  readonly previous: boolean;
  readonly messages: WatchMessage[];
  /** The member's epoch when it created the watcher. A restore cancels all watchers. */
  epoch: number;
}

export interface LeaseRecord {
  readonly id: bigint;
  readonly key: string;
  readonly ttlMs: number;
  /** Earliest time at which the lease may expire, based on the last acknowledged renewal. */
  notBeforeMs: number;
  revoked: boolean;
}

/** A period during which a client knows that it holds the lock. */
export interface LockHold {
  readonly by: string;
  readonly epoch: number;
  readonly fromMs: number;
  untilMs: number;
}

/** A snapshot that a client has received completely. */
export interface Snapshot {
  readonly member: string;
  readonly epoch: number;
  /** The member had responded with this revision before the snapshot was requested. */
  readonly revisionMin: bigint;
  /** No compaction beyond this revision had been requested. */
  readonly compactedMax: bigint;
  readonly records: readonly ModelChange[];
}

export interface History {
  readonly calls: readonly Call[];
  readonly watched: readonly WatchRecord[];
  readonly leases: readonly LeaseRecord[];
  readonly held: readonly LockHold[];
  readonly snapshots: readonly Snapshot[];
}

/** A checker found a violated guarantee. */
export class Violation extends Error {
  override readonly name = 'Violation';
  readonly checker: string;

  constructor(checker: string, text: string) {
    super(`${checker}: ${text}`);
    this.checker = checker;
  }
}

export function latin(bytes: unknown): string {
  return Buffer.prototype.latin1Slice.call(bytes);
}

/** Whether two messages or changes are equal in depth. A field that is undefined counts as absent. */
export function isSame(left: unknown, right: unknown): boolean {
  if (left === right) return true;
  if (typeof left !== 'object' || typeof right !== 'object' || left === null || right === null) return false;
  if (left instanceof Uint8Array) return right instanceof Uint8Array && compareBytes(left, right) === 0;
  if (Array.isArray(left)) {
    return Array.isArray(right) && left.length === right.length && left.every((item, at) => isSame(item, right[at]));
  }
  for (const name in left) if (!isSame((left as Message)[name], (right as Message)[name])) return false;
  for (const name in right) if (!(name in left) && (right as Message)[name] !== undefined) return false;
  return true;
}

/** Formats a value for an error message: bytes as text, undefined fields omitted. */
export function formatValue(value: unknown): string {
  if (value instanceof Uint8Array) return JSON.stringify(latin(value));
  if (typeof value === 'bigint') return `${value}`;
  if (Array.isArray(value)) return `[${value.map(formatValue).join()}]`;
  if (typeof value !== 'object' || value === null) return JSON.stringify(value) ?? 'null';
  let text = '';
  for (const name in value) {
    const part = (value as Record<string, unknown>)[name];
    if (part !== undefined) text += `${text === '' ? '' : ','}"${name}":${formatValue(part)}`;
  }
  return `{${text}}`;
}

export function revisionOf(message: Message): bigint {
  return (message.header as Message).revision as bigint;
}

/** Converts a KeyValue to the model's representation. */
export function kvOf(kv: Message): NonNullable<ModelChange['kv']> {
  return {
    key: latin(kv.key),
    create: kv.create_revision as bigint,
    mod: kv.mod_revision as bigint,
    version: kv.version as bigint,
    value: latin(kv.value),
    lease: kv.lease as bigint,
  };
}
