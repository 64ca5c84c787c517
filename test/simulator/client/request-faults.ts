/** Faults of single requests at a server that is otherwise healthy. */
import type { Channel, StreamListener } from '../../../src/client/channel.js';
import { errorFromCode } from '../../../src/client/errors.js';
import { type Clock, sleep } from '../../../src/runtime/clock.js';
import { EtcdErrorCode } from '../../../src/wire/errors.js';
import { Method } from '../../../src/wire/methods.js';
import { encode } from '../../../src/wire/schema.js';

/** The key whose puts and reads take `SLOW_RESPONSE_MS`. */
export const SLOW_KEY = 'slow-key';
const SLOW_RESPONSE_MS = 2_000;
const WATCH_DELAY_MS = 300;

/** What a range stream does in place of its next message. */
export type ChunkFault = 'fail' | 'stall' | undefined;

export function withRequestFaults(server: Channel, clock: Clock, nextChunkFault: () => ChunkFault): Channel {
  return {
    async unary(method, request) {
      const response = await server.unary(method, request);
      if (Buffer.from(request).includes(SLOW_KEY)) await sleep(clock, SLOW_RESPONSE_MS);
      return response;
    },
    stream(method, listener, options) {
      if (method !== Method.KvRangeStream) return server.stream(method, listener, options);
      const faulty: StreamListener = {
        message(bytes) {
          const fault = nextChunkFault();
          if (fault === undefined) return listener.message(bytes);
          stream.cancel();
          if (fault === 'fail') listener.end(errorFromCode(EtcdErrorCode.LeaderChanged));
        },
        end: error => listener.end(error),
      };
      const stream = server.stream(method, faulty, options);
      return stream;
    },
  };
}

/** Makes `server` report an etcd version. */
export function withVersion(server: Channel, version: string): Channel {
  const status = encode('etcdserverpb.StatusResponse', { version });
  return {
    ...server,
    unary: (method, request) => (method === Method.Status ? Promise.resolve(status) : server.unary(method, request)),
  };
}

/** Delays the responses of watch streams, so that later reads overtake their events. */
export function withLateWatches(server: Channel, clock: Clock): Channel {
  return {
    ...server,
    stream(method, listener, options) {
      if (method !== Method.Watch) return server.stream(method, listener, options);
      const queue: (() => void)[] = [];
      const delay = (deliver: () => void): void => {
        queue.push(deliver);
        clock.setTimeout(() => queue.shift()?.(), WATCH_DELAY_MS);
      };
      const late: StreamListener = {
        message: bytes => delay(() => listener.message(bytes)),
        end: error => delay(() => listener.end(error)),
      };
      return server.stream(method, late, options);
    },
  };
}
