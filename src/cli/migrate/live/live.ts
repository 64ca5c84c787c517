/** `kvorum migrate --live --to URL,…`: runs the mirror until a signal stops it. */
import { EtcdError } from '../../../client/client.js';
import { connectTo, type Server } from '../../connect/server.js';
import type { Printer } from '../../terminal/printer.js';
import { migrationError } from './errors.js';
import { type MirrorOptions, mirror } from './mirror.js';

const SIGNALS = ['SIGINT', 'SIGTERM'] as const;

/** Resolves after the first signal, when both clusters have been compared. A second signal kills the process. */
export async function keepUpToDate(
  from: Server,
  to: Server,
  options: Pick<MirrorOptions, 'mayOverwrite' | 'snapshotRevision'>,
  print: Printer,
): Promise<void> {
  const source = connectTo(from);
  const target = connectTo(to);
  const stop = new AbortController();
  const log = (line: string): void => print.error(`${line}\n`);
  const onSignal = (): void => {
    for (const signal of SIGNALS) process.off(signal, onSignal);
    log('catching up, then comparing both clusters; a second signal exits immediately');
    stop.abort();
  };
  for (const signal of SIGNALS) process.on(signal, onSignal);
  try {
    const { revision, sourceRevision } = await mirror({ ...options, source, target, stop: stop.signal, log });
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
    for (const signal of SIGNALS) process.off(signal, onSignal);
    source.close();
    target.close();
  }
}
