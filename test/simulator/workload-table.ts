/**
 * The mean number of fsyncs that a request waits for on slow drives, for each workload and setup. A change of the rules in
 * src/member/batching/ must keep every cell within its limit, so that it cannot trade one workload for another.
 *
 * A limit is about 5% above today's figure. Lower it when a change saves waits.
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
                                    requests at the leader     requests at all members
    one follower is                 healthy  slow     stopped  healthy  slow     stopped
    1 client                        1.10     1.10     1.10     1.10     1.25     1.10
    3 clients                       1.10     1.10     1.10     1.15     1.25     1.15
    12 clients                      1.10     1.10     1.10     1.15     1.25     1.10
    100 clients                     1.20     1.20     1.20     1.25     1.50     1.20
    12 clients on a busy machine    1.15     1.15     1.15     1.15     1.30     1.15
    12 clients and 50 puts/s        1.50     1.55     1.55     1.55     1.70     1.50
    1 client with pauses            1.10     1.10     1.10     1.15     1.70     1.10
    3 clients with pauses           1.55     1.55     1.55     1.60     1.75     1.60
    12 clients with pauses          1.65     1.65     1.65     1.70     1.90     1.70
    100 clients with pauses         1.75     1.75     1.75     1.75     2.00     1.70
    a put every 400 ms              1.10     1.10     1.10     1.10     1.12     1.10
    50 puts/s                       1.50     1.50     1.50     1.50     1.85     1.50
    1,000 puts/s                    1.60     1.65     1.60     1.65     1.85     1.60
    watch events of 2 clients       1.10     1.15     1.10     1.15     1.15     1.15
    watch events of 200 puts/s      1.65     1.70     1.65     1.65     1.70     1.65
    reads beside 3 clients          0.55     0.60     0.55     0.60     0.65     0.60
    reads beside 200 puts/s         1.15     0.95     0.95     1.20     1.25     1.35
    keep-alives beside 3 clients    0.50     0.55     0.55     0.55     0.60     0.58
    keep-alives beside 200 puts/s   0.60     0.60     0.62     1.35     1.20     1.30`,
  shared: `
                                    requests at the leader     requests at all members
    one follower is                 healthy  slow     stopped  healthy  slow     stopped
    1 client                        2.30     2.10     2.10     2.30     2.65     2.11
    3 clients                       2.30     2.20     2.20     2.45     2.50     2.20
    12 clients                      2.35     2.20     2.20     2.55     2.65     2.20
    100 clients                     2.45     2.25     2.25     2.60     2.60     2.35
    12 clients on a busy machine    2.45     2.30     2.25     2.65     2.70     2.30
    12 clients and 50 puts/s        3.45     3.30     3.35     3.65     3.90     3.25
    1 client with pauses            2.20     2.11     2.10     2.25     2.80     2.10
    3 clients with pauses           3.50     3.20     3.20     3.55     3.50     3.20
    12 clients with pauses          3.80     3.45     3.45     3.95     3.95     3.45
    100 clients with pauses         3.65     3.45     3.40     3.65     3.60     3.40
    a put every 400 ms              2.10     2.11     2.10     2.15     2.15     2.11
    50 puts/s                       3.70     3.25     3.25     4.10     4.10     3.35
    1,000 puts/s                    3.30     3.20     3.20     3.35     3.30     3.20
    watch events of 2 clients       2.30     2.15     2.10     2.40     2.20     2.15
    watch events of 200 puts/s      3.65     3.35     3.30     3.80     3.35     3.30
    reads beside 3 clients          0.35     0.45     1.05     0.80     0.75     1.05
    reads beside 200 puts/s         0.48     0.45     1.25     1.90     1.75     2.25
    keep-alives beside 3 clients    0.40     0.30     0.35     0.90     0.80     0.80
    keep-alives beside 200 puts/s   0.48     0.35     0.42     1.55     1.70     1.80`,
};

const COLUMNS = (['leader', 'all'] as const).flatMap(at =>
  (['healthy', 'slow', 'stopped'] as const).map(follower => ({ at, follower })),
);
/** Whether the timed commit of a store falls into a run would decide its mean. fsync-waits.ts has loads with commits. */
const LIMITS = { lateCommitIntervalMs: 600_000 };

/** Runs a workload in each setup with these drives, and asserts that its row holds. Returns the figures as text. */
export function checkRow(name: keyof typeof WORKLOADS, drives: Setup['drives']): string {
  const row = TABLES[drives].split('\n').find(line => line.trimStart().startsWith(`${name}  `));
  const limits = row?.match(/\d+\.\d+/g) ?? [];
  assert.equal(limits.length, COLUMNS.length, `the table must have a row for ${name}`);
  const means = COLUMNS.map(column =>
    meanOf(measureWaits({ ...WORKLOADS[name], limits: LIMITS }, { drives, ...column })),
  );
  const text = `waits: ${means.map(mean => mean.toFixed(2)).join('  ')}`;
  for (const [at, limit] of limits.entries()) {
    assert.ok(means[at]! <= Number(limit), `column ${at + 1} exceeds the limit of ${limit}; ${text}`);
  }
  return text;
}
