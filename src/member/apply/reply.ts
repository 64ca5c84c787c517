/**
 * The context in which an entry is applied, and the outcome.
 */
import type { EtcdErrorCode } from '../../wire/errors.js';
import type { RequestIdentity } from '../../wire/internal.js';

/** The inputs to a response other than the request. */
export interface ApplyContext {
  readonly raftTerm: number;
  /** Whether a client of this member waits for the response. */
  readonly wanted: boolean;
  /** The index of the entry in the log. */
  readonly index: number;
  /** The user in the entry's header. Only used while auth is on. */
  readonly identity: RequestIdentity;
}

/** The outcome of a request: the encoded response, an error, or a compaction whose response is deferred. */
export type Reply =
  | { readonly ok: Uint8Array }
  | { readonly error: EtcdErrorCode; readonly detail?: string }
  /** Respond once the removal of the compacted records is durable (Applier.compactionReply). */
  | { readonly afterCompaction: number };
