/** `kvorum migrate --live --to URL,…`: runs the mirror until a signal stops it. */
import { EtcdError } from '../../../client/client.js';
import { connectTo, type Server } from '../../connect/server.js';
import type { Printer } from '../../terminal/printer.js';
import { migrationError } from './errors.js';
import { type MirrorOptions, mirror } from './mirror.js';

/** Long enough to notice a forgotten client that writes once per second. */
const QUIET_MS = 2_000;

/** Resolves after `options.stop` was aborted, if both clusters are equal. Rejects with StartError. */
export async function keepUpToDate(
  from: Server,
  to: Server,
  options: Pick<MirrorOptions, 'mayOverwrite' | 'comparesAuth' | 'snapshotRevision' | 'stop'>,
  print: Printer,
): Promise<void> {
  const source = connectTo(from);
  const target = connectTo(to);
  const log = (line: string): void => print.error(`${line}\n`);
  options.stop.addEventListener('abort', () =>
    log('catching up, then comparing both clusters; a second signal exits immediately'),
  );
  try {
    const revision = await mirror({ ...options, source, target, quietMs: QUIET_MS, log });
    print.out(`${to.endpoints.join(',')} has everything up to revision ${revision}; start the clients there\n`);
  } catch (error) {
    throw error instanceof EtcdError ? migrationError(`migrate --live: ${error.message}`) : error;
  } finally {
    source.close();
    target.close();
  }
}
