/**
 * Runs the check for 10,000 writes/s on clusters of several sizes.
 *
 *     node dist/bench/members.js [rounds]                                                                 default: 3
 *
 * The sizes alternate within a round. Prints medians, ranges, and the limits of the maximum that the runs have named.
 */
import type { Verdict } from '../src/cli/bench/report/verdicts.js';
import { CHECK_COLUMNS, formatChecks, runCheck } from './run-bench.js';
import { printTable } from './samples.js';

const rounds = Number(process.argv[2] ?? 3);
const clusters = ['1', '3', '5'].map(members => ({ members, verdicts: [] as Verdict[] }));

for (let round = 0; round < rounds; round += 1) {
  for (const { members, verdicts } of clusters) verdicts.push(await runCheck(['--members', members]));
}
printTable(
  ['members', ...CHECK_COLUMNS, 'limit'],
  clusters.map(({ members, verdicts }) => {
    const limits = new Set(verdicts.map(({ limit }) => `\`${limit?.kind}\``));
    return [members, ...formatChecks(verdicts), [...limits].join(', ')];
  }),
);
