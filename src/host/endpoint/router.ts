/**
 * Routes the calls of etcd's API to a member, from network clients (member-service.ts) and from clients in this process
 * (in-process.ts).
 *
 *     routeCall -> interceptor, while a rule or trace needs it -> the member's ring, or a service of the host
 *
 * The bytes of a request go to the member unchanged, with the client's identity; the main thread decodes them only
 * for rules and traces (intercept/), and once a request has been slow (slow-log/).
 *
 * The host itself serves health checks, which are about the server and not the store; locks and elections, which use
 * the member's own calls; snapshots, which a task thread encodes; and calls with a password, which another thread
 * hashes or compares.
 */
import { EMPTY_BYTES } from '../../base/bytes.js';
import { EtcdError } from '../../client/channel.js';
import { createClient } from '../../client/client.js';
import { keepAliveUntil } from '../../runtime/hold-process.js';
import { sharedClockMs } from '../../transport/clock.js';
import { Method, type MethodInfo, MethodKind } from '../../wire/methods.js';
import { REVISION_FIRST_METADATA } from '../../wire/request-hints.js';
import { isConcurrency, openConcurrency } from '../api/concurrency.js';
import { isHealth, openHealth } from '../api/health.js';
import { openRangeStream } from '../api/range-stream.js';
import { openSnapshot } from '../api/snapshot.js';
import { isPasswordMethod, passwordCall } from '../auth/password-calls.js';
import type { EncodedPrincipal } from '../auth/principals.js';
import { PromisedCall } from '../auth/promised-call.js';
import { type Call, type CallListener, requiresLeader } from '../grpc/call.js';
import { checkAdmission } from '../member/call.js';
import type { MemberPort } from '../member/port.js';
import { TimedRequest } from '../slow-log/timed-request.js';
import { createLocalChannel } from './local-channel.js';
import { findOrigin, type RouterContext } from './router-context.js';
import { StreamCall } from './stream-call.js';
import { sourceOf, UnaryCall } from './unary-call.js';

/** Opens `call` at the member of `port`, on behalf of `principal`. */
export function routeCall(
  call: Call,
  info: MethodInfo,
  port: MemberPort,
  principal: EncodedPrincipal,
  context: RouterContext,
): CallListener {
  const interceptor = context.interception?.interceptor;
  if (interceptor?.intercepts(info.method) !== true) return openCall(call, info, port, principal, context);
  const origin = findOrigin(call, port, principal, context);
  return interceptor.intercept(call, info, origin, inner => openCall(inner, info, port, principal, context));
}

function openCall(
  call: Call,
  info: MethodInfo,
  port: MemberPort,
  principal: EncodedPrincipal,
  context: RouterContext,
): CallListener {
  const { method } = info;
  const isInternal = call.peer.local?.isInternal === true;
  if (isHealth(info)) return openHealth(call, info, port);
  if (isConcurrency(info)) {
    const channel = createLocalChannel(port.clock, { isInternal }, (step, stepInfo) =>
      openCall(step, stepInfo, port, principal, { auth: context.auth }),
    );
    const check = (signal: AbortSignal) => checkAdmission(port, requiresLeader(call), { signal });
    return openConcurrency(call, info, createClient(channel), check);
  }
  if (method === Method.Snapshot) {
    return openSnapshot(call, port, { principal, isInternal, requireLeader: requiresLeader(call) });
  }
  if (method === Method.KvRangeStream) {
    return openRangeStream(call, port, {
      principal,
      isInternal,
      requireLeader: requiresLeader(call),
      source: sourceOf(call.peer),
      wantsRevisionFirst: call.metadata.get(REVISION_FIRST_METADATA) === 'true',
    });
  }
  if (info.kind !== MethodKind.Unary) return new StreamCall(call, method, port, principal);
  if (!isPasswordMethod(method)) return new UnaryCall(call, method, port, principal, context);
  const { source = call.peer.port } = call.peer;
  const caller = { principal, isInternal, requireLeader: requiresLeader(call), source };
  const log = context.interception?.slowLog;
  const requester = { findOrigin: () => findOrigin(call, port, principal, context) };
  return new PromisedCall(call, (request, signal) => {
    const timed = log && new TimedRequest(log, requester, call, method, EMPTY_BYTES, sharedClockMs());
    const response = keepAliveUntil(passwordCall(context.auth, port, method, request, { signal }, caller));
    response.then(
      message => timed?.log(sharedClockMs(), [message]),
      error => timed?.log(sharedClockMs(), error instanceof EtcdError ? error.message : 'internal error'),
    );
    return response;
  });
}
