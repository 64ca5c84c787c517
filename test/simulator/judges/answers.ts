/**
 * Every answer against the model that the differential tests use: what it says must follow from the changes up to its
 * revision. And every change must come from somewhere: a call, or the end of a lease.
 */
import { KvModel, type ModelChange } from '../../support/kv-model.js';
import { decodeMessage, encodeMessage, type Message } from '../../support/messages.js';
import { methods } from '../../support/programs.js';
import { Broken, type Call, type History, isSame, revisionOf, textOf } from '../history.js';
import type { Truth } from './events.js';

export function judgeAnswers(history: History, truth: Truth): void {
  const judge = new AnswerJudge(history, truth.changes);
  judge.run();
}

class AnswerJudge {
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
    const answered = this.#history.calls.filter(({ answer }) => answer !== undefined);
    const writes = new Map<bigint, Call>();
    const reads = new Map<bigint, Call[]>();
    for (const call of answered) {
      const { response } = call.answer!;
      const revision = revisionOf(response);
      if (!wrote(call.method, response)) {
        reads.set(revision, [...(reads.get(revision) ?? []), call]);
      } else if (writes.has(revision)) {
        throw new Broken('answers', `two writes at revision ${revision}: ${textOf([writes.get(revision), call])}`);
      } else {
        writes.set(revision, call);
      }
    }
    const unknown = this.#history.calls.filter(({ answer, method }) => answer === undefined && method !== 'Range');
    const last = [...this.#groups.keys()].at(-1) ?? 1n;
    for (const [revision, call] of writes) {
      if (revision > last) throw new Broken('answers', `acknowledged and lost: ${textOf(call)}`);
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

  /** The answer and the effect of a call, made behind what the model holds now. */
  #check(call: Call, effect: readonly ModelChange[]): void {
    const { answer, changes } = this.#try(call);
    const given = comparable(call.answer!.response);
    const expected = 'error' in answer ? answer.error : comparable(throughWire(call.method, answer.response));
    if (!isSame(given, expected)) {
      throw new Broken('answers', `${textOf(call.request)} was answered ${textOf(given)}, not ${textOf(expected)}`);
    }
    if (!isSame(changes, effect)) {
      throw new Broken('answers', `${textOf(call)} changed ${textOf(effect)}, not ${textOf(changes)}`);
    }
  }

  #try({ method, request }: Call): { answer: ReturnType<KvModel['execute']>; changes: ModelChange[] } {
    const { length } = this.#model.changes;
    const { revision } = this.#model;
    const answer = this.#model.execute(method, request);
    this.#model.revision = revision;
    return { answer, changes: this.#model.changes.splice(length) };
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
    if (isEnd && textOf(attached) === textOf(group.map(({ key }) => key))) return;
    throw new Broken('answers', `nobody asked for ${textOf(group)}`);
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

/** With nothing of the header but the revision. */
function comparable(response: Message): Message {
  return { ...response, header: revisionOf(response) };
}
