/** Asks the members of a simulated cluster, and notes for the judges what clients asked and heard. */
import type { Waiter } from '../../src/host/member/port.js';
import type { SimulatedCluster } from '../../src/simulator/cluster.js';
import type { SimulatedMember } from '../../src/simulator/member.js';
import { Method } from '../../src/wire/methods.js';
import { decodeMessage, encodeMessage, type Message } from '../support/messages.js';
import { methods } from '../support/programs.js';
import { type Call, revisionOf } from './history.js';
import { Timeline } from './timeline.js';

const methodOf = {
  Range: Method.KvRange,
  Put: Method.KvPut,
  DeleteRange: Method.KvDeleteRange,
  Txn: Method.KvTxn,
} as const;

export interface Ending {
  /** The answer, the caller's to keep, and the epoch of the member that sent it. */
  readonly answered?: (reply: Uint8Array, epoch: number) => void;
  /** There will be none: whether the call had an effect is unknown. `code`: of the product's errors. */
  readonly refused?: (code: number) => void;
  /** Whoever asks gives up then. */
  readonly withinMs?: number;
}

export class Caller {
  readonly calls: Call[] = [];
  readonly timeline: Timeline;
  /** Greatest revision that any client has seen since the last restore. */
  revision = 1n;
  /** Of the latest deletion that had an effect. */
  deletion = 1n;
  /** Greatest revision up to which a compaction was asked for. */
  compaction = 0n;
  /** The methods of the calls that have not ended, by their waiters. */
  readonly open = new Map<Waiter, Method>();
  readonly #cluster: SimulatedCluster;
  /** The number of acknowledged restores. */
  #epoch = 0;

  constructor(cluster: SimulatedCluster) {
    this.#cluster = cluster;
    this.timeline = new Timeline(cluster);
  }

  /** A restore to `revision` was acknowledged. */
  restored(revision: bigint): void {
    this.#epoch += 1;
    this.revision = revision;
    if (this.deletion > revision) this.deletion = revision;
  }

  /** `principal`: who asks; undefined: somebody who may do everything. */
  ask(
    member: SimulatedMember,
    method: Method,
    request: Uint8Array,
    { answered, refused, withinMs }: Ending = {},
    principal?: Uint8Array,
  ): void {
    const { trace, time } = this.#cluster;
    const waiter: Waiter = {
      reply: (bytes: Uint8Array) => {
        this.open.delete(waiter);
        trace.addBytes(bytes);
        const copy = Buffer.from(bytes);
        const epoch = member.port.restores;
        // Never from within the drain: what follows may take a member down.
        time.after(0, () => answered?.(copy, epoch));
      },
      end: (code: number) => {
        this.open.delete(waiter);
        trace.add(code);
        time.after(0, () => refused?.(code));
      },
    };
    this.open.set(waiter, method);
    const id = member.port.open(method, request, false, waiter, principal, principal === undefined);
    if (withinMs === undefined) return;
    time.after(withinMs, () => {
      if (!this.open.delete(waiter)) return;
      member.port.cancel(id);
      refused?.(0);
    });
  }

  /** A call of the KV service, for the judges. */
  call(
    member: SimulatedMember,
    method: Call['method'],
    fields: Message,
    {
      answered,
      refused,
    }: { answered?: (response: Message, epoch: number) => void; refused?: (code: number) => void } = {},
    principal?: Uint8Array,
  ): void {
    const { time } = this.#cluster;
    const names = methods[method];
    const bytes = encodeMessage(names.request, fields);
    const call: Call = {
      method,
      request: decodeMessage(names.request, bytes),
      calledMs: time.nowMs,
      epochMin: this.#epoch,
    };
    this.calls.push(call);
    const replied = (reply: Uint8Array, epoch: number): void => {
      const response = decodeMessage(names.response, reply);
      call.answer = { response, returnedMs: time.nowMs, epoch };
      const revision = revisionOf(response);
      if (epoch === this.#epoch && revision > this.revision) this.revision = revision;
      if (method === 'DeleteRange' && response.deleted !== 0n) this.deletion = revision;
      answered?.(response, epoch);
    };
    this.ask(member, methodOf[method], bytes, { answered: replied, ...(refused && { refused }) }, principal);
  }
}
