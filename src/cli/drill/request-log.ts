/** The program's last requests before, during and after the incident. Repeated requests share one line. */
import { formatKeys, formatTraceRecord, type PendingRequest, type TraceRecord } from '../../base/trace-record.js';
import type { Trace } from '../../host/intercept/types.js';
import { PROBE_PROXY } from './activity.js';

type Request = TraceRecord | PendingRequest;

/** With these limits, the requests of a trial fit on one screen. */
const LINES_MAX = 10;
/** The requests before and during the incident matter less than those after it. */
const LINES_BEFORE_MARK_MAX = 5;

export class RequestLog {
  readonly #trace: Pick<Trace, 'read' | 'pending'>;
  /** The lines up to the last mark. */
  readonly #lines: string[] = [];
  /** The last request of each kind since that mark, oldest first. */
  readonly #recent = new Map<string, { readonly request: Request; readonly count: number }>();

  constructor(trace: Pick<Trace, 'read' | 'pending'>) {
    this.#trace = trace;
  }

  /** The program's requests that have no response yet. */
  get pending(): PendingRequest[] {
    return this.#trace.pending().filter(isOfProgram);
  }

  /** Takes the new records of the trace, which holds only a limited number. */
  update(): void {
    for (const record of this.#trace.read()) if (isOfProgram(record)) this.#add(record);
  }

  mark(event: string): void {
    this.update();
    this.#lines.push(...this.#takeRecent().slice(-LINES_BEFORE_MARK_MAX), `--- ${event} ---`);
  }

  /** Returns all lines, which end with the pending requests. */
  finish(): string[] {
    this.update();
    for (const request of this.pending) this.#add(request);
    return [...this.#lines, ...this.#takeRecent()];
  }

  #add(request: Request): void {
    const result = 'code' in request ? request.error : 'pending';
    const id = [request.member, request.method, formatKeys(request), request.succeeded, result].join('\n');
    const count = (this.#recent.get(id)?.count ?? 0) + 1;
    this.#recent.delete(id);
    this.#recent.set(id, { request, count });
    if (this.#recent.size > LINES_MAX) this.#recent.delete(this.#recent.keys().next().value as string);
  }

  #takeRecent(): string[] {
    const recent = [...this.#recent.values()];
    this.#recent.clear();
    return recent.map(({ request, count }) => formatTraceRecord(request) + (count > 1 ? ` (${count} times)` : ''));
  }
}

function isOfProgram({ proxy }: Request): boolean {
  return proxy !== PROBE_PROXY;
}
