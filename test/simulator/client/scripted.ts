/** Helpers for tests that give the simulated client one exact sequence of faults. */
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { type TestContext, test } from 'node:test';
import type { Channel } from '../../../src/client/channel.js';
import { errorFromCode } from '../../../src/client/errors.js';
import { EtcdErrorCode } from '../../../src/wire/errors.js';
import { Method } from '../../../src/wire/methods.js';
import { decode } from '../../../src/wire/schema.js';
import type { SimulatedNetwork } from './network.js';
import { runScenario } from './run.js';
import type { World } from './world.js';

/** Registers a test that runs in virtual time. */
export function scenario(title: string, run: (world: World, t: TestContext) => Promise<void>): void {
  test(title, async t => void (await runScenario(world => run(world, t))));
}

/** Replaces methods of all servers of a client. */
export function wrapServers({ links }: SimulatedNetwork, wrap: (server: Channel) => Partial<Channel>): void {
  for (const link of links) {
    const { server } = link;
    link.server = token => ({ ...server(token), ...wrap(server(token)) });
  }
}

/** Makes the servers fail the health checks that precede a timeout, as members without a quorum do. */
export function failHealthChecks(network: SimulatedNetwork): void {
  wrapServers(network, server => ({
    unary: (method, request) =>
      isHealthCheck(request) ? Promise.reject(errorFromCode(EtcdErrorCode.NoLeader)) : server.unary(method, request),
  }));
}

export function isHealthCheck(request: Uint8Array): boolean {
  return Buffer.from(request).includes('health');
}

/** Records the Range requests and the range streams that reach the servers of a client. */
export function recordReads(network: SimulatedNetwork) {
  const reads = { keys: 0, ranges: 0, streams: 0 };
  wrapServers(network, server => ({
    unary(method, request) {
      if (method === Method.KvRange)
        reads[decode('etcdserverpb.RangeRequest', request).range_end.length > 0 ? 'ranges' : 'keys'] += 1;
      return server.unary(method, request);
    },
    stream(method, listener, options) {
      if (method === Method.KvRangeStream) reads.streams += 1;
      return server.stream(method, listener, options);
    },
  }));
  return reads;
}

/** Ends the connections of a client and refuses new ones. Returns the function that accepts them again. */
export function disconnect({ links }: SimulatedNetwork): () => void {
  for (const link of links) {
    link.refuses = true;
    for (const connection of [...link.connections]) connection.reset();
  }
  return () => {
    for (const link of links) link.refuses = false;
  };
}

/** Returns the controls that hold back the responses of the watch streams that a client opens from now on. */
export function gateWatches(network: SimulatedNetwork): { hold(): void; release(): void } {
  let held: (() => void)[] | undefined;
  wrapServers(network, server => ({
    stream(method, listener, options) {
      if (method !== Method.Watch || held !== undefined) return server.stream(method, listener, options);
      const message = (bytes: Uint8Array) => held?.push(() => listener.message(bytes)) ?? listener.message(bytes);
      return server.stream(method, { ...listener, message }, options);
    },
  }));
  return {
    hold() {
      held = [];
    },
    release() {
      for (const deliver of held ?? []) deliver();
      held = undefined;
    },
  };
}

/** Collects the messages of a diagnostics channel until the test ends. */
export function collect(t: TestContext, name: string): Record<string, unknown>[] {
  const messages: Record<string, unknown>[] = [];
  const onMessage = (message: unknown) => messages.push(message as Record<string, unknown>);
  subscribe(`kvorum:client:${name}`, onMessage);
  t.after(() => void unsubscribe(`kvorum:client:${name}`, onMessage));
  return messages;
}
