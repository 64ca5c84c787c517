/**
 * Checks every response against the model of the differential tests: it must follow from the changes up to its
 * revision. Every change must be caused by a call, or by the expiry or revocation of a lease.
 */
import { KvModel, type ModelChange } from '../../support/kv-model.js';
import { decodeMessage, encodeMessage, type Message } from '../../support/messages.js';
import { methods } from '../../support/programs.js';
import { type Call, formatValue, type History, isSame, revisionOf, Violation } from '../history.js';
import type { EventLog } from './events.js';

export function checkResponses(history: History, eventLog: EventLog): void {
  const checker = new ResponseChecker(history, eventLog.changes);
  checker.run();
}

class ResponseChecker {
  readonly #history: History;
  readonly #model: KvModel;
  readonly #groups = new Map<bigint, ModelChange[]>();

  constructor(history: History, changes: readonly ModelChange[]) {
    this.#history = history;
    this.#model = new KvModel(history.leases.map(({ id }) => id));
    for (const change of changes) {
      const group = this.#groups.get(change.main);
      if (group === undefined) this.#groups.set(change.main, [change]);
      else group.push(change);
    }
  }

  run(): void {
    const completed = this.#history.calls.filter(({ result }) => result !== undefined);
    const writes = new Map<bigint, Call>();
    const reads = new Map<bigint, Call[]>();
    for (const call of completed) {
      const { response } = call.result!;
      const revision = revisionOf(response);
      if (!wrote(call.method, response)) {
        reads.set(revision, [...(reads.get(revision) ?? []), call]);
      } else if (writes.has(revision)) {
        throw new Violation(
          'responses',
          `two writes at revision ${revision}: ${formatValue([writes.get(revision), call])}`,
        );
      } else {
        writes.set(revision, call);
      }
    }
    const unknown = this.#history.calls.filter(({ result, method }) => result === undefined && method !== 'Range');
    const last = [...this.#groups.keys()].at(-1) ?? 1n;
    for (const [revision, call] of writes) {
      if (revision > last) throw new Violation('responses', `acknowledged and lost: ${formatValue(call)}`);
    }
    for (let revision = 1n; revision <= last; revision += 1n) {
      const group = this.#groups.get(revision) ?? [];
      const write = writes.get(revision);
      if (write !== undefined) this.#check(write, group);
      else if (group.length > 0) this.#explain(group, unknown);
      this.#model.changes.push(...group);
      this.#model.revision = revision;
      for (const read of reads.get(revision) ?? []) this.#check(read, []);
    }
  }

  /** Checks the response and the effect of a call against the model's current state. */
  #check(call: Call, effect: readonly ModelChange[]): void {
    const { result, changes } = this.#try(call);
    const given = comparable(call.result!.response);
    const expected = 'error' in result ? result.error : comparable(throughWire(call.method, result.response));
    if (!isSame(given, expected)) {
      throw new Violation(
        'responses',
        `${formatValue(call.request)} returned ${formatValue(given)}, not ${formatValue(expected)}`,
      );
    }
    if (!isSame(changes, effect)) {
      throw new Violation(
        'responses',
        `${formatValue(call)} changed ${formatValue(effect)}, not ${formatValue(changes)}`,
      );
    }
  }

  #try({ method, request }: Call): { result: ReturnType<KvModel['execute']>; changes: ModelChange[] } {
    const { length } = this.#model.changes;
    const { revision } = this.#model;
    const result = this.#model.execute(method, request);
    this.#model.revision = revision;
    return { result, changes: this.#model.changes.splice(length) };
  }

  #explain(group: readonly ModelChange[], unknown: Call[]): void {
    const at = unknown.findIndex(call => isSame(this.#try(call).changes, group));
    if (at >= 0) {
      unknown.splice(at, 1);
      return;
    }
    const state = this.#model.stateAt(this.#model.revision);
    const lease = state.get(group[0]!.key)?.lease ?? 0n;
    const attached = [...state.values()].filter(kv => kv.lease === lease).map(({ key }) => key);
    const isEnd = lease !== 0n && group.every(({ kv }) => kv === undefined);
    if (isEnd && formatValue(attached) === formatValue(group.map(({ key }) => key))) return;
    throw new Violation('responses', `no request explains ${formatValue(group)}`);
  }
}

export function wrote(method: Call['method'], response: Message): boolean {
  if (method === 'Put') return true;
  if (method === 'DeleteRange') return (response.deleted as bigint) > 0n;
  return (
    method === 'Txn' &&
    (response.responses as Message[]).some(
      ({ response_put, response_delete_range }) =>
        response_put !== undefined || ((response_delete_range as Message | undefined)?.deleted ?? 0n) !== 0n,
    )
  );
}

/** The model's response as a client would decode it, with every default. */
function throughWire(method: Call['method'], response: Message): Message {
  const name = methods[method].response;
  return decodeMessage(name, encodeMessage(name, response));
}

/** Reduces the header of a response to its revision. */
function comparable(response: Message): Message {
  return { ...response, header: revisionOf(response) };
}
