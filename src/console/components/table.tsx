/** Parts of the views' tables. */
import type { ComponentChildren } from 'preact';
import { formatCount } from '../format/numbers.js';

/** The default and the maximum number of items in a response of the lab. */
export const PAGE_ITEMS = 100;
const PAGE_ITEMS_MAX = 1_000;

/** Lets a table scroll horizontally, also by keyboard, so that the page never has to. */
export function WideTable({ label, children }: { label: string; children: ComponentChildren }) {
  return (
    <section class="wide" aria-label={label} tabindex={0}>
      {children}
    </section>
  );
}

interface MoreRowsProps {
  readonly shown: number;
  readonly count: number;
  readonly limit: number;
  readonly onLimit: (limit: number) => void;
}

/** States that a table is incomplete, and offers more rows. */
export function MoreRows({ shown, count, limit, onLimit }: MoreRowsProps) {
  if (shown >= count) return null;
  return (
    <p class="row more-rows">
      Showing {formatCount(shown)} of {formatCount(count)}.
      {limit < PAGE_ITEMS_MAX && (
        <button type="button" onClick={() => onLimit(limit + PAGE_ITEMS)}>
          Show more
        </button>
      )}
    </p>
  );
}
