/**
 * Per-turn work limits. They ensure that a member with a large backlog still responds to clients, ticks and sends
 * keep-alives while it catches up.
 *
 *     host's ring   -> at most RECORDS_PER_TURN, BYTES_PER_TURN        the rest stays in the ring
 *     a peer's ring -> at most RECORDS_PER_TURN, WEIGHT_PER_TURN       the rest stays in the ring
 *     committed     -> at most WEIGHT_PER_TURN, OUTPUT_PER_TURN        the rest stays in the log
 *
 * If work remains, the next turn begins immediately, because no doorbell rings for records that have already arrived.
 *
 * Bytes alone would not limit the time, because ten thousand small entries take longer than a large one. Entries are
 * therefore weighed with a fixed cost besides their bytes (raft/types.ts). A limit may be exceeded by the last record,
 * message or batch. A write to the log thus has at most two messages of entries from a peer (2 MiB, 8192 entries), and
 * concurrent writes of a thousand clients still form one batch.
 */
import { ENTRY_OVERHEAD_BYTES } from './raft/types.js';

/** Maximum number of records from one ring. */
export const RECORDS_PER_TURN = 4096;

/** Maximum number of bytes from the host's ring. */
export const BYTES_PER_TURN = 1024 * 1024;

/** The weight (entryBytes) of entries taken from one peer, sent to one peer in a message, or applied. */
export const WEIGHT_PER_TURN = 1024 * 1024;

/**
 * Maximum number of bytes that applied entries write to the store and to responses. A small entry can produce much, such
 * as a put with ignore_value, or a deletion that returns the previous values.
 */
export const OUTPUT_PER_TURN = 4 * 1024 * 1024;

/** The weight of a byte of a snapshot. A full chunk may hold thousands of keys to index, so it fills a turn. */
export const SNAPSHOT_BYTE_WEIGHT = 4;

/**
 * Maximum weight of this member's own proposals. It exceeds a turn's input from the host, so proposals do not pile up.
 */
export const PROPOSED_WEIGHT_PER_TURN = BYTES_PER_TURN + RECORDS_PER_TURN * ENTRY_OVERHEAD_BYTES;
