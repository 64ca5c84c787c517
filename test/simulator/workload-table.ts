/**
 * The mean number of fsyncs that a request waits for on slow drives, for each workload and setup. A change of the rules in
 * src/member/batching/ must keep every cell within its limit, so that it cannot trade one workload for another.
 *
 * A cell is LIMIT/CEILING. The limit is about 5% above today's figure; lower it when a change saves waits. The ceiling is
 * the figure of kvorum 0.5.0, which had no rules for slow disks. No limit may exceed it by more than CEILING_MARGIN.
 */
import assert from 'node:assert/strict';
import { meanOf, measureWaits, type Setup, type Workload } from './slow-workload.js';

/** An fsync takes 20 ms. */
export const WORKLOADS = {
  '1 client': { clients: 1 },
  '3 clients': { clients: 3 },
  '12 clients': { clients: 12 },
  '100 clients': { clients: 100 },
  '12 clients on a busy machine': { clients: 12, pauseMs: [2, 5] },
  '12 clients and 50 puts/s': { clients: 12, openLoopMs: [0, 40] },
  '1 client with pauses': { clients: 1, pauseMs: [0, 60] },
  '3 clients with pauses': { clients: 3, pauseMs: [0, 60] },
  '12 clients with pauses': { clients: 12, pauseMs: [0, 60] },
  '100 clients with pauses': { clients: 100, pauseMs: [0, 60] },
  'a put every 400 ms': { clients: 1, pauseMs: [400, 400] },
  '50 puts/s': { openLoopMs: [0, 40] },
  '1,000 puts/s': { openLoopMs: [0, 2] },
  'watch events of 2 clients': { clients: 2, observer: 'watcher' },
  'watch events of 200 puts/s': { openLoopMs: [0, 10], observer: 'watcher' },
  'reads beside 3 clients': { clients: 3, observer: 'reader' },
  'reads beside 200 puts/s': { openLoopMs: [0, 10], observer: 'reader' },
  'keep-alives beside 3 clients': { clients: 3, observer: 'keep-alive' },
  'keep-alives beside 200 puts/s': { openLoopMs: [0, 10], observer: 'keep-alive' },
} as const satisfies Record<string, Workload>;

