/** A sample of `kvorum top`, as the host sends it and as `--json` prints it. Keys are escaped and shortened. */
import type { RequestMethod } from './trace-record.js';

export const TOP_GROUPINGS = ['prefix', 'key', 'client'] as const;
export type TopGrouping = (typeof TOP_GROUPINGS)[number];

/** The limits of a sample's duration. */
export const TOP_SECONDS = { min: 0.1, max: 3_600 } as const;

/** The limits of `--depth`. */
export const TOP_DEPTH = { min: 1, max: 64 } as const;

/** The calls of one method for one prefix, key or client. */
export interface TopRow {
  /** The prefix, key or client. It is empty for requests without keys. */
  readonly group: string;
  readonly method: RequestMethod;
  readonly calls: number;
  readonly callsPerSecond: number;
  /** Number of failed calls. A stream or a wait that its client has canceled has not failed. */
  readonly errors: number;
  /** Number of executed transactions that compare a key of the group. */
  readonly compares: number;
  /** Number of those whose comparisons did not all hold. */
  readonly comparesFailed: number;
  /** Up to 3% above the exact value. */
  readonly p99Ms: number;
  /** The sum of the calls' durations. */
  readonly totalMs: number;
  /** Mean number of keys in the ranges of a call, including those beyond a limit. */
  readonly keysReadPerCall: number;
  /** Of requests and responses. */
  readonly bytesPerSecond: number;
}

/** The watches and leases of one client at the end of a sample. */
export interface TopClient {
  readonly client: string;
  readonly watches: number;
  /** The change since the start of the sample. */
  readonly watchesChange: number;
  /** Null if the leases are unknown. */
  readonly leases: number | null;
  readonly leasesChange: number | null;
  /** The prefix or key with the most watches of the client; null without a watch. */
  readonly mostWatched: string | null;
}

export interface TopSample {
  readonly by: TopGrouping;
  /** Number of segments by which keys are grouped; absent for the default prefixes. */
  readonly depth?: number | undefined;
  readonly seconds: number;
  /** Number of all calls. A call with keys in several groups counts once here, and once in each of their rows. */
  readonly calls: number;
  /** Number of calls that are not counted, because the host was too busy. */
  readonly dropped: number;
  /** The busiest rows, with the most calls first. */
  readonly rows: readonly TopRow[];
  readonly hasMoreRows: boolean;
  /** The clients with the most watches and leases, in that order. */
  readonly clients: readonly TopClient[];
  /** Number of all clients with watches or leases. */
  readonly clientCount: number;
  /** Why the leases are unknown, if they are. */
  readonly leasesError?: string | undefined;
  /** Present if each member has its own process. The sample then has only the clients of this member. */
  readonly onlyMember?: string | undefined;
}

/**
 * Returns up to `count` rows, with the most calls first. Half of them are chosen by their calls, and the others by their
 * total time, so that frequent requests do not hide a rare, slow one.
 */
export function selectBusiest<Row extends Pick<TopRow, 'calls' | 'totalMs'>>(
  rows: readonly Row[],
  count: number,
  rank: (row: Row) => number = row => row.calls,
): Row[] {
  const byRank = (left: Row, right: Row): number => rank(right) - rank(left);
  const sorted = rows.toSorted(byRank);
  const slowest = sorted.splice(Math.ceil(count / 2)).sort((left, right) => right.totalMs - left.totalMs);
  return [...sorted, ...slowest.slice(0, count - sorted.length).sort(byRank)];
}
