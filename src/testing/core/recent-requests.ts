/** Keeps the last requests to a fixture's cluster, so that they can be printed when a test fails. */
import type { Cluster, Trace, TraceRecord } from 'kvorum';
import { formatTraceRecord } from '../../base/trace-record.js';

/** The number of finished requests that are printed, and of those without a response. */
const PRINTED_MAX = 20;

export class RecentRequests {
  readonly #trace: Trace;
  /** The records that earlier reports of this test have taken from the trace. */
  #finished: TraceRecord[] = [];
  /** The number of the trace's dropped records that are not this test's. */
  #droppedBefore = 0;

  /** To be called before the cluster has a scope, so that the trace lasts as long as the cluster. */
  constructor(cluster: Cluster) {
    this.#trace = cluster.trace({ limit: PRINTED_MAX });
  }

  /** Marks the start of a test. */
  mark(): void {
    this.#trace.read();
    this.#finished = [];
    this.#droppedBefore = this.#trace.dropped;
  }

  /** Returns the requests since `mark` as text, or an empty string if there are none. */
  read(): string {
    this.#finished.push(...this.#trace.read());
    this.#droppedBefore -= this.#finished.splice(0, this.#finished.length - PRINTED_MAX).length;
    const earlier = this.#trace.dropped - this.#droppedBefore;
    const pending = this.#trace.pending();
    const lines = [
      ...(earlier > 0 ? [`(${earlier} earlier)`] : []),
      ...[...this.#finished, ...pending.slice(0, PRINTED_MAX)].map(record => formatTraceRecord(record)),
      ...(pending.length > PRINTED_MAX ? [`(${pending.length - PRINTED_MAX} more without a response)`] : []),
    ];
    return lines.length === 0 ? '' : `Last requests of the failed test:\n\n${lines.join('\n')}\n`;
  }
}
