/**
 * Measures the cost of metrics. Alternates puts on a cluster that is not scraped with puts on a cluster with `--metrics
 * extensive` whose three endpoints are scraped every second.
 *
 * Run: node dist/bench/metrics.js [pairs] [seconds per phase] [puts outstanding]
 *
 * Prints the median ratios of the throughput and of the server's CPU time per put. The latter is more reliable on a
 * busy machine.
 */

import { cpuMicros } from '../src/load/processes.js';
import { requestTemplate } from '../src/load/request-templates.js';
import { createKeyGenerator, runUnaryLoad } from '../src/load/unary-load.js';
import { type Subject, startSubject } from '../test/support/subject.js';
import { median } from './samples.js';

const [pairs = 6, seconds = 4, outstanding = 100] = process.argv.slice(2, 5).map(Number);
const SCRAPE_EVERY_MS = 1_000;

interface Phase {
  readonly perSecond: number;
  readonly microsPerPut: number;
}

async function phase(subject: Subject): Promise<Phase> {
  const before = cpuMicros(subject.pids) ?? 0;
  const { requests, perSecond } = await runUnaryLoad({
    endpoints: subject.endpoints,
    templates: [requestTemplate('put', {})],
    nextKey: createKeyGenerator('random', 100_000),
    outstanding,
    seconds,
  });
  return { perSecond, microsPerPut: ((cpuMicros(subject.pids) ?? 0) - before) / requests };
}

/** Scrapes all endpoints periodically. Returns a function that stops it. */
function scrapeEach(subject: Subject): () => void {
  const timer = setInterval(() => {
    for (const endpoint of subject.endpoints) {
      fetch(`http://${endpoint}/metrics`).then(
        response => response.arrayBuffer(),
        () => undefined,
      );
    }
  }, SCRAPE_EVERY_MS);
  return () => clearInterval(timer);
}

const quiet = await startSubject('kvorum', { members: 3 });
const watched = await startSubject('kvorum', { members: 3, kvorumFlags: ['--metrics', 'extensive'] });
await phase(quiet);
await phase(watched);
const speeds: number[] = [];
const costs: number[] = [];
for (let pair = 1; pair <= pairs; pair++) {
  // Alternate the order, because the second phase runs on a warmer machine.
  const early = pair % 2 === 0 ? await phase(quiet) : undefined;
  const stop = scrapeEach(watched);
  const scraped = await phase(watched);
  stop();
  const without = early ?? (await phase(quiet));
  speeds.push(scraped.perSecond / without.perSecond);
  costs.push(scraped.microsPerPut / without.microsPerPut);
  const text = ({ perSecond, microsPerPut }: Phase) =>
    `${Math.round(perSecond)} puts/s, ${microsPerPut.toFixed(1)} us each`;
  console.log(`${pair}  not scraped ${text(without)}  |  scraped, extensive ${text(scraped)}`);
}
console.log(`median ratio: throughput ${median(speeds).toFixed(3)}, CPU time per put ${median(costs).toFixed(3)}`);
await Promise.all([quiet.stop(), watched.stop()]);
