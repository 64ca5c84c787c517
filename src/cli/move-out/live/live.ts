/**
 * `kvorum move-out --live --to URL,…`: the mirror as a command, which a signal ends in order.
 */
import { EtcdError } from '../../../client/client.js';
import { StartError } from '../../../host/start-error.js';
import type { Printer } from '../../arguments.js';
import { connectTo, type Server } from '../../server.js';
import { mirror } from './mirror.js';

const signals = ['SIGINT', 'SIGTERM'] as const;

/** Resolves after the first signal, once the target has all that the source had by then; the second one ends it. */
export async function keepUpToDate(from: Server, to: Server, mayOverwrite: boolean, print: Printer): Promise<void> {
  const source = connectTo(from);
  const target = connectTo(to);
  const ending = new AbortController();
  const tell = (line: string): void => print.error(`${line}\n`);
  const onSignal = (): void => {
    for (const signal of signals) process.off(signal, onSignal);
    tell('catching up, then it ends; once more ends it at once');
    ending.abort();
  };
  for (const signal of signals) process.on(signal, onSignal);
  try {
    const revision = await mirror({ source, target, ending: ending.signal, mayOverwrite, tell });
    print.out(`${to.endpoints.join(',')} has everything up to revision ${revision}; let the clients begin there\n`);
  } catch (error) {
    if (error instanceof EtcdError) throw new StartError('KVORUM_COMMAND_FAILED', `move-out --live: ${error.message}`);
    throw error;
  } finally {
    for (const signal of signals) process.off(signal, onSignal);
    source.close();
    target.close();
  }
}
