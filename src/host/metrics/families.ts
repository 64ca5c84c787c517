/** The metric families of one member, without those of the process. As in prom-client, their names are unique. */
import { assert } from '../../base/assert.js';
import { BACKUP_FAMILIES } from './backup-families.js';
import { endpointFamilies } from './endpoint-families.js';
import { grpcFamilies } from './grpc-families.js';
import { healthFamilies } from './health-families.js';
import { memberFamilies } from './member-families.js';
import { peerFamilies } from './peer-families.js';
import type { MetricsSource } from './source.js';
import { type Family, scalarFamily } from './text.js';

/** Returns the families that read `source`. `scrapeSeconds` returns the duration of the previous scrape. */
export function createFamilies(source: MetricsSource, scrapeSeconds: () => number): Family[] {
  const families = [
    ...endpointFamilies(source),
    ...memberFamilies(source.member),
    ...peerFamilies(source.member),
    ...grpcFamilies(source.grpc),
    ...healthFamilies(source.health),
    ...BACKUP_FAMILIES,
    scalarFamily('gauge', 'kvorum_scrape_duration_seconds', 'The duration of the previous scrape.', sink =>
      sink.series([], scrapeSeconds()),
    ),
  ];
  assert(new Set(families.map(({ name }) => name)).size === families.length, 'metric family names are unique');
  return families;
}
