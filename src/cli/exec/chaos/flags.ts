/** The flags `--chaos` and `--seed` of `kvorum exec`, which `kvorum start` does not have. */
import { randomInt } from 'node:crypto';
import { invalidOption } from '../../../host/start-error.js';
import { type FlagValues, readBooleanFlag } from '../../args/cluster-options.js';
import type { StartFlag } from '../../args/start-flags.js';

export const CHAOS_FLAGS = [
  { kind: 'boolean', flag: 'chaos', help: 'inject faults that a correct client survives' },
  { kind: 'number', flag: 'seed', help: 'seed of the faults of --chaos (default: random)' },
] as const satisfies readonly StartFlag[];

/** The name of the proxy through which the clients connect. */
export const CHAOS_PROXY = 'chaos';

/** Random seeds are short enough to type. */
const RANDOM_SEED_BOUND = 1_000_000;

/** Returns the seed of the fault schedule, or undefined without --chaos. Throws StartError. */
export function readChaosSeed(values: FlagValues): number | undefined {
  const text = values.get('seed');
  if (!readBooleanFlag(values, 'chaos')) {
    if (text === undefined) return undefined;
    throw invalidOption('--seed has no effect without --chaos; add --chaos, or remove --seed');
  }
  if (text === undefined) return randomInt(RANDOM_SEED_BOUND);
  if (!/^\d+$/.test(text) || !Number.isSafeInteger(Number(text))) {
    throw invalidOption(`--seed must be an integer from 0 to ${Number.MAX_SAFE_INTEGER}, got ${text || 'no value'}`);
  }
  return Number(text);
}
