/** Ports that a test expects to be free after it has closed their listeners. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { reservePort } from '../../src/runtime/port-reservation.js';
import { temporaryDirectory } from './directory.js';

const prefix = join(temporaryDirectory(), 'port-');

/** The module that a worker imports, so that its clusters may take the ports of {@link reservePortOf}. */
export const OWN_RESERVATIONS = `${import.meta.resolve('./own-reservations.js')}?${new URLSearchParams({ prefix })}`;

/** The variables with the same effect on a child process. */
export const OWN_RESERVATIONS_ENV = { NODE_OPTIONS: `${process.env.NODE_OPTIONS ?? ''} --import=${OWN_RESERVATIONS}` };

await import(OWN_RESERVATIONS);

/** Keeps the clusters of other test files from choosing the port of `url` until the test ends. Returns the port. */
export async function reservePortOf(t: TestContext, url = ''): Promise<number> {
  const port = Number(new URL(url).port);
  const reservation = await reservePort(port);
  t.after(() => reservation?.release());
  writeFileSync(`${prefix}${port}`, '');
  return port;
}
