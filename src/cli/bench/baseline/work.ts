/** Compares the work per iteration of a script with that of an earlier run. Pure. */
import { median } from '../numbers.js';
import type { MeasuredCell } from '../runner.js';
import type { Work } from '../script-work.js';

/** One kind of work per iteration, in a run and in its baseline. */
export interface WorkFigure {
  readonly row: string;
  /** `keys read`, `bytes`, or a method followed by `requests`. */
  readonly name: string;
  readonly value: number;
  readonly earlier: number;
  /** True if the value exceeds the earlier one by more than the tolerance of its kind. */
  readonly isMore: boolean;
}

/** A figure may grow by a fraction of its earlier value, plus an amount per iteration. */
interface Tolerance {
  readonly fraction: number;
  readonly amount: number;
}

export const COUNT_TOLERANCE: Tolerance = { fraction: 0.05, amount: 0.01 };
/** The size of a message also depends on its revisions and lease IDs. */
export const BYTES_TOLERANCE: Tolerance = { fraction: 0.1, amount: 16 };
/** Clients send these at intervals, so a slower run has more of them per iteration. */
const PERIODIC_METHODS = ['LeaseKeepAlive', 'Authenticate'];
/** A client also probes a silent watch stream at intervals, which the members count like a new watch. */
const WATCH_PROBES_PER_SECOND = 1;

/** Returns the work in each measurement of the first side that has recorded it. */
export function listWork({ pairs }: MeasuredCell): Work[] {
  return pairs.flatMap(([first]) => first?.script?.work ?? []);
}

/** Returns the medians of the figures that both cells have. */
export function compareWork(cell: MeasuredCell, match: MeasuredCell): WorkFigure[] {
  const now = listWork(cell);
  const before = listWork(match);
  const compare = (name: string, { fraction, amount }: Tolerance, read: (work: Work) => number): WorkFigure => {
    const value = median(now.map(read));
    const earlier = median(before.map(read));
    return { row: cell.row, name, value, earlier, isMore: value > earlier * (1 + fraction) + amount };
  };
  const methods = new Set([...now, ...before].flatMap(({ methods }) => Object.keys(methods)));
  for (const method of PERIODIC_METHODS) methods.delete(method);
  const probes = WATCH_PROBES_PER_SECOND * median(cell.pairs.map(([first]) => first!.seconds / first!.started));
  const compareMethod = (method: string): WorkFigure => {
    const amount = COUNT_TOLERANCE.amount + (method === 'Watch' ? probes : 0);
    return compare(`${method} requests`, { ...COUNT_TOLERANCE, amount }, work => work.methods[method] ?? 0);
  };
  return [
    ...[...methods].map(compareMethod),
    compare('keys read', COUNT_TOLERANCE, ({ keysRead }) => keysRead ?? Number.NaN),
    compare('bytes', BYTES_TOLERANCE, ({ bytes }) => bytes),
  ].filter(({ value, earlier }) => Number.isFinite(value + earlier));
}
