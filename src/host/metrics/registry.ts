/**
 * /metrics of one endpoint: its own metric families, then those of the process. Loaded by the first scrape.
 *
 *     families (cells in shared memory, plain numbers) --text--,
 *     process families (prom-client) ------------------text----+--> one response
 *
 * With a registry of prom-client for each endpoint, the same text would take longer (text.ts).
 */
import { realClock } from '../../runtime/real-clock.js';
import { createFamilies } from './families.js';
import { contentType, processText } from './process.js';
import type { MetricsSource } from './source.js';
import type { Family } from './text.js';

/** The response to a scrape. */
export interface Scrape {
  readonly contentType: string;
  readonly text: string;
}

export class EndpointRegistry {
  readonly #families: readonly Family[];
  #lastSeconds = 0;

  constructor(source: MetricsSource) {
    this.#families = createFamilies(source, () => this.#lastSeconds);
  }

  async scrape(): Promise<Scrape> {
    const ofProcess = await processText();
    const beganMs = realClock.nowMs();
    const own = this.#families.map(family => family.text()).join('\n');
    this.#lastSeconds = (realClock.nowMs() - beganMs) / 1_000;
    return { contentType, text: `${own}\n${ofProcess}` };
  }
}
