/** Runs the lives that main.ts was asked for. */
import { type Plan, planOf } from './plan.js';
import { shrink } from './shrink.js';
import { live, type Tell } from './story.js';
import { foundBy } from './verdict.js';

export interface Wanted {
  readonly seed: number;
  readonly count: number;
  readonly calls: number;
  readonly plan?: string | undefined;
  readonly plant?: string | undefined;
  /** What the plant has instead of what a seed says. */
  readonly instead?: Partial<Plan> | undefined;
  /** With a mutant: the search continues until one of these checkers finds it. */
  readonly expected?: readonly string[] | undefined;
  readonly trace: boolean;
  readonly shrink: boolean;
}

/** Failures that are told at length. */
const toldMax = 10;

/** Returns the exit code. */
export function run(wanted: Wanted): number {
  const { seed: first, count, calls, plant, plan } = wanted;
  const tell: Tell | undefined = wanted.trace
    ? (nowMs, text) => say(`${(nowMs / 1_000).toFixed(4)} ${text}`)
    : undefined;
  const cpu = process.cpuUsage();
  let simulatedMs = 0;
  const failures: string[] = [];
  for (let seed = first; seed < first + count; seed += 1) {
    const life = plan === undefined ? { ...planOf(seed, calls), ...wanted.instead } : (JSON.parse(plan) as Plan);
    try {
      const outcome = live(life, tell);
      simulatedMs += outcome.simulatedMs;
      if (count === 1) say(JSON.stringify(outcome));
    } catch (error) {
      const judge = foundBy(error);
      failures.push(judge);
      say(failures.length <= toldMax ? textOf(error) : (error as Error).message.slice(0, 200));
      const further = ` --calls ${calls}${plant === undefined ? '' : ` --plant '${plant}'`}`;
      say(`npm run simulate -- --seed ${seed}${further}`);
      if (wanted.shrink) say(`npm run simulate -- --trace --plan '${JSON.stringify(shrink(life))}'`);
      if (wanted.expected?.includes(judge)) {
        say(`found by ${judge} with seed ${seed} after ${cpuSeconds(cpu)} CPU s`);
        return 0;
      }
    }
  }
  say(
    `${count} lives, ${failures.length} failed; ${cpuSeconds(cpu)} CPU s for ${Math.round(simulatedMs / 1_000)} simulated s`,
  );
  return failures.length === 0 && plant === undefined ? 0 : 1;
}

function cpuSeconds(since: NodeJS.CpuUsage): string {
  const { user, system } = process.cpuUsage(since);
  return ((user + system) / 1e6).toFixed(1);
}

/** With its causes, cut where a history would go on for pages. */
function textOf(error: unknown): string {
  const { message, stack = '', cause } = error as Error;
  const places = stack.slice(stack.indexOf('\n    at')).split('\n').slice(0, 6).join('\n');
  const text = `${message.slice(0, 1_000)}${places}`;
  return cause === undefined ? text : `${text}\n${textOf(cause)}`;
}

function say(text: string): void {
  process.stdout.write(`${text}\n`);
}
