/** Lets a simulated server or proxy change the requests of a stream. */
import type { ClientStream } from '../../../src/client/channel.js';

/** Returns a stream that sends the result of `filter` in place of each request, or nothing if it is undefined. */
export function filterRequests(
  stream: ClientStream,
  filter: (request: Uint8Array) => Uint8Array | undefined,
): ClientStream {
  let hasSent = false;
  return {
    send(request) {
      const filtered = filter(request);
      hasSent ||= filtered !== undefined;
      if (filtered !== undefined) stream.send(filtered);
    },
    halfClose: () => hasSent && stream.halfClose(),
    cancel: () => stream.cancel(),
    pause: () => stream.pause(),
    resume: () => stream.resume(),
  };
}
