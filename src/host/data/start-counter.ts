/**
 * Numbers a member's starts across processes. A leader outlives a follower's process, and may respond to a read of the
 * previous one with an old index. The follower's read contexts derive from this number, so it never accepts that
 * response as its own (I16).
 */
import { randomInt } from 'node:crypto';
import { closeSync, constants, openSync, readSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { syncData } from '../../runtime/file-sync.js';
import { START_NUMBER_MAX } from '../../transport/control.js';

/** No member's folder begins with a dot. */
export const START_COUNTER_FILE = '.kvorum-starts';
/** Lower numbers are those of a member without peers, which counts its starts in memory. */
const START_NUMBER_MIN = 1_024;
const DIGITS = String(START_NUMBER_MAX).length;

/**
 * Returns the next number, and writes it to the directory. Without a readable file, it begins at a random number. A new
 * file therefore needs no sync. Throws the system error.
 */
export function countStart(dataDir: string, durable: boolean): number {
  // The file is overwritten in place, which also works on a full disk.
  const descriptor = openSync(join(dataDir, START_COUNTER_FILE), constants.O_RDWR | constants.O_CREAT, 0o600);
  try {
    const bytes = Buffer.alloc(DIGITS);
    const previous = Number(bytes.toString('latin1', 0, readSync(descriptor, bytes, 0, DIGITS, 0)));
    const isKnown = Number.isInteger(previous) && previous >= START_NUMBER_MIN && previous <= START_NUMBER_MAX;
    const following = previous === START_NUMBER_MAX ? START_NUMBER_MIN : previous + 1;
    const next = isKnown ? following : randomInt(START_NUMBER_MIN, START_NUMBER_MAX);
    writeSync(descriptor, String(next).padStart(DIGITS, '0'), 0);
    if (durable && isKnown) syncData(descriptor);
    return next;
  } finally {
    closeSync(descriptor);
  }
}
