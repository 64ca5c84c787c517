/** The client library's connection within the process: calls go through the router, until the client or cluster closes. */
import { type Channel, type ClientStream, EtcdError, type StreamListener } from '../../client/channel.js';
import { ClosedError, createClient, type EtcdClient } from '../../client/client.js';
import { withRetries } from '../../client/retry/in-process.js';
import { IDEMPOTENT_METHODS } from '../../client/retry/policy.js';
import { type Clock, defer, nextRound, sleep } from '../../runtime/clock.js';
import { realClock } from '../../runtime/real-clock.js';
import { GrpcCode } from '../../wire/errors.js';
import { MethodKind } from '../../wire/methods.js';
import type { CallListener } from '../grpc/call.js';
import type { GrpcCounts } from '../grpc/counts.js';
import { openDeferred } from '../grpc/deferred-call.js';
import type { CallContext } from '../member/call.js';
import type { MemberPort } from '../member/port.js';
import { createLocalChannel } from './local-channel.js';
import { routeCall } from './router.js';
import type { RouterContext } from './router-context.js';

/** The settings of an in-process client. */
interface InProcessSettings extends RouterContext {
  /** The identity on whose behalf the client calls. */
  readonly context: CallContext;
  /** Whether the cluster is closed. By default it never is. */
  readonly isClosed?: () => boolean;
  /** Returns the error because of which the cluster has closed itself, if it has. */
  readonly findCloseCause?: () => Error | undefined;
  /** Whether `port` returns another member once one is paused or partitioned. Streams then move there. */
  readonly failsOver?: boolean;
  /**
   * Returns a promise while an election is in progress. A call that cannot be retried waits for it, because a follower
   * would forward the call to the previous leader.
   */
  readonly findElection?: (() => Promise<unknown> | undefined) | undefined;
  /** Returns the request metrics of a member. kvorum's own clients have none. */
  readonly findCounts?: ((port: MemberPort) => GrpcCounts | undefined) | undefined;
  /** The clock of the ports. By default the real one. */
  readonly clock?: Clock;
}

/**
 * A client whose calls go to the member that `port` returns at their start. Once the client or its cluster is closed,
 * calls fail, and streams that end are not opened again.
 */
export function inProcessClient(port: () => MemberPort, settings: InProcessSettings): EtcdClient {
  const { context, isClosed: isClusterClosed = () => false, failsOver = false, clock = realClock } = settings;
  // A pinned client and one behind a proxy stand for an application, which gets etcd's errors.
  const findElection = failsOver && context.proxy === undefined ? settings.findElection : undefined;
  const local = createLocalChannel(clock, { ...context, failsOver }, (call, info) => {
    const open = (): CallListener => {
      const target = port();
      const counts = settings.findCounts?.(target);
      if (counts !== undefined) call.countIn(counts);
      return routeCall(call, info, target, context.principal, settings);
    };
    const isRetried = info.kind !== MethodKind.Unary || IDEMPOTENT_METHODS.has(info.method);
    const election = isRetried ? undefined : findElection?.();
    return election === undefined ? open() : openDeferred(call, election, open);
  });
  let isClientClosed = false;
  const isClosed = (): boolean => isClientClosed || isClusterClosed();
  const createClosedError = () => explainClose(settings.findCloseCause?.());
  const rejectClosed = closedRejections(clock, createClosedError);
  // The members of a closed cluster report only that they have stopped.
  const explain = <Failure>(error: Failure): Failure | ClosedError =>
    error instanceof EtcdError && error.code === GrpcCode.Unavailable && isClusterClosed()
      ? createClosedError()
      : error;
  const rethrow = (error: unknown): never => {
    throw explain(error);
  };
  const channel: Channel = {
    ...local,
    unary: (method, request, options) =>
      isClosed() ? rejectClosed() : local.unary(method, request, options).catch(rethrow),
    stream: (method, listener, options) =>
      isClosed()
        ? closedStream(listener)
        : local.stream(
            method,
            { message: bytes => listener.message(bytes), end: error => listener.end(explain(error)) },
            options,
          ),
    close: () => {
      isClientClosed = true;
      local.close?.();
    },
  };
  // The retries of a proxy's client must pass through the proxy, whose channel adds them.
  const hasRetries = settings.isClosed !== undefined && context.proxy === undefined;
  const isApplication = settings.interception !== undefined;
  return createClient(hasRetries ? withRetries(channel, isClosed, isApplication) : channel);
}

function explainClose(cause: Error | undefined): ClosedError {
  return Object.assign(new ClosedError(), cause && { cause, message: `the cluster has stopped: ${cause.message}` });
}

/** After this many calls, a closed client rejects in a later round of the event loop. */
const IMMEDIATE_REJECTIONS_MAX = 100;
/** After this many, the calls are taken to come from a retry loop that will never stop. */
const PROMPT_REJECTIONS_MAX = 20_000;
const SLOW_REJECTION_MS = 100;

/**
 * Returns a function that rejects a call of a closed client. A retry loop that a test has left behind must neither block
 * the thread nor keep the process alive, so the rejections become slower.
 */
function closedRejections(clock: Clock, createError: () => ClosedError): () => Promise<never> {
  let calls = 0;
  return async () => {
    calls += 1;
    if (calls > PROMPT_REJECTIONS_MAX) await sleep(clock, SLOW_REJECTION_MS, { ref: false });
    else if (calls > IMMEDIATE_REJECTIONS_MAX) await nextRound(clock);
    throw createError();
  };
}

/** A stream of a closed client. */
function closedStream(listener: StreamListener): ClientStream {
  defer(() => listener.end(new ClosedError()));
  return { send() {}, halfClose() {}, cancel() {}, pause() {}, resume() {} };
}
