/**
 * Times every feature through each interface that users call, at two sizes, next to etcd and etcdctl. Needs Linux.
 *
 *     node dist/bench/features.js [PATTERN] [flags]
 *
 *     PATTERN            a regular expression; only the rows whose "feature, interface" matches it are measured
 *     --scale X          multiplies the number of keys, calls, leases or watchers (default 1)
 *     --value-scale X    multiplies the size of the values (default 1)
 *     --keys SHAPE       path (default), short, long (220 bytes), huge (4 KB) or random
 *     --rounds N         runs at each size; the one with the least CPU time counts (default 2)
 *     --members N        3 (default) or 1
 *     --checkout DIR     measures the build in another checkout
 *     --no-etcd          leaves out etcd and etcdctl
 *     --worst            measures only the rows that etcd has too, and prints those with the highest ratios
 *
 * The CPU time of a row is that of the servers for gRPC, the gateway and the lab; that of the calling thread for the
 * remote client; that of their processes for the commands; and that of the whole process for the in-process client and
 * the library. A server's time ends when it is idle again, so it includes the followers and the work that they defer.
 * The servers are durable, and run for the whole program, so V8 has optimized their common paths.
 *
 * `growth` is the CPU time divided by that for a tenth of the size: 10 is linear. `stall` is the longest wait for a put of
 * another process, which sends one every 50 ms. `memory` is the largest growth of the anonymous RSS.
 *
 * Every scenario checks its result. A row that fails has no figures, and the exit code is 1.
 */
import { parseArgs } from 'node:util';
import { packageRoot } from '../test/support/package-root.js';
import { KEY_SHAPES } from './features/keys.js';
import { printHighestRatios, printSection, printWorstRows, type Row } from './features/report.js';
import { Runner } from './features/runner.js';
import { ADMINISTRATION } from './features/scenarios/administration.js';
import { COMMANDS } from './features/scenarios/commands.js';
import { LAB } from './features/scenarios/lab.js';
import { LEASES } from './features/scenarios/leases.js';
import { LIBRARY } from './features/scenarios/library.js';
import { READS } from './features/scenarios/reads.js';
import { RECIPES } from './features/scenarios/recipes.js';
import { WATCHES } from './features/scenarios/watches.js';
import { WRITES } from './features/scenarios/writes.js';

const SECTIONS = [WRITES, READS, WATCHES, LEASES, RECIPES, ADMINISTRATION, COMMANDS, LAB, LIBRARY];

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    scale: { type: 'string', default: '1' },
    'value-scale': { type: 'string', default: '1' },
    keys: { type: 'string', default: 'path' },
    rounds: { type: 'string', default: '2' },
    members: { type: 'string', default: '3' },
    checkout: { type: 'string', default: packageRoot },
    'no-etcd': { type: 'boolean', default: false },
    worst: { type: 'boolean', default: false },
  },
});

const formatKey = KEY_SHAPES.get(values.keys);
if (formatKey === undefined) throw new Error(`--keys must be one of ${[...KEY_SHAPES.keys()].join(', ')}`);
const members = parsePositive('members');
if (members !== 1 && members !== 3) throw new Error('--members must be 1 or 3');

const runner = new Runner({
  pattern: new RegExp(positionals[0] ?? '', 'i'),
  scale: parsePositive('scale'),
  valueScale: parsePositive('value-scale'),
  formatKey,
  rounds: parsePositive('rounds'),
  members,
  checkout: values.checkout,
  hasEtcd: !values['no-etcd'],
  comparesOnly: values.worst,
});
const rows: Row[] = [];
for (const section of SECTIONS) {
  const measured = await runner.measureSection(section);
  if (!values.worst) printSection(section.title, measured);
  rows.push(...measured);
}
await runner.close();
if (rows.length === 0) throw new Error(`no row matches ${positionals[0]}`);
printHighestRatios(rows);
if (!values.worst) printWorstRows(rows);
const failed = rows.filter(({ hasFailed }) => hasFailed).length;
console.log(`${rows.length} rows in ${process.uptime().toFixed(0)} s; ${failed} failed`);
// A scenario that has failed may have left timers or connections.
process.exit(failed === 0 ? 0 : 1);

function parsePositive(flag: 'scale' | 'value-scale' | 'rounds' | 'members'): number {
  const value = Number(values[flag]);
  if (!(value > 0 && Number.isFinite(value)))
    throw new Error(`--${flag} must be a positive number, not ${values[flag]}`);
  return value;
}
