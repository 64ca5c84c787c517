/**
 * Serves ranges, and transactions that only read.
 *
 *     serializable ───────────────────────────────> ready ─┬─> its client's turn (fair-reads.ts) ─> answer
 *     linearizable ──> ReadIndex (pending/reads.ts) ─> ready ─'
 *
 * A read sees the state at the moment when it runs. A linearizable read may therefore see more than was committed when
 * it arrived.
 */
import { EMPTY_BYTES } from '../../base/bytes.js';
import { Histogram } from '../../transport/metric-cells.js';
import { EtcdErrorCode } from '../../wire/errors.js';
import { InternalField } from '../../wire/internal.js';
import type { RangeRequest } from '../../wire/kv.js';
import type { TxnRequest } from '../../wire/txn.js';
import type { ReadPiece, ReadRest } from '../apply/reader.js';
import type { Reply } from '../apply/reply.js';
import type { HostLink } from '../host-link.js';
import type { OpenMember } from '../open.js';
import type { CallHandler, OpenCall } from '../pending/open-calls.js';
import type { Read, Reads } from '../pending/reads.js';
import { type FairRead, FairReads, turnBytesMax } from './fair-reads.js';
import type { Principals } from './principals.js';

interface KeyReadContext {
  readonly host: HostLink;
  readonly open: OpenMember;
  readonly principals: Principals;
  readonly reads: Reads;
}

/** The difference between a range and a read-only transaction. */
interface ReadKind<Request> {
  /**
   * Checks the client's permission and reads about `bytesMax` of the answer. Both happen in one step, so the permission
   * cannot change in between.
   */
  begin(call: OpenCall, request: Request, bytesMax: number): Reply | ReadPiece;
  /** Counts a read in the metrics that began its first piece at `beganMs`, and is finished at `nowMs`. */
  count(call: OpenCall, isFailed: boolean, nowMs: number, beganMs: number): void;
}

interface WaitingRead extends Read, FairRead {
  queued(): void;
}

/** A read that waits: for its ReadIndex if it is linearizable, then for its client's turn. */
class KeyRead<Request> implements WaitingRead, CallHandler {
  readonly requestBytes: number;
  readonly #owner: KeyReads;
  readonly #call: OpenCall;
  readonly #request: Request;
  readonly #kind: ReadKind<Request>;

  constructor(owner: KeyReads, call: OpenCall, request: Request, requestBytes: number, kind: ReadKind<Request>) {
    this.#owner = owner;
    this.#call = call;
    this.#request = request;
    this.requestBytes = requestBytes;
    this.#kind = kind;
  }

  get isKeyRead(): boolean {
    return true;
  }

  get closed(): boolean {
    return this.#call.closed;
  }

  get source(): number {
    return this.#call.source;
  }

  confirmed(): void {
    this.#owner.makeInTurn(this);
  }

  failed(error: EtcdErrorCode): void {
    this.#call.end(error);
  }

  make(): number {
    return this.#owner.make(this.#call, this.#request, this.requestBytes, this.#kind);
  }

  /**
   * Called when the read waits for its turn. From then on the read is the call's handler, so that a cancelled call
   * leaves the queue.
   */
  queued(): void {
    this.#call.handler = this;
  }

  ended(): void {
    this.#owner.remove(this);
  }
}

/** The bytes of one read that a turn may make. A larger read continues in later turns. */
const pieceBytesMax = turnBytesMax / 2;
/** The largest message that gRPC for Go sends, and so the largest answer of etcd. */
const answerBytesMax = 2 ** 31 - 1;
/**
 * A read starts again when a compaction removes revisions that it still needs. The last start reads everything in one
 * piece, so that it cannot be overtaken again.
 */
const startsMax = 3;

/**
 * The cost of a piece for the turn. A sorted range and a transaction read much before they bring anything, so every piece
 * counts as full.
 */
function costOf({ piece }: ReadPiece): number {
  return Math.max(piece.length, pieceBytesMax);
}

