/**
 * Measures what `kvorum bench --script` adds to the CPU time of a put, next to a plain loop over the same script.
 *
 *     node dist/bench/script.js [--pairs 5] [--clients 100]
 *
 * The server is a separate process with three members. Each measurement runs in a new process, whose whole CPU time
 * counts, and the two kinds alternate. Both keep the same number of puts in flight, in a namespace.
 */
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { connect } from 'kvorum/client';
import { count } from '../src/cli/bench/numbers.js';
import { KVORUM, runCommand } from '../test/support/command.js';
import { startSubject } from '../test/support/subject.js';
import iterate, { ITERATIONS } from './put-script.js';
import { COMMAND_TIMEOUT_MS } from './run-bench.js';
import { formatSamples, printTable } from './samples.js';

const { values: flags } = parseArgs({
  options: {
    pairs: { type: 'string', default: '5' },
    clients: { type: 'string', default: '100' },
    // The flag of the process that runs the plain loop.
    endpoints: { type: 'string' },
  },
});

await (flags.endpoints === undefined ? compare() : runPlainLoop(flags.endpoints));

async function runPlainLoop(endpoints: string): Promise<void> {
  using connection = connect({ endpoints });
  const client = connection.namespace('bench/0000/');
  let iteration = 0;
  const loop = async (): Promise<void> => {
    while (iteration < ITERATIONS)
      await iterate({ client, iteration: iteration++, data: undefined, step: async (_, run) => run() });
  };
  await Promise.all(Array.from({ length: Number(flags.clients) }, loop));
}

async function compare(): Promise<void> {
  const script = fileURLToPath(new URL('put-script.js', import.meta.url));
  const commands = [
    [KVORUM, 'bench', '--script', script, '--total', `${ITERATIONS}`],
    [fileURLToPath(import.meta.url)],
  ];
  const samples: [runner: number[], plain: number[]] = [[], []];
  for (let pair = 0; pair < Number(flags.pairs); pair++) {
    for (const side of pair % 2 === 0 ? [0, 1] : [1, 0]) samples[side]!.push(await measure(commands[side]!));
  }
  const ratios = samples[0].map((micros, pair) => micros / samples[1][pair]!);
  const cells = samples.map(each => formatSamples(each, micros => `${count(micros)} µs`));
  printTable(['bench --script', 'plain loop', 'ratio'], [[...cells, formatSamples(ratios, ratio => ratio.toFixed(2))]]);
}

/** Resolves with the CPU time of an iteration, against a new cluster. */
async function measure(command: readonly string[]): Promise<number> {
  const subject = await startSubject('kvorum', { members: 3 });
  const args = [...command, '--clients', flags.clients, '--endpoints', subject.endpoints[0]!];
  const { stderr } = await runCommand(process.execPath, args, { timeoutMs: COMMAND_TIMEOUT_MS }).finally(subject.stop);
  const [, micros] = /^µs: (.+)$/m.exec(stderr) ?? [];
  if (micros === undefined) throw new Error(`the script has not finished: ${stderr}`);
  return Number(micros);
}
