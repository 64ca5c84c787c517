/** Sends requests to the members of a simulated cluster, and records requests and responses for the checkers. */
import type { Waiter } from '../../src/host/member/port.js';
import type { SimulatedCluster } from '../../src/simulator/cluster.js';
import type { SimulatedMember } from '../../src/simulator/member.js';
import { Method } from '../../src/wire/methods.js';
import { decodeMessage, encodeMessage, type Message } from '../support/messages.js';
import { methods } from '../support/programs.js';
import { type Call, revisionOf } from './history.js';
import { Timeline } from './timeline.js';

const KV_METHODS = {
  Range: Method.KvRange,
  Put: Method.KvPut,
  DeleteRange: Method.KvDeleteRange,
  Txn: Method.KvTxn,
} as const;

interface CallOptions {
  /** Receives a copy of the response and the epoch of the member that sent it. */
  readonly onResponse?: (reply: Uint8Array, epoch: number) => void;
  /** Receives kvorum's error code, or 0 after a timeout. The call may still have taken effect. */
  readonly onError?: (code: number) => void;
  /** The call is canceled after this time. */
  readonly timeoutMs?: number;
}

export class Caller {
  readonly calls: Call[] = [];
  readonly timeline: Timeline;
  /** Greatest revision that any client has seen since the last restore. */
  revision = 1n;
  /** Revision of the latest deletion that removed a key. */
  deletion = 1n;
  /** Greatest revision for which a compaction was requested. */
  compaction = 0n;
  /** The method of each pending call, by its waiter. */
  readonly open = new Map<Waiter, Method>();
  readonly #cluster: SimulatedCluster;
  /** The number of acknowledged restores. */
  #epoch = 0;

  constructor(cluster: SimulatedCluster) {
    this.#cluster = cluster;
    this.timeline = new Timeline(cluster);
  }

  /** Records that a restore to `revision` was acknowledged. */
  restored(revision: bigint): void {
    this.#epoch += 1;
    this.revision = revision;
    if (this.deletion > revision) this.deletion = revision;
  }

  /** Sends a request. Without a `principal`, the request has all permissions. */
  send(
    member: SimulatedMember,
    method: Method,
    request: Uint8Array,
    { onResponse, onError, timeoutMs }: CallOptions = {},
    principal?: Uint8Array,
  ): void {
    const { trace, time } = this.#cluster;
    const waiter: Waiter = {
      reply: (bytes: Uint8Array) => {
        this.open.delete(waiter);
        trace.addBytes(bytes);
        const copy = Buffer.from(bytes);
        const epoch = member.port.restores;
        // Deferred until after the drain, because the callback may stop a member.
        time.after(0, () => onResponse?.(copy, epoch));
      },
      end: (code: number) => {
        this.open.delete(waiter);
        trace.add(code);
        time.after(0, () => onError?.(code));
      },
    };
    this.open.set(waiter, method);
    const id = member.port.open(method, request, false, waiter, principal, principal === undefined);
    if (timeoutMs === undefined) return;
    time.after(timeoutMs, () => {
      if (!this.open.delete(waiter)) return;
      member.port.cancel(id);
      onError?.(0);
    });
  }

  /** Sends a KV request and records it in the history. */
  call(
    member: SimulatedMember,
    method: Call['method'],
    fields: Message,
    {
      onResponse,
      onError,
    }: { onResponse?: (response: Message, epoch: number) => void; onError?: (code: number) => void } = {},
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
      call.result = { response, returnedMs: time.nowMs, epoch };
      const revision = revisionOf(response);
      if (epoch === this.#epoch && revision > this.revision) this.revision = revision;
      if (method === 'DeleteRange' && response.deleted !== 0n) this.deletion = revision;
      onResponse?.(response, epoch);
    };
    this.send(member, KV_METHODS[method], bytes, { onResponse: replied, ...(onError && { onError }) }, principal);
  }
}
