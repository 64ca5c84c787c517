/** Validates the argument of `setLinkFaults`. */
import { invalidOption } from '../../base/start-error.js';
import { BOOLEAN, NUMBER } from '../../runtime/value-rules.js';
import type { Faults } from '../../transport/faults.js';
import type { LinkFaults } from '../../transport/link-faults.js';
import { checkOptionsArgument, nullableRules } from '../arguments.js';

/** A delay is stored in a signed 32-bit cell. */
const DELAY_MS_MAX = 2 ** 31 - 1;

const RULES = nullableRules<LinkFaults>({
  cut: BOOLEAN,
  dropRate: NUMBER,
  duplicateRate: NUMBER,
  reorderRate: NUMBER,
  minDelayMs: NUMBER,
  maxDelayMs: NUMBER,
});

/** Returns the faults with their defaults. Throws StartError. */
export function parseLinkFaults(options: LinkFaults): Faults {
  checkOptionsArgument("setLinkFaults('m1', 'm2', { dropRate: 0.1 })", options, RULES);
  const readDelay = (name: 'minDelayMs' | 'maxDelayMs', min: number): number => {
    const ms = options[name] ?? min;
    if (Number.isInteger(ms) && ms >= min && ms <= DELAY_MS_MAX) return ms;
    throw invalidOption(`${name} must be an integer from ${min} to ${DELAY_MS_MAX}, not ${ms}`);
  };
  const readRate = (name: 'dropRate' | 'duplicateRate' | 'reorderRate'): number => {
    const rate = options[name] ?? 0;
    if (rate >= 0 && rate <= 1) return rate;
    throw invalidOption(`${name} must be a number from 0 to 1, not ${rate}`);
  };
  const minDelayMs = readDelay('minDelayMs', 0);
  return {
    cut: options.cut ?? false,
    dropRate: readRate('dropRate'),
    duplicateRate: readRate('duplicateRate'),
    reorderRate: readRate('reorderRate'),
    minDelayMs,
    maxDelayMs: readDelay('maxDelayMs', minDelayMs),
  };
}
