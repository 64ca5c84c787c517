/** One trace: a bounded queue of the records that its reader has not taken yet. */
import type { keepAliveUntil } from '../../runtime/hold-process.js';
import { Matcher } from './matcher.js';
import type { RequestSummary } from './request.js';
import type { PendingRequest, Trace, TraceOptions, TraceRecord } from './types.js';

const LIMIT_DEFAULT = 10_000;
/** Maximum size of the keys of all unread records. A key may be as long as a request. */
const KEY_BYTES_MAX = 16 * 1024 * 1024;
/** The approximate memory of a key's objects. */
const KEY_OVERHEAD_BYTES = 64;
const NO_KINDS = { request: false, event: false, 'keep-alive': false } as const;

/** What a trace needs of its cluster. */
interface TraceSource {
  readonly keepAlive: typeof keepAliveUntil;
  onStopped(): void;
  listPending(): PendingRequest[];
}

export class RequestTrace implements Trace {
  readonly #matcher: Matcher;
  readonly #kinds: Readonly<Record<TraceRecord['kind'], boolean>>;
  readonly #limit: number;
  readonly #source: TraceSource;
  /** The unread records are those from `#first` on. */
  #records: (TraceRecord | undefined)[] = [];
  #first = 0;
  #keyBytes = 0;
  #dropped = 0;
  #isClosed = false;
  #readers: (() => void)[] = [];

  constructor(options: TraceOptions, source: TraceSource) {
    const { watchEvents = false, failuresOnly = false, limit = LIMIT_DEFAULT, method } = options;
    const { keepAlives = [method].flat().includes('LeaseKeepAlive') } = options;
    this.#matcher = new Matcher(options);
    this.#kinds = failuresOnly ? NO_KINDS : { request: true, event: watchEvents, 'keep-alive': keepAlives };
    this.#limit = limit;
    this.#source = source;
  }

  get dropped(): number {
    return this.#dropped;
  }

  pending(): PendingRequest[] {
    return this.#isClosed ? [] : this.#source.listPending();
  }

  read(): TraceRecord[] {
    const records = this.#records.slice(this.#first) as TraceRecord[];
    this.#records = [];
    this.#first = 0;
    this.#keyBytes = 0;
    return records;
  }

  stop(): TraceRecord[] {
    this.close();
    return this.read();
  }

  [Symbol.dispose](): void {
    this.stop();
  }

  /** Not a generator, which would double the cost of a record. */
  [Symbol.asyncIterator](): AsyncIterator<TraceRecord> {
    return {
      next: async () => {
        while (this.#first === this.#records.length) {
          if (this.#isClosed) return { done: true, value: undefined };
          await this.#source.keepAlive(new Promise<void>(resolve => this.#readers.push(resolve)));
        }
        return { done: false, value: this.#shift() };
      },
      return: async () => {
        this.close();
        return { done: true, value: undefined };
      },
    };
  }

  /** Stops recording. The unread records stay readable. */
  close(): void {
    this.#isClosed = true;
    this.#source.onStopped();
    this.#wakeReaders();
  }

  /** Returns whether the trace records successful requests of this kind. */
  includes(kind: TraceRecord['kind']): boolean {
    return this.#kinds[kind];
  }

  /** Returns whether the trace records a request. A watch or keep-alive that has failed is recorded like a request. */
  accepts(request: RequestSummary, proxy: string | undefined, hasFailed: boolean): boolean {
    return (hasFailed || this.#kinds[request.kind]) && this.#matcher.matches(request, proxy);
  }

  add(record: TraceRecord): void {
    this.#records.push(record);
    this.#keyBytes += keyBytes(record);
    while (this.#records.length - this.#first > (this.#keyBytes > KEY_BYTES_MAX ? 1 : this.#limit)) {
      this.#shift();
      this.#dropped += 1;
    }
    if (this.#readers.length > 0) this.#wakeReaders();
  }

  #shift(): TraceRecord {
    const record = this.#records[this.#first] as TraceRecord;
    this.#records[this.#first++] = undefined;
    this.#keyBytes -= keyBytes(record);
    if (this.#first * 2 >= this.#records.length) {
      this.#records = this.#records.slice(this.#first);
      this.#first = 0;
    }
    return record;
  }

  #wakeReaders(): void {
    for (const wake of this.#readers.splice(0)) wake();
  }
}

function keyBytes({ keys }: TraceRecord): number {
  let bytes = 0;
  for (const { key, rangeEnd } of keys) bytes += key.length + rangeEnd.length + KEY_OVERHEAD_BYTES;
  return bytes;
}
