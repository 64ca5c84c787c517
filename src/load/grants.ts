/** Grants `leases` leases, each exactly once, with one connection per endpoint. Their ids come from `leaseIdOf`. */
import { LoadConnection } from './connection.js';
import { grantTemplate } from './request-templates.js';
import { createDeferred, openAll } from './waiting.js';

const GRANTS_IN_FLIGHT = 500;

/** Grants all leases and resolves with the grants per second. Rejects if a grant fails. */
export async function grantLeases(endpoints: readonly string[], leases: number, ttlSeconds: number): Promise<number> {
  const done = createDeferred();
  let started = 0;
  let ended = 0;
  const fromMs = performance.now();
  const open = endpoints.slice(0, leases).map((endpoint, position, used) =>
    LoadConnection.open({
      endpoint,
      templates: [grantTemplate(ttlSeconds)],
      calls: Math.floor(leases / used.length) + (position < leases % used.length ? 1 : 0),
      nextKey: () => started++,
      finished: status => {
        if (status !== 0) done.reject(new Error(`a grant failed with status ${status}`));
        if (++ended === leases) done.resolve();
      },
      failed: done.reject,
    }),
  );
  const connections = await openAll(open);
  for (const connection of connections) connection.run(Math.ceil(GRANTS_IN_FLIGHT / open.length));
  try {
    await done.promise;
  } finally {
    for (const connection of connections) connection.close();
  }
  const seconds = (performance.now() - fromMs) / 1000;
  return leases / seconds;
}
