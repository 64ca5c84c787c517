/** Executes the runs that the flags of main.ts select. */
import { addFullDisks, generatePlan, type Plan } from './plan.js';
import { shrink } from './shrink.js';
import { identifyChecker } from './verdict.js';
import { runWorkload, type TraceLog } from './workload.js';

export interface RunOptions {
  readonly seed: number;
  readonly count: number;
  readonly calls: number;
  readonly plan?: string | undefined;
  readonly mutant?: string | undefined;
  /** The mutant's overrides of the generated plan. */
  readonly overrides?: Partial<Plan> | undefined;
  /** With a mutant: the search continues until one of these checkers finds it. */
  readonly expected?: readonly string[] | undefined;
  readonly hasFullDisks: boolean;
  readonly trace: boolean;
  readonly shrink: boolean;
}

/** Number of failures that are printed in full. */
const MAX_DETAILED_FAILURES = 10;

/** Returns the exit code. */
export function run(options: RunOptions): number {
  const { seed: first, count, calls, mutant, plan } = options;
  const log: TraceLog | undefined = options.trace
    ? (nowMs, text) => print(`${(nowMs / 1_000).toFixed(4)} ${text}`)
    : undefined;
  const cpu = process.cpuUsage();
  let simulatedMs = 0;
  const failures: string[] = [];
  for (let seed = first; seed < first + count; seed += 1) {
    const generated = { ...generatePlan(seed, calls), ...options.overrides };
    const chosen = plan === undefined ? generated : (JSON.parse(plan) as Plan);
    const runPlan = options.hasFullDisks ? addFullDisks(chosen) : chosen;
    try {
      const outcome = runWorkload(runPlan, log);
      simulatedMs += outcome.simulatedMs;
      if (count === 1) print(JSON.stringify(outcome));
    } catch (error) {
      const checker = identifyChecker(error);
      failures.push(checker);
      print(failures.length <= MAX_DETAILED_FAILURES ? formatError(error) : (error as Error).message.slice(0, 200));
      const extraFlags = ` --calls ${calls}${mutant === undefined ? '' : ` --mutant '${mutant}'`}`;
      print(`npm run simulate -- --seed ${seed}${extraFlags}${options.hasFullDisks ? ' --full-disks' : ''}`);
      if (options.shrink) print(`npm run simulate -- --trace --plan '${JSON.stringify(shrink(runPlan))}'`);
      if (options.expected?.includes(checker)) {
        print(`found by ${checker} with seed ${seed} after ${cpuSeconds(cpu)} CPU s`);
        return 0;
      }
    }
  }
  print(
    `${count} runs, ${failures.length} failed; ${cpuSeconds(cpu)} CPU s for ${Math.round(simulatedMs / 1_000)} simulated s`,
  );
  return failures.length === 0 && mutant === undefined ? 0 : 1;
}

function cpuSeconds(since: NodeJS.CpuUsage): string {
  const { user, system } = process.cpuUsage(since);
  return ((user + system) / 1e6).toFixed(1);
}

/** Formats an error with its causes. Long messages, which can contain a whole history, are truncated. */
function formatError(error: unknown): string {
  const { message, stack = '', cause } = error as Error;
  const frames = stack.slice(stack.indexOf('\n    at')).split('\n').slice(0, 6).join('\n');
  const text = `${message.slice(0, 1_000)}${frames}`;
  return cause === undefined ? text : `${text}\n${formatError(cause)}`;
}

function print(text: string): void {
  process.stdout.write(`${text}\n`);
}
