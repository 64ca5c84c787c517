/**
 * Routes gRPC calls to the member's ring. Each endpoint has one router, and its own member responds.
 *
 * The bytes of a request go to the member unchanged, with the client's identity; the main thread decodes them only
 * for rules and traces (intercept/).
 *
 * The host itself serves health checks, which are about the server and not the store; locks and elections, which use
 * the member's own calls; snapshots, which a task thread encodes; and calls with a password, which another thread
 * hashes or compares.
 */
import { SOURCES_HASHED } from '../../transport/envelope.js';
import { EtcdErrorCode, etcdError, GrpcCode } from '../../wire/errors.js';
import {
  HOSTING,
  MEMBER_REPLACE,
  Method,
  type MethodInfo,
  MethodKind,
  methodByPath,
  TRACE,
  unknownMethodText,
} from '../../wire/methods.js';
import { REVISION_FIRST_METADATA } from '../../wire/request-hints.js';
import { encode, type Message } from '../../wire/schema.js';
import { isConcurrency, openConcurrency } from '../api/concurrency.js';
import { openHealth } from '../api/health.js';
import { openRangeStream } from '../api/range-stream.js';
import { type ReplaceMember, replaceMemberCall } from '../api/replace-member.js';
import { openSnapshot } from '../api/snapshot.js';
import { createTraceService } from '../api/trace-call.js';
import type { HostAuth } from '../auth/host-auth.js';
import { isPasswordMethod, passwordCall } from '../auth/password-calls.js';
import { type EncodedPrincipal, Principals } from '../auth/principals.js';
import { PromisedCall } from '../auth/promised-call.js';
import { type CheckingMember, ReadAccess } from '../auth/read-access.js';
import {
  type Call,
  type CallListener,
  formatPeerAddress,
  NOOP_LISTENER,
  type Peer,
  requiresLeader,
  type Service,
} from '../grpc/call.js';
import { openDeferred } from '../grpc/deferred-call.js';
import { OneRequest } from '../grpc/one-request.js';
import type { Interceptor } from '../intercept/interceptor.js';
import { checkAdmission } from '../member/call.js';
import type { MemberHandle } from '../member/handle.js';
import type { MemberPort, Waiter } from '../member/port.js';
import { inProcessClient } from './in-process.js';
import { PacedCall } from './paced-call.js';
import { StreamCall } from './stream-call.js';
import type { ThirdPartyLeases } from './third-party-leases.js';

/** What the endpoint needs of its member. */
type ServedMember = Pick<MemberHandle, 'port' | 'serving' | 'gate'> & CheckingMember;

/** What the endpoint needs of its cluster. */
export interface ServingCluster {
  readonly memberName: string;
  readonly replaceMember: ReplaceMember;
  readonly hosting: Message<'kvorumpb.HostingResponse'>;
  readonly interceptor: Interceptor;
  readonly thirdPartyLeases: ThirdPartyLeases;
}

/** The gRPC service of one member's endpoint. */
export function memberService(member: ServedMember, auth: HostAuth, cluster?: ServingCluster): Service {
  const { port, serving, gate } = member;
  const principals = new Principals(auth);
  const replace = cluster?.replaceMember;
  const openTrace = cluster && createTraceService(options => cluster.interceptor.trace(options));
  const route = (call: Call, info: MethodInfo, principal: EncodedPrincipal): CallListener => {
    if (info.method === HOSTING) {
      return new PromisedCall(call, async () => encode('kvorumpb.HostingResponse', cluster?.hosting ?? {}));
    }
    if (info.method === TRACE && openTrace) {
      const client = inProcessClient(() => port, { context: { principal }, auth });
      return openTrace(call, { access: new ReadAccess(() => [member], principal), client });
    }
    if (cluster === undefined || (info.method !== Method.LeaseGrant && info.method !== Method.LeaseKeepAlive)) {
      return intercept(call, info, principal);
    }
    // Outside the interceptor, because the failures that rules inject break streams too.
    const service = (observed: Call): CallListener => intercept(observed, info, principal);
    return cluster.thirdPartyLeases.observe(call, info.method, cluster.memberName, service);
  };
  const intercept = (call: Call, info: MethodInfo, principal: EncodedPrincipal): CallListener => {
    if (cluster?.interceptor.intercepts(info.method) !== true) return open(call, info, port, auth, principal, replace);
    const user = auth.users?.userOf(principal);
    const { peer } = call;
    const origin = { member: cluster.memberName, client: formatPeerAddress(peer), proxy: peer.proxy?.name, user };
    return cluster.interceptor.intercept(call, info, origin, inner =>
      open(inner, info, port, auth, principal, replace),
    );
  };
  const identifyAndRoute = (call: Call, info: MethodInfo): CallListener => {
    const principal = principals.of(call);
    const { opened } = gate;
    if (opened === undefined && !(principal instanceof Promise)) return route(call, info, principal);
    const known = Promise.all([principal, opened]).then(([identity]) => identity);
    return openDeferred(call, known, identity => route(call, info, identity));
  };
  return call => {
    const info = methodByPath(call.path);
    if (info === undefined) return rejectCall(call, GrpcCode.Unimplemented, unknownMethodText(call.path));
    if (info.service === 'grpc.health.v1.Health') return openHealth(call, info, serving);
    if (hasInvalidClientVersion(call)) {
      const { grpcCode, message } = etcdError(EtcdErrorCode.InvalidClientApiVersion);
      return rejectCall(call, grpcCode, message);
    }
    if (info.method === Method.Watch) return new PacedCall(call).open(paced => identifyAndRoute(paced, info));
    return identifyAndRoute(call, info);
  };
}

