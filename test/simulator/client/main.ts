/**
 * `npm run simulate:client`: deterministic simulation runs of the remote client.
 *
 *   --seed N --count N   first seed and number of runs
 *   --trace              prints faults and the events of the workloads
 *   --mutant NAME        injects a bug and runs until a check finds it
 */
import { parseArgs } from 'node:util';
import { EventCounts } from '../../support/required-events.js';
import { importWithMutant } from '../mutant-loader.js';
import { CLIENT_MUTANTS } from './mutants.js';

const { values } = parseArgs({
  options: {
    seed: { type: 'string' },
    count: { type: 'string', default: '1' },
    mutant: { type: 'string' },
    trace: { type: 'boolean', default: false },
  },
});

const mutant = CLIENT_MUTANTS[values.mutant ?? ''];
if (values.mutant !== undefined && mutant === undefined) {
  throw new Error(`unknown mutant ${values.mutant}; the mutants are:\n${Object.keys(CLIENT_MUTANTS).join('\n')}`);
}
const { runClients } = await importWithMutant<typeof import('./run.js')>(new URL('./run.js', import.meta.url), mutant);

const first = Number(values.seed ?? mutant?.seed ?? 1);
const totals = new EventCounts();
let failures = 0;
for (let seed = first; seed < first + Number(values.count); seed++) {
  try {
    const { counts } = await runClients(seed, values.trace ? console.log : undefined);
    totals.countAll(counts);
  } catch (error) {
    failures += 1;
    console.log(
      `seed ${seed} failed: ${error instanceof Error && !('check' in error) ? error.stack : (error as Error).message}`,
    );
    if (mutant !== undefined) break;
  }
}
if (mutant === undefined) {
  for (const [event, count] of [...totals].sort()) console.log(`${String(count).padStart(9)}  ${event}`);
  console.log(`${failures} of ${values.count} runs failed`);
}
// A mutant must be found.
process.exitCode = failures > 0 === (mutant === undefined) ? 1 : 0;
