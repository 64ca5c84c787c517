/** What clients and watchers of a simulated cluster have seen: all that the judges know. */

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
  /** Undefined: nobody knows whether it had an effect. */
  answer?: { readonly response: Message; readonly returnedMs: number; readonly epoch: number };
}

/** One message of a watch, and when it came. */
export interface Heard {
  /** On the clock of leases. */
  readonly atMs: number;
  readonly response: Message;
}

/** One watcher from its creation to its end; whoever goes on behind it is another one. */
export interface Watched {
  readonly member: string;
  readonly from: bigint;
  /** Latin1; `end` as in a request. */
  readonly key: string;
  readonly end: string;
  readonly previous: boolean;
  readonly heard: Heard[];
  /** The member's epoch when it created the watcher. A restore cancels all watchers. */
  epoch: number;
}

export interface Leased {
  readonly id: bigint;
  readonly key: string;
  readonly ttlMs: number;
  /** It must not end before, as far as its client knows: the last renewal that was answered. */
  notBeforeMs: number;
  revoked: boolean;
}

/** Somebody has the lock and knows it. */
export interface Held {
  readonly by: string;
  readonly epoch: number;
  readonly fromMs: number;
  untilMs: number;
}

/** A snapshot that a client has received whole. */
export interface Snapshot {
  readonly member: string;
  readonly epoch: number;
  /** The member had answered with this revision before the snapshot was asked for. */
  readonly revisionMin: bigint;
  /** No compaction beyond this revision had been asked for. */
  readonly compactedMax: bigint;
  readonly records: readonly ModelChange[];
}

export interface History {
  readonly calls: readonly Call[];
  readonly watched: readonly Watched[];
  readonly leases: readonly Leased[];
  readonly held: readonly Held[];
  readonly snapshots: readonly Snapshot[];
}

/** A promise was broken. */
export class Broken extends Error {
  override readonly name = 'Broken';
  readonly judge: string;

  constructor(judge: string, text: string) {
    super(`${judge}: ${text}`);
    this.judge = judge;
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

/** For people: bytes as text, without what is undefined. */
export function textOf(value: unknown): string {
  if (value instanceof Uint8Array) return JSON.stringify(latin(value));
  if (typeof value === 'bigint') return `${value}`;
  if (Array.isArray(value)) return `[${value.map(textOf).join()}]`;
  if (typeof value !== 'object' || value === null) return JSON.stringify(value) ?? 'null';
  let text = '';
  for (const name in value) {
    const part = (value as Record<string, unknown>)[name];
    if (part !== undefined) text += `${text === '' ? '' : ','}"${name}":${textOf(part)}`;
  }
  return `{${text}}`;
}

export function revisionOf(message: Message): bigint {
  return (message.header as Message).revision as bigint;
}

/** A KeyValue as the model has it. */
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
