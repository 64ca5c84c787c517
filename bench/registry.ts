/**
 * Measures how long a scrape of an application's registry with three members takes on the main thread.
 *
 * Run: node dist/bench/registry.js [scrapes]
 */
import { startCluster } from 'kvorum';
import { Registry } from 'prom-client';
import { median } from './samples.js';

const [scrapes = 200] = process.argv.slice(2, 3).map(Number);

const registry = new Registry();
await using cluster = await startCluster({ metricsRegistry: registry });
await cluster.client().put('key', 'value');
const durationsMs: number[] = [];
let text = '';
for (let scrape = 0; scrape < scrapes; scrape++) {
  const beganMs = performance.now();
  text = await registry.metrics();
  durationsMs.push(performance.now() - beganMs);
}
console.log(`${text.match(/^\w/gm)?.length} series, median ${median(durationsMs).toFixed(1)} ms per scrape`);
