/** Waits for metrics. */
import type { ClusterMember } from 'kvorum';
import { type Exposition, scrape } from '../../support/exposition.js';
import { eventually } from '../../support/wait.js';

/** Scrapes until `isWanted` accepts the value of a series. Members publish some gauges only once per tick. */
export async function waitForMetric(
  { endpoint }: ClusterMember,
  name: string,
  isWanted: (value: number) => boolean,
): Promise<Exposition> {
  let found: Exposition | undefined;
  const read = async () => {
    found = await scrape(endpoint);
    return { name, value: found.value(name) };
  };
  await eventually(read, ({ value }) => isWanted(value));
  return found as Exposition;
}
