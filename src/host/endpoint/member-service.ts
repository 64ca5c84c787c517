/**
 * The gRPC service of one member's endpoint. It adds to the router what only a network client needs: it finds the method
 * and the principal, waits until the member is ready, and serves kvorum's own methods.
 */
import { EtcdErrorCode, etcdError, GrpcCode } from '../../wire/errors.js';
import {
  HOSTING,
  MEMBER_REPLACE,
  Method,
  type MethodInfo,
  methodByPath,
  TOP,
  TRACE,
  unknownMethodText,
} from '../../wire/methods.js';
import { encode, type Message } from '../../wire/schema.js';
import { type ReplaceMember, replaceMemberCall } from '../api/replace-member.js';
import { createTraceService } from '../api/trace-call.js';
import type { HostAuth } from '../auth/host-auth.js';
import { type EncodedPrincipal, Principals } from '../auth/principals.js';
import { PromisedCall } from '../auth/promised-call.js';
import { type CheckingMember, ReadAccess } from '../auth/read-access.js';
import { type Call, type CallListener, NOOP_LISTENER, type Service } from '../grpc/call.js';
import { openDeferred } from '../grpc/deferred-call.js';
import type { Interceptor } from '../intercept/interceptor.js';
import type { MemberHandle } from '../member/handle.js';
import type { SlowLog } from '../slow-log/slow-log.js';
import { inProcessClient } from './in-process.js';
import { PacedCall } from './paced-call.js';
import { routeCall } from './router.js';

/** What the endpoint needs of its member. */
type ServedMember = Pick<MemberHandle, 'port' | 'gate'> & CheckingMember;

/** What the endpoint needs of its cluster. */
export interface ServingCluster {
  readonly memberName: string;
  readonly replaceMember: ReplaceMember;
  readonly hosting: Message<'kvorumpb.HostingResponse'>;
  readonly interceptor: Interceptor;
  readonly slowLog: SlowLog;
}

export function memberService(member: ServedMember, auth: HostAuth, cluster?: ServingCluster): Service {
  const { port, gate } = member;
  const principals = new Principals(auth);
  const interception = cluster && {
    interceptor: cluster.interceptor,
    slowLog: cluster.slowLog,
    memberName: () => cluster.memberName,
  };
  const context = { auth, interception };
  const onlyMember = cluster?.hosting.has_process_per_member ? cluster.memberName : undefined;
  const openTrace = cluster && createTraceService(cluster.interceptor, onlyMember);
  const route = (call: Call, info: MethodInfo, principal: EncodedPrincipal): CallListener => {
    const { method } = info;
    if (method === HOSTING) {
      return new PromisedCall(call, async () => encode('kvorumpb.HostingResponse', cluster?.hosting ?? {}));
    }
    if (method === MEMBER_REPLACE && cluster) {
      return new PromisedCall(call, request => replaceMemberCall(cluster.replaceMember, port, request, { principal }));
    }
    if ((method === TRACE || method === TOP) && openTrace) {
      const client = inProcessClient(() => port, { context: { principal }, auth });
      return openTrace(call, method, { access: new ReadAccess(() => [member], principal), client });
    }
    return routeCall(call, info, port, principal, context);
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
    if (hasInvalidClientVersion(call)) {
      const { grpcCode, message } = etcdError(EtcdErrorCode.InvalidClientApiVersion);
      return rejectCall(call, grpcCode, message);
    }
    if (info.method === Method.Watch) return new PacedCall(call).open(paced => identifyAndRoute(paced, info));
    return identifyAndRoute(call, info);
  };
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
