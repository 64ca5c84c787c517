/** The flags `--chaos` and `--seed` of `kvorum exec`, which `kvorum start` does not have. */
import { randomInt } from 'node:crypto';
import { invalidOption } from '../../../base/start-error.js';
import type { FlagTable, FlagValues } from '../../args/flag.js';

export const CHAOS_FLAGS = {
  chaos: { kind: 'boolean', help: 'inject faults that a correct client survives; fail if there was none' },
  seed: {
    kind: 'integer',
    min: 0,
    max: Number.MAX_SAFE_INTEGER,
    help: 'seed of the faults of --chaos (default: random)',
  },
} as const satisfies FlagTable;

/** The name of the proxy through which the clients connect. */
export const CHAOS_PROXY = 'chaos';

/** Random seeds are short enough to type. */
const RANDOM_SEED_BOUND = 1_000_000;

/** Returns the seed of the fault schedule, or undefined without --chaos. Throws StartError. */
export function readChaosSeed({ chaos, seed }: FlagValues<typeof CHAOS_FLAGS>): number | undefined {
  if (chaos) return seed ?? randomInt(RANDOM_SEED_BOUND);
  if (seed !== undefined) throw invalidOption('--seed has no effect without --chaos; add --chaos, or remove --seed');
  return undefined;
}
