/** `kvorum migrate --live --to URL,…`: runs the mirror until a signal stops it. */
import { EtcdError } from '../../../client/client.js';
import { connectTo, type Server } from '../../connect/server.js';
import type { Printer } from '../../terminal/printer.js';
import { migrationError } from './errors.js';
import { type MirrorOptions, mirror } from './mirror.js';

/** Resolves after `options.stop` was aborted, when both clusters have been compared. */
export async function keepUpToDate(
  from: Server,
  to: Server,
  options: Pick<MirrorOptions, 'mayOverwrite' | 'snapshotRevision' | 'stop'>,
  print: Printer,
): Promise<void> {
  const source = connectTo(from);
  const target = connectTo(to);
  const log = (line: string): void => print.error(`${line}\n`);
  options.stop.addEventListener('abort', () =>
    log('catching up, then comparing both clusters; a second signal exits immediately'),
  );
  try {
    const { revision, sourceRevision } = await mirror({ ...options, source, target, log });
    if (sourceRevision > revision) {
      log(
        `warning: the source has moved on to revision ${sourceRevision}, and changes after ${revision} were not ` +
          'copied; if clients still write there, stop them and run this command again with --overwrite',
      );
    }
    print.out(`${to.endpoints.join(',')} has everything up to revision ${revision}; start the clients there\n`);
  } catch (error) {
    throw error instanceof EtcdError ? migrationError(`migrate --live: ${error.message}`) : error;
  } finally {
    source.close();
    target.close();
  }
}
