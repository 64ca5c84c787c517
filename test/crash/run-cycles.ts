/**
 * Runs many crash cycles from the command line:
 *
 *   node dist/test/crash/run-cycles.js --cycles 5000 [--power-cut] [--members 1|3] [--seed N] [--lying]
 *                                      [--cycles-per-directory N] [--server kvorum|etcd] [-- server flags]
 *
 * Prints the seed and periodic totals. Exits with code 1 on the first violation.
 */
import { randomInt } from 'node:crypto';
import { parseArgs } from 'node:util';
import { findEtcd } from '../support/etcd.js';
import { type CycleTotals, runCycles } from './cycles.js';
import { planEtcd, planKvorum, type ServerPlan } from './server-run.js';

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    cycles: { type: 'string', default: '100' },
    'cycles-per-directory': { type: 'string', default: '25' },
    members: { type: 'string', default: '3' },
    seed: { type: 'string', default: String(randomInt(2 ** 31)) },
    server: { type: 'string', default: 'kvorum' },
    'power-cut': { type: 'boolean', default: false },
    lying: { type: 'boolean', default: false },
  },
});

async function plan(root: string): Promise<ServerPlan> {
  if (values.server === 'kvorum') return planKvorum(root, Number(values.members), positionals);
  const etcd = values.server === 'etcd' ? await findEtcd() : undefined;
  if (etcd === undefined) throw new Error(`${values.server} is not available`);
  return planEtcd(root, etcd.server, positionals);
}

const startedAt = performance.now();
const PRINT_EVERY = 25;

function print(totals: CycleTotals): void {
  const seconds = (performance.now() - startedAt) / 1_000;
  process.stdout.write(`${JSON.stringify({ seconds: Number(seconds.toFixed(1)), ...totals })}\n`);
}

process.stdout.write(`seed ${values.seed}\n`);
try {
  const totals = await runCycles({
    plan,
    crash: values['power-cut'] ? 'power-cut' : 'kill',
    cycles: Number(values.cycles),
    cyclesPerDirectory: Number(values['cycles-per-directory']),
    seed: Number(values.seed),
    lying: values.lying,
    progress: current => {
      if (current.cycles % PRINT_EVERY === 0) print(current);
    },
  });
  print(totals);
} catch (error) {
  process.stderr.write(`${error instanceof Error ? error.stack : error}\n`);
  process.exitCode = 1;
}