function open(
  call: Call,
  info: MethodInfo,
  port: MemberPort,
  auth: HostAuth,
  principal: EncodedPrincipal,
  replace: ReplaceMember | undefined,
): CallListener {
  const { method } = info;
  if (isConcurrency(info))
    return openConcurrency(
      call,
      info,
      inProcessClient(() => port, { context: { principal }, auth }),
      signal => checkAdmission(port, requiresLeader(call), { signal }),
    );
  if (method === Method.Snapshot) return openSnapshot(call, port, { principal, requireLeader: requiresLeader(call) });
  if (method === MEMBER_REPLACE && replace !== undefined) {
    return new PromisedCall(call, request => replaceMemberCall(replace, port, request, { principal }));
  }
  if (method === Method.KvRangeStream) {
    return openRangeStream(call, port, {
      principal,
      requireLeader: requiresLeader(call),
      source: sourceOf(call.peer),
      wantsRevisionFirst: call.metadata.get(REVISION_FIRST_METADATA) === 'true',
    });
  }
  if (info.kind !== MethodKind.Unary) return new StreamCall(call, method, port, principal);
  if (!isPasswordMethod(method)) return new UnaryCall(call, method, port, principal);
  const { source = call.peer.port } = call.peer;
  const context = { principal, requireLeader: requiresLeader(call), source };
  return new PromisedCall(call, (request, signal) => passwordCall(auth, port, method, request, { signal }, context));
}

/** A unary call that waits for the member's response. */
class UnaryCall extends OneRequest implements Waiter {
  readonly #method: Method;
  readonly #port: MemberPort;
  readonly #principal: EncodedPrincipal;
  #requestId = -1;
  #ended = false;

  constructor(call: Call, method: Method, port: MemberPort, principal: EncodedPrincipal) {
    super(call);
    this.#method = method;
    this.#port = port;
    this.#principal = principal;
  }

  get source(): number {
    return sourceOf(this.call.peer);
  }

  protected override request(bytes: Uint8Array): void {
    this.#requestId = this.#port.open(this.#method, bytes, requiresLeader(this.call), this, this.#principal);
  }

  protected override abandon(): void {
    this.#ended = true;
    if (this.#requestId >= 0) this.#port.cancel(this.#requestId);
  }

  override cancel(): void {
    this.abandon();
    // The client is gone, but ending the call tells the connection that its work has stopped.
    this.call.end(GrpcCode.Canceled, '');
  }

  reply(message: Uint8Array): void {
    this.#ended = true;
    this.call.reply(message);
  }

  replyInParts(parts: readonly Uint8Array[]): void {
    this.#ended = true;
    if (this.call.replyInParts === undefined) this.call.reply(Buffer.concat(parts));
    else this.call.replyInParts(parts);
  }

  end(code: EtcdErrorCode, detail: string): void {
    const { grpcCode, message } = etcdError(code, detail);
    this.#finish(grpcCode, message);
  }

  #finish(grpcCode: GrpcCode, text: string): void {
    if (this.#ended) return;
    this.#ended = true;
    this.call.end(grpcCode, text);
  }
}

/** Returns the connection's source number, or a hash of the client's port if it has none. */
function sourceOf({ source, port }: Peer): number {
  return source ?? (port >> 1) % SOURCES_HASHED;
}

function rejectCall(call: Call, code: GrpcCode, text: string): CallListener {
  call.end(code, text);
  return NOOP_LISTENER;
}

/** etcd 3.6 rejects a `client-api-version` that is not UTF-8. Header values arrive as latin1. */
function hasInvalidClientVersion(call: Call): boolean {
  const version = call.metadata.get('client-api-version');
  if (version === undefined || isAscii(version)) return false;
  try {
    new TextDecoder('utf-8', { fatal: true }).decode(Buffer.from(version, 'latin1'));
    return false;
  } catch {
    return true;
  }
}

function isAscii(text: string): boolean {
  for (let at = 0; at < text.length; at++) if (text.charCodeAt(at) > 0x7f) return false;
  return true;
}
