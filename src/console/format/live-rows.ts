/**
 * The rows of a list that follows a stream, newest first. A filter hides rows and does not remove them, and a gap row marks
 * each time in which the list has not recorded.
 */

interface ItemRow<Item> {
  readonly id: number;
  readonly item: Item;
  readonly isHidden?: boolean;
}

interface GapRow {
  readonly id: number;
  /** The text that the list shows. */
  readonly gap: string;
}

export type LiveRow<Item> = ItemRow<Item> | GapRow;
export type NewRow<Item> = { readonly item: Item } | Omit<GapRow, 'id'>;

const isHidden = (row: LiveRow<unknown>): boolean => 'item' in row && row.isHidden === true;

/** Adds rows, which are given oldest first. Keeps up to `max` visible and `max` hidden items, with the gaps above them. */
export function addRows<Item>(
  rows: readonly LiveRow<Item>[],
  added: readonly NewRow<Item>[],
  max: number,
): LiveRow<Item>[] {
  const lastId = Math.max(0, ...rows.map(({ id }) => id));
  const all = [...added.map((row, at) => ({ ...row, id: lastId + 1 + at })).reverse(), ...rows];
  const counts = { visible: 0, hidden: 0 };
  const kept = all.filter(row => 'gap' in row || ++counts[isHidden(row) ? 'hidden' : 'visible'] <= max);
  // A gap below the last item says nothing once older items have been removed.
  const end = counts.visible > max ? kept.findLastIndex(row => 'item' in row) + 1 : kept.length;
  return mergeGaps(kept.slice(0, end));
}

/** Hides the items that `matches` rejects, and shows the others. */
export function filterRows<Item>(rows: readonly LiveRow<Item>[], matches: (item: Item) => boolean): LiveRow<Item>[] {
  return rows.map(row => ('gap' in row ? row : { ...row, isHidden: !matches(row.item) }));
}

export function listVisible<Item>(rows: readonly LiveRow<Item>[]): LiveRow<Item>[] {
  return mergeGaps(rows.filter(row => !isHidden(row)));
}

/** Of adjacent gaps, keeps the oldest, which has the cause. */
function mergeGaps<Item>(rows: readonly LiveRow<Item>[]): LiveRow<Item>[] {
  return rows.filter((row, at) => !('gap' in row && 'gap' in (rows[at + 1] ?? {})));
}
