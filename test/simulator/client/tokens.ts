/** Imitates etcd's authentication with JWTs: a login needs a quorum, and a token expires even while it is in use. */
import type { Channel } from '../../../src/client/channel.js';
import { errorFromCode } from '../../../src/client/errors.js';
import type { Clock } from '../../../src/runtime/clock.js';
import { EtcdErrorCode } from '../../../src/wire/errors.js';
import { Method } from '../../../src/wire/methods.js';
import { decode, encode } from '../../../src/wire/schema.js';
import { filterRequests } from './filter-requests.js';

export const CREDENTIALS = { username: 'ann', password: 'secret-password' };
const TOKEN_PREFIX = 'secret-token.';

const INVALID_TOKEN = errorFromCode(EtcdErrorCode.InvalidAuthToken);
const REJECTED_WATCH = encode('etcdserverpb.WatchResponse', {
  watch_id: -1,
  created: true,
  canceled: true,
  cancel_reason: `rpc error: code = Unauthenticated desc = ${INVALID_TOKEN.message}`,
});
const LINEARIZABLE_READ = encode('etcdserverpb.RangeRequest', { key: Uint8Array.of(1) });

/** Returns `server` as a call with `token` sees it. */
export function checkingToken(server: Channel, clock: Clock, ttlMs: number, token: string): Channel {
  const isValid = (): boolean => clock.nowMs() < Number(token.slice(TOKEN_PREFIX.length));
  return {
    async unary(method, request) {
      if (method !== Method.Authenticate)
        return isValid() ? server.unary(method, request) : Promise.reject(INVALID_TOKEN);
      await server.unary(Method.KvRange, LINEARIZABLE_READ);
      return encode('etcdserverpb.AuthenticateResponse', { token: `${TOKEN_PREFIX}${clock.nowMs() + ttlMs}` });
    },
    stream: (method, listener, options) =>
      filterRequests(server.stream(method, listener, options), request => {
        if (isValid() || method === Method.LeaseKeepAlive) return request;
        if (method !== Method.Watch) return void listener.end(INVALID_TOKEN);
        const { create_request: create } = decode('etcdserverpb.WatchRequest', request);
        return create === undefined || create.start_revision < 0n ? request : void listener.message(REJECTED_WATCH);
      }),
  };
}
