/** Imitates how `etcd grpc-proxy` creates watches: each watcher keeps its own order, but they overtake each other. */

import type { Prng } from '../../../src/base/prng.js';
import type { Channel, StreamListener } from '../../../src/client/channel.js';
import type { Clock } from '../../../src/runtime/clock.js';
import { Method } from '../../../src/wire/methods.js';
import { decode, encode } from '../../../src/wire/schema.js';
import { filterRequests } from './filter-requests.js';

const CREATE_DELAY_MS_MAX = 20;

/** Returns `server` behind a proxy. An older proxy `ignoresIds` that clients propose. */
export function behindGrpcProxy(server: Channel, clock: Clock, prng: Prng, ignoresIds: boolean): Channel {
  return {
    unary: (method, request) => server.unary(method, request),
    stream(method, listener, options) {
      // Without hints, a range stream reports its revision last, as in etcd.
      if (method !== Method.Watch) return server.stream(method, listener, { ...options, hints: undefined });
      const stream = server.stream(method, delayCreations(listener, clock, prng), options);
      return filterRequests(stream, request => {
        const { create_request: create } = decode('etcdserverpb.WatchRequest', request);
        if (create === undefined || !ignoresIds) return request;
        return encode('etcdserverpb.WatchRequest', { create_request: { ...create, watch_id: 0 } });
      });
    },
  };
}

function delayCreations(listener: StreamListener, clock: Clock, prng: Prng): StreamListener {
  const held = new Map<bigint, Uint8Array[]>();
  return {
    message(bytes) {
      const { created, canceled, watch_id: id } = decode('etcdserverpb.WatchResponse', bytes);
      if (held.has(id)) return void held.get(id)!.push(bytes);
      // A rejection is sent at once.
      if (!created || canceled) return listener.message(bytes);
      held.set(id, [bytes]);
      clock.setTimeout(() => {
        for (const response of held.get(id)!) listener.message(response);
        held.delete(id);
      }, prng.nextFloat() * CREATE_DELAY_MS_MAX);
    },
    end: error => listener.end(error),
  };
}