const TABLES: Record<Setup['drives'], string> = {
  separate: `
                                    requests at the leader              requests at all members
    one follower is                 healthy     slow        stopped     healthy     slow        stopped
    1 client                        1.10/1.11   1.10/1.11   1.10/1.11   1.10/1.64   1.25/3.83   1.10/1.04
    3 clients                       1.10/2.34   1.10/2.39   1.10/2.52   1.15/2.57   1.25/3.11   1.15/2.31
    12 clients                      1.10/2.20   1.10/2.88   1.10/2.73   1.15/2.69   1.25/4.10   1.10/2.69
    100 clients                     1.20/2.63   1.20/2.85   1.20/2.75   1.25/3.19   1.50/3.87   1.20/2.61
    12 clients on a busy machine    1.15/2.13   1.15/2.49   1.15/2.45   1.15/2.64   1.30/3.86   1.15/2.26
    12 clients and 50 puts/s        1.50/2.65   1.55/2.56   1.55/2.71   1.55/3.67   1.70/5.12   1.50/3.00
    1 client with pauses            1.10/1.01   1.10/1.02   1.10/1.02   1.15/1.09   1.70/2.79   1.10/1.02
    3 clients with pauses           1.55/1.69   1.55/1.73   1.55/1.72   1.60/1.93   1.75/2.28   1.60/1.81
    12 clients with pauses          1.65/2.23   1.65/2.21   1.65/2.36   1.70/2.72   1.90/4.09   1.70/2.79
    100 clients with pauses         1.75/1.99   1.75/2.30   1.75/2.55   1.75/3.30   2.00/4.38   1.70/2.94
    a put every 400 ms              1.10/1.01   1.10/1.02   1.10/1.02   1.10/1.01   1.12/1.02   1.10/1.02
    50 puts/s                       1.50/1.74   1.50/1.71   1.50/1.75   1.50/2.32   1.75/4.49   1.50/2.20
    1,000 puts/s                    1.60/2.15   1.65/2.44   1.60/2.43   1.65/2.81   1.85/5.85   1.60/2.92
    watch events of 2 clients       1.10/2.99   1.15/2.84   1.10/2.87   1.15/2.56   1.15/1.35   1.15/2.75
    watch events of 200 puts/s      1.65/3.30   1.70/3.57   1.65/3.59   1.65/4.09   1.70/3.93   1.65/4.14
    reads beside 3 clients          0.55/2.59   0.60/2.42   0.55/2.62   0.60/2.57   0.65/2.62   0.60/2.33
    reads beside 200 puts/s         1.15/2.77   0.95/2.71   0.95/2.74   1.20/2.97   1.25/3.22   1.35/3.25
    keep-alives beside 3 clients    0.50/0.79   0.55/0.82   0.55/0.85   0.55/2.26   0.60/1.84   0.55/1.65
    keep-alives beside 200 puts/s   0.70/0.79   0.70/0.80   0.70/0.82   1.30/2.85   1.30/2.25   1.20/2.24`,
  shared: `
                                    requests at the leader              requests at all members
    one follower is                 healthy     slow        stopped     healthy     slow        stopped
    1 client                        2.30/2.97   2.10/2.01   2.10/2.01   2.30/2.97   2.65/3.86   2.11/2.01
    3 clients                       2.30/8.87   2.20/5.97   2.20/5.97   2.45/8.91   2.50/5.81   2.20/5.94
    12 clients                      2.35/11.04  2.20/7.58   2.20/7.58   2.55/11.77  2.65/9.98   2.20/8.66
    100 clients                     2.45/12.00  2.25/7.46   2.25/7.46   2.60/14.47  2.60/10.46  2.35/8.50
    12 clients on a busy machine    2.45/10.89  2.30/7.44   2.25/7.44   2.65/11.63  2.70/9.84   2.30/8.52
    12 clients and 50 puts/s        3.45/12.45  3.30/7.41   3.35/7.41   3.65/15.49  3.90/10.78  3.25/8.53
    1 client with pauses            2.20/2.20   2.11/2.01   2.10/2.00   2.25/2.46   2.80/4.63   2.10/2.00
    3 clients with pauses           3.50/7.48   3.20/4.63   3.20/4.63   3.55/7.28   3.50/5.20   3.20/4.71
    12 clients with pauses          3.80/9.56   3.45/6.70   3.45/6.70   3.95/10.39  3.95/8.79   3.45/7.79
    100 clients with pauses         3.65/10.64  3.45/6.60   3.40/6.60   3.65/13.42  3.60/9.58   3.40/7.82
    a put every 400 ms              2.10/2.00   2.11/2.01   2.10/2.00   2.15/2.34   2.15/3.74   2.11/2.01
    50 puts/s                       3.70/8.24   3.25/5.64   3.25/5.64   4.10/10.34  4.10/7.91   3.35/6.50
    1,000 puts/s                    3.30/9.29   3.20/5.85   3.20/5.85   3.35/11.65  3.30/9.66   3.20/7.01
    watch events of 2 clients       2.30/5.93   2.15/3.96   2.10/3.96   2.40/5.97   2.20/2.47   2.15/4.05
    watch events of 200 puts/s      3.65/15.74  3.35/9.21   3.30/9.21   3.80/17.57  3.35/10.61  3.30/10.65
    reads beside 3 clients          0.50/7.40   0.55/5.04   1.05/5.04   0.70/8.11   0.80/3.68   1.05/5.85
    reads beside 200 puts/s         0.45/11.29  0.55/6.54   1.25/6.54   1.45/12.53  1.90/7.51   2.10/7.39
    keep-alives beside 3 clients    0.40/2.53   0.30/1.68   0.35/1.68   0.90/7.10   0.80/3.79   0.80/3.32
    keep-alives beside 200 puts/s   0.55/4.58   0.35/2.38   0.50/2.31   1.50/10.43  1.75/5.06   1.70/4.93`,
};

const COLUMNS = (['leader', 'all'] as const).flatMap(at =>
  (['healthy', 'slow', 'stopped'] as const).map(follower => ({ at, follower })),
);
/** Where 0.5.0 has reached the minimum, a limit needs this much room above it. */
const CEILING_MARGIN = 0.1;
/** Whether the timed commit of a store falls into a run would decide its mean. fsync-waits.ts has loads with commits. */
const LIMITS = { lateCommitIntervalMs: 600_000 };

/** Runs a workload in each setup with these drives, and asserts that its row holds. Returns the figures as text. */
export function checkRow(name: keyof typeof WORKLOADS, drives: Setup['drives']): string {
  const row = TABLES[drives].split('\n').find(line => line.trimStart().startsWith(`${name}  `));
  const cells = [...(row ?? '').matchAll(/([\d.]+)\/([\d.]+)/g)];
  assert.equal(cells.length, COLUMNS.length, `the table must have a row for ${name}`);
  const means = COLUMNS.map(column =>
    meanOf(measureWaits({ ...WORKLOADS[name], limits: LIMITS }, { drives, ...column })),
  );
  const text = `waits: ${means.map(mean => mean.toFixed(2)).join('  ')}`;
  for (const [at, [cell, limit, ceiling]] of cells.entries()) {
    assert.ok(Number(limit) - Number(ceiling) < CEILING_MARGIN + 0.005, `the limit of ${cell} exceeds its ceiling`);
    assert.ok(means[at]! <= Number(limit), `column ${at + 1} exceeds the limit of ${cell}; ${text}`);
  }
  return text;
}