/** The rest of a read that is too large for one turn. It queues with the other reads again after each piece. */
class LongRead<Request> implements FairRead, CallHandler {
  readonly requestBytes: number;
  readonly #owner: KeyReads;
  readonly #call: OpenCall;
  readonly #request: Request;
  readonly #kind: ReadKind<Request>;
  #state: OpenMember['state'];
  #rest: ReadRest;
  #sentBytes: number;
  #starts = 1;
  readonly #beganMs = performance.now();

  constructor(
    owner: KeyReads,
    call: OpenCall,
    request: Request,
    requestBytes: number,
    kind: ReadKind<Request>,
    first: ReadPiece,
  ) {
    this.#owner = owner;
    this.#call = call;
    this.#request = request;
    this.requestBytes = requestBytes;
    this.#kind = kind;
    this.#state = owner.open.state;
    this.#rest = first.rest;
    this.#sentBytes = first.piece.length;
    call.part(first.piece, true);
    call.handler = this;
    owner.goOn(this);
  }

  get source(): number {
    return this.#call.source;
  }

  make(): number {
    const { state } = this.#owner.open;
    const isLost = this.#rest.isLost || state !== this.#state;
    if (isLost) this.#starts += 1;
    const bytesMax = this.#starts > startsMax ? Number.POSITIVE_INFINITY : pieceBytesMax;
    const next = isLost
      ? this.#kind.begin(this.#call, this.#request, bytesMax)
      : state.applier.goOn(this.#rest, bytesMax);
    if (isLost) [this.#state, this.#sentBytes] = [state, 0];
    const bytes = 'piece' in next ? next.piece.length : 'ok' in next ? next.ok.length : 0;
    this.#sentBytes += bytes;
    if (this.#sentBytes > answerBytesMax) {
      this.#call.end(EtcdErrorCode.AnswerTooLarge, `(${this.#sentBytes} vs. ${answerBytesMax})`);
    } else if ('piece' in next) {
      this.#rest = next.rest;
      this.#call.part(next.piece, isLost);
      this.#owner.goOn(this);
    } else {
      if (isLost) this.#call.part(EMPTY_BYTES, true);
      answerRead(this.#kind, this.#call, next, this.#beganMs);
    }
    return 'piece' in next ? costOf(next) : bytes;
  }

  ended(): void {
    this.#owner.remove(this);
  }
}

/** Answers a read that started at `beganMs`. Returns the size of the answer in bytes. */
function answerRead<Request>(kind: ReadKind<Request>, call: OpenCall, reply: Reply, beganMs: number): number {
  kind.count(call, 'error' in reply, performance.now(), beganMs);
  return answer(call, reply);
}

export class KeyReads {
  readonly #context: KeyReadContext;
  readonly #fair = new FairReads();

  constructor(context: KeyReadContext) {
    this.#context = context;
  }

  /** Called at the start of a turn. */
  begin(): void {
    this.#fair.begin(this.#context.host.untakenBytes);
  }

  /**
   * Serves a range that was checked. The request must not be a view of the ring, because the range may have to wait.
   */
  range(call: OpenCall, request: RangeRequest, requestBytes: number): void {
    this.#read(call, request, requestBytes, request.serializable, this.#ranges);
  }

  /** Serves a transaction without writes. The same holds for its request. */
  txn(call: OpenCall, request: TxnRequest, requestBytes: number, serializable: boolean): void {
    this.#read(call, request, requestBytes, serializable, this.#txns);
  }

  /** Runs a read now, or queues it until its client's turn. Only KeyRead uses it. */
  makeInTurn(read: WaitingRead): void {
    if (this.#fair.mayServe(read.source)) this.#fair.spend(read.make());
    else if (this.#fair.add(read)) read.queued();
    else read.failed(EtcdErrorCode.RequestTooManyRequests);
  }

  /** Makes a read, or its first piece if it is large. Returns its cost in bytes. Only KeyRead uses it. */
  make<Request>(call: OpenCall, request: Request, requestBytes: number, kind: ReadKind<Request>): number {
    const beganMs = performance.now();
    const reply = kind.begin(call, request, pieceBytesMax);
    if (!('piece' in reply)) return answerRead(kind, call, reply, beganMs);
    new LongRead(this, call, request, requestBytes, kind, reply);
    return costOf(reply);
  }

  /** Queues a read for its next piece. Only LongRead uses it. */
  goOn(read: FairRead): void {
    this.#fair.add(read);
  }

  get open(): OpenMember {
    return this.#context.open;
  }

  /** Removes a read whose call is over. Only KeyRead and LongRead use it. */
  remove(read: FairRead): void {
    this.#fair.remove(read);
  }

  /** Runs the queued reads whose turn it is. */
  turn(): void {
    this.#fair.serve();
  }

  /**
   * Whether the next turn can run more reads at once. If not, the host wakes the thread when it has taken the answers.
   * To be called after the turn's last flush.
   */
  more(): boolean {
    if (this.#fair.size === 0) return false;
    const { host } = this.#context;
    if (host.untakenBytes < turnBytesMax) return true;
    host.ringWhenTaken();
    return host.untakenBytes < turnBytesMax;
  }

  /** The number of reads that wait until their clients take earlier answers. */
  get paused(): number {
    return this.#fair.pausedSize;
  }

  /** The client of this source does not take its answers, so its reads have to wait. */
  pause(sourceId: number): void {
    this.#fair.pause(sourceId);
  }

  resume(sourceId: number): void {
    this.#fair.resume(sourceId);
  }

  #read<Request>(
    call: OpenCall,
    request: Request,
    requestBytes: number,
    serializable: boolean,
    kind: ReadKind<Request>,
  ): void {
    if (serializable && this.#fair.mayServe(call.source)) {
      this.#fair.spend(this.make(call, request, requestBytes, kind));
      return;
    }
    const read = new KeyRead(this, call, request, requestBytes, kind);
    if (serializable) this.makeInTurn(read);
    else this.#context.reads.add(read);
  }

  readonly #ranges: ReadKind<RangeRequest> = {
    begin: (call, request, bytesMax) => {
      const { principals, open } = this.#context;
      const error = principals.enabled
        ? principals.refuse(call.principal, (auth, _rights, identity) =>
            auth.checkRead(identity, request.key, request.rangeEnd),
          )
        : undefined;
      return error === undefined ? open.state.applier.beginRange(request, open.raft.term, bytesMax) : { error };
    },
    count: (call, isFailed, nowMs, beganMs) => {
      const { cells } = this.#context.open;
      cells.observe(isFailed ? Histogram.rangeFailed : Histogram.rangeOk, (nowMs - beganMs) / 1_000);
      cells.answered(InternalField.Range, !isFailed, (nowMs - call.startedMs) / 1_000);
    },
  };

  readonly #txns: ReadKind<TxnRequest> = {
    begin: (call, request, bytesMax) => {
      const { principals, open } = this.#context;
      const error = principals.enabled
        ? principals.refuse(
            call.principal,
            // A transaction without operations needs no permission, but its token must be current.
            (auth, rights, identity) => rights.checkTxn(identity, request) ?? auth.checkAuthRevision(identity),
          )
        : undefined;
      return error === undefined ? open.state.applier.beginTxn(request, open.raft.term, bytesMax) : { error };
    },
    count: (call, isFailed, nowMs) => {
      this.#context.open.cells.answered(undefined, !isFailed, (nowMs - call.startedMs) / 1_000);
    },
  };
}

/** Ends a call with the outcome of its request. Returns the size of the answer in bytes. */
export function answer(call: OpenCall, reply: Reply): number {
  if ('ok' in reply) {
    call.reply(reply.ok);
    return reply.ok.length;
  }
  if ('error' in reply) call.end(reply.error, reply.detail);
  return 0;
}
