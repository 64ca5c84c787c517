/** Reports the requests of a channel: its unary calls, and the messages that the client sends on its streams. */
import type { Channel, StreamListener } from '../client/channel.js';

/** The callbacks of {@link observeRequests}. */
export interface RequestObserver {
  /** Called before a request is sent. */
  onRequest(): void;
  /** Called before a call or stream starts. The returned function is called once, when it has ended. */
  onOpen?(): () => void;
}

/** Returns a channel that passes everything on to `inner`, and reports it to `observer`. */
export function observeRequests(inner: Channel, observer: RequestObserver): Channel {
  return {
    ...inner,
    unary(method, request, options) {
      const onEnd = observer.onOpen?.();
      observer.onRequest();
      const response = inner.unary(method, request, options);
      if (onEnd !== undefined) response.then(onEnd, onEnd);
      return response;
    },
    stream(method, listener, options) {
      let onEnd = observer.onOpen?.();
      const end = (): void => {
        onEnd?.();
        onEnd = undefined;
      };
      const responses: StreamListener = {
        message: response => listener.message(response),
        end: error => {
          end();
          listener.end(error);
        },
      };
      const stream = inner.stream(method, responses, options);
      return {
        send: request => {
          observer.onRequest();
          stream.send(request);
        },
        halfClose: () => stream.halfClose(),
        cancel: () => {
          end();
          stream.cancel();
        },
        pause: () => stream.pause(),
        resume: () => stream.resume(),
      };
    },
  };
}
