/** A client whose streams can be disconnected until the test reconnects them. Unary calls are not affected. */
import { type EtcdClient, EtcdError, GrpcCode } from 'kvorum';
import type { Channel, ClientStream, StreamListener } from '../../src/client/channel.js';
import { withChannel } from './servers.js';

interface DisconnectableClient {
  readonly client: EtcdClient;
  /** Ends every stream with Unavailable. New streams wait for `reconnect`. */
  disconnect(): void;
  /** Opens the streams that are waiting. */
  reconnect(): void;
}

interface TrackedStream {
  readonly listener: StreamListener;
  stream: ClientStream | undefined;
  open(): void;
}

export function createDisconnectableClient(inner: EtcdClient): DisconnectableClient {
  const { channel } = inner;
  const streams = new Set<TrackedStream>();
  let isDisconnected = false;
  const disconnectable: Channel = {
    unary: (method, request, options) => channel.unary(method, request, options),
    stream: (method, listener, options) => {
      const pending: ((stream: ClientStream) => void)[] = [];
      const entry: TrackedStream = {
        listener,
        stream: undefined,
        open: () => {
          entry.stream = channel.stream(method, listener, options);
          for (const apply of pending) apply(entry.stream);
        },
      };
      const apply = (action: (stream: ClientStream) => void): void => {
        if (entry.stream === undefined) pending.push(action);
        else action(entry.stream);
      };
      streams.add(entry);
      if (!isDisconnected) entry.open();
      return {
        send: request => {
          const copy = request.slice();
          apply(stream => stream.send(copy));
        },
        halfClose: () => apply(stream => stream.halfClose()),
        cancel: () => {
          streams.delete(entry);
          apply(stream => stream.cancel());
        },
        pause: () => apply(stream => stream.pause()),
        resume: () => apply(stream => stream.resume()),
      };
    },
  };
  const disconnect = (): void => {
    isDisconnected = true;
    for (const entry of [...streams]) {
      streams.delete(entry);
      entry.stream?.cancel();
      entry.listener.end(new EtcdError(GrpcCode.Unavailable, 'disconnected'));
    }
  };
  const reconnect = (): void => {
    isDisconnected = false;
    for (const entry of streams) if (entry.stream === undefined) entry.open();
  };
  return { client: withChannel(inner, disconnectable), disconnect, reconnect };
}
