/** Ports that a test expects to be free after it has closed their listeners. */
import type { TestContext } from 'node:test';
import { reservePort } from '../../src/runtime/port-reservation.js';

/** Keeps the clusters of parallel tests from choosing the port of `url` until the test ends. Returns the port. */
export async function reservePortOf(t: TestContext, url = ''): Promise<number> {
  const port = Number(new URL(url).port);
  const reservation = await reservePort(port);
  t.after(() => reservation?.release());
  return port;
}
