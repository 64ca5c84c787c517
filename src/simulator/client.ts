/** The real client, connected to a simulated member for the duration of a run. */
import type { Channel, ClientStream } from '../client/channel.js';
import { ClosedError, createClient, type EtcdClient } from '../client/client.js';
import { defer } from '../runtime/clock.js';
import { originRun, type RunContext } from './node/context.js';

const noop = (): void => {};
const INERT_STREAM: ClientStream = { send: noop, halfClose: noop, cancel: noop, pause: noop, resume: noop };

/**
 * Returns a client that uses `inner` until the run ends.
 *
 * What the scenario leaves pending at the end of the run never settles: a background loop would take an error as a
 * reason to retry, on the real clock. Later calls by other code, such as a test's clean-up, reject with ClosedError.
 */
export function createSimulatedClient(run: RunContext, inner: Channel): EtcdClient {
  const channel: Channel = {
    ...inner,
    unary(method, request, options) {
      if (!run.hasEnded) return untilEnd(run, inner.unary(method, request, options));
      return originRun() === run ? new Promise(noop) : Promise.reject(new ClosedError());
    },
    stream(method, listener, options) {
      if (run.hasEnded) {
        if (originRun() !== run) defer(() => listener.end(new ClosedError()));
        return INERT_STREAM;
      }
      const whileRunning: typeof listener = {
        message: response => run.hasEnded || listener.message(response),
        end: error => run.hasEnded || listener.end(error),
      };
      return inner.stream(method, whileRunning, options);
    },
  };
  return createClient(channel);
}

/** Settles like `work`, unless the run has ended by then. */
export function untilEnd<Value>(run: RunContext, work: Promise<Value>): Promise<Value> {
  return new Promise((resolve, reject) => {
    work.then(
      value => run.hasEnded || resolve(value),
      error => run.hasEnded || reject(error),
    );
  });
}
