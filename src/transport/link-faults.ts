/** The link faults that callers pass to a real or a simulated cluster, and their validation. */
import type { Faults } from './faults.js';

/** Faults to inject into one direction of the link between two members. Rates have a resolution of 0.001. */
export interface LinkFaults {
  /**
   * Drops every message.
   *
   * @default false
   */
  readonly cut?: boolean | undefined;
  /**
   * Probability that a message is dropped, from 0 to 1.
   *
   * @default 0
   */
  readonly dropRate?: number | undefined;
  /**
   * Probability that a message is delivered a second time, from 0 to 1.
   *
   * @default 0
   */
  readonly duplicateRate?: number | undefined;
  /**
   * Probability that a message is held back so that later ones overtake it, from 0 to 1.
   *
   * @default 0
   */
  readonly reorderRate?: number | undefined;
  /**
   * Minimum delay in milliseconds. Each message is delayed by a uniformly random time in the range; order is preserved.
   *
   * @default 0
   */
  readonly minDelayMs?: number | undefined;
  /**
   * Maximum delay in milliseconds. Must be at least `minDelayMs`.
   *
   * @default minDelayMs
   */
  readonly maxDelayMs?: number | undefined;
}

/** The option name of each fault in one method, and the unit of its rates. */
export interface FaultSyntax {
  readonly names: Readonly<Record<keyof Faults, string>>;
  readonly unit: 'fraction' | 'permille';
}

/** The options of `setLinkFaults`. */
export const LINK_FAULT_SYNTAX: FaultSyntax = {
  names: {
    cut: 'cut',
    dropPermille: 'dropRate',
    duplicatePermille: 'duplicateRate',
    reorderPermille: 'reorderRate',
    delayMsMin: 'minDelayMs',
    delayMsMax: 'maxDelayMs',
  },
  unit: 'fraction',
};

/** The options of the deprecated `disturb`. */
export const DISTURB_SYNTAX: FaultSyntax = {
  names: {
    cut: 'cut',
    dropPermille: 'dropPermille',
    duplicatePermille: 'duplicatePermille',
    reorderPermille: 'reorderPermille',
    delayMsMin: 'delayMsMin',
    delayMsMax: 'delayMsMax',
  },
  unit: 'permille',
};

/** A delay is stored in a signed 32-bit cell. */
const DELAY_MS_MAX = 2 ** 31 - 1;

/** Options whose types the caller has checked: `cut` is a boolean, and the others are numbers. */
export type FaultOptions = Readonly<Record<string, boolean | number | null | undefined>>;

/** Checks the ranges of `options` and converts them to a link's settings. Throws the error that `invalid` creates. */
export function resolveLinkFaults(
  options: FaultOptions,
  { names, unit }: FaultSyntax,
  invalid: (name: string, expected: string, value: number) => Error,
): Faults {
  const readInteger = (name: string, min: number, max: number): number => {
    const value = Number(options[name] ?? min);
    if (Number.isInteger(value) && value >= min && value <= max) return value;
    throw invalid(name, `an integer from ${min} to ${max}`, value);
  };
  const readPermille = (name: string): number => {
    if (unit === 'permille') return readInteger(name, 0, 1_000);
    const rate = Number(options[name] ?? 0);
    if (!(rate >= 0 && rate <= 1)) throw invalid(name, 'a number from 0 to 1', rate);
    // Rounding must not turn "rarely" into "never", or "almost always" into "always".
    return rate === 0 || rate === 1 ? rate * 1_000 : Math.min(Math.max(Math.round(rate * 1_000), 1), 999);
  };
  const delayMsMin = readInteger(names.delayMsMin, 0, DELAY_MS_MAX);
  return {
    cut: options[names.cut] === true,
    dropPermille: readPermille(names.dropPermille),
    duplicatePermille: readPermille(names.duplicatePermille),
    reorderPermille: readPermille(names.reorderPermille),
    delayMsMin,
    delayMsMax: readInteger(names.delayMsMax, delayMsMin, DELAY_MS_MAX),
  };
}
