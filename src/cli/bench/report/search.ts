/** The part of a report that says what `--rate max` has tried and found. */
import { plural } from '../../../base/prose.js';
import { countErrors, nounOf } from '../method.js';
import { count } from '../numbers.js';
import { concludeSearch, findHighestPass, nameTrial } from '../search.js';
import type { BenchReport } from './report.js';
import { createComparisonTable, describeUnit, type Fact, formatLatency, type Table } from './tables.js';

/** Returns the statements about one side's search. `load` is the unit of its rates, such as `durable writes/s`. */
export function summarizeSearch(report: BenchReport, side: number, load: string) {
  const { clusters, plan } = report;
  const { criteria, causes } = report.verdicts![side]!;
  const trials = report.trials![side]!;
  const { maxRate, shown, miss } = concludeSearch(trials);
  const subject = clusters.length > 1 ? ` of ${clusters[side]!.name}` : '';
  const missed = `${miss.rate === undefined ? 'with' : 'at'} ${nameTrial(miss.rate)}, ${miss.shortfalls.join(', ')}`;
  const failed = [...report.warmUps[side]!, ...trials].reduce((sum, outcome) => sum + countErrors(outcome), 0);
  const common: Fact[] = [
    ...(failed > 0 ? [['errors', `${plural(failed, nounOf(plan))} failed during the search`] as const] : []),
    ['criteria', `for ${count(plan.seconds)} s: ${criteria}`],
  ];
  const phases = createTrialTable(report, side);
  if (maxRate !== null) {
    const headline = `Maximum rate${subject}: ${count(maxRate)} ${load}, p99 ${formatLatency(shown, 'p99')}`;
    const limits = causes.map(({ evidence }): Fact => ['limit', evidence]);
    return { headline, facts: [['missed', missed] as const, ...limits, ...common], phases };
  }
  const passed = findHighestPass(trials);
  const facts: Fact[] = [
    ...causes.flatMap(({ kind, evidence, nextStep }): Fact[] => [
      ['cause', evidence],
      ['next', kind === 'quota' ? `lower --seconds, ${nextStep}` : nextStep],
    ]),
    ...(passed > 0 ? [['passed', `${count(passed)} ${load}, before the search had to end`] as const] : []),
  ];
  return { headline: `No maximum rate${subject}: ${missed}`, facts: [...facts, ...common], phases };
}

/** Returns the comparison of two sides, if both have a maximum. */
export function compareMaxRates({ clusters, verdicts = [] }: BenchReport): Table[] {
  const rates = verdicts.flatMap(({ maxRate }) => maxRate ?? []);
  const sides = clusters.map(({ name }) => name);
  if (rates.length < 2) return [];
  return [createComparisonTable('figure', sides, [{ row: 'maximum rate', unit: '/s', pairs: [rates] }])];
}

function createTrialTable(report: BenchReport, side: number): Table {
  const warmUps = report.warmUps[side]!.map(outcome => ({ name: 'warm-up', outcome, result: '-' }));
  const trials = report.trials![side]!.map(outcome => {
    const { rate, shortfalls } = outcome;
    const passed = rate === undefined ? 'nothing failed' : 'passed';
    return {
      name: nameTrial(rate),
      outcome,
      result: shortfalls.length > 0 ? `missed: ${shortfalls.join(', ')}` : passed,
    };
  });
  const rows = [...warmUps, ...trials].map(({ name, outcome, result }) => [
    name,
    `${outcome.seconds.toFixed(1)} s`,
    count(outcome.perSecond),
    formatLatency(outcome, 'p99'),
    result,
  ]);
  return { head: ['trial', 'time', `${describeUnit(report)}/s`, 'p99', 'result'], rows, textColumns: [0, 4] };
}
