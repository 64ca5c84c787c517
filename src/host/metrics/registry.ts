/**
 * /metrics of one endpoint: its own metric families, then those of the process. Loaded by the first scrape.
 *
 *     families (cells in shared memory, plain numbers) --text--,
 *     process families (prom-client) ------------------text----+--> one response
 *
 * With a registry of prom-client for each endpoint, the same text would take longer (text.ts). As in prom-client, two
 * families must not have the same name.
 */
import { assert } from '../../base/assert.js';
import { realClock } from '../../runtime/real-clock.js';
import { endpointFamilies } from './endpoint-families.js';
import { grpcFamilies } from './grpc-families.js';
import { healthFamilies } from './health-families.js';
import { memberFamilies } from './member-families.js';
import { peerFamilies } from './peer-families.js';
import { contentType, processText } from './process.js';
import type { MetricsSource } from './source.js';
import { type Family, scalarFamily } from './text.js';

/** The response to a scrape. */
export interface Scrape {
  readonly contentType: string;
  readonly text: string;
}

export class EndpointRegistry {
  readonly #families: readonly Family[];
  #lastSeconds = 0;

  constructor(source: MetricsSource) {
    this.#families = [
      ...endpointFamilies(source),
      ...memberFamilies(source.member),
      ...peerFamilies(source.member),
      ...grpcFamilies(source.grpc),
      ...healthFamilies(source.health),
      scalarFamily('gauge', 'kvorum_scrape_duration_seconds', 'The duration of the previous scrape.', sink =>
        sink.series([], this.#lastSeconds),
      ),
    ];
    const names = new Set(this.#families.map(({ name }) => name));
    assert(names.size === this.#families.length, 'metric family names are unique');
  }

  async scrape(): Promise<Scrape> {
    const ofProcess = await processText();
    const beganMs = realClock.nowMs();
    const own = this.#families.map(family => family.text()).join('\n');
    this.#lastSeconds = (realClock.nowMs() - beganMs) / 1_000;
    return { contentType, text: `${own}\n${ofProcess}` };
  }
}
