/**
 * grpc.health.v1.Health. As in etcd, the server as a whole (`""`) is SERVING while its endpoint is open, even if the
 * member has no leader or no space. With the gate StopGRPCServiceOnDefrag it is NOT_SERVING during a defragmentation.
 * A stopped member, which only a client in this process can call, is NOT_SERVING too.
 * Other names are unknown: Check returns NotFound, Watch sends SERVICE_UNKNOWN and stays open.
 *
 * Like any other call, a health call is rejected by a learner, and by a member without the leader that the call requires.
 */
import { ProtoError } from '../../base/proto.js';
import { EtcdErrorCode, GrpcCode } from '../../wire/errors.js';
import { Method, type MethodInfo } from '../../wire/methods.js';
import { decode, encode } from '../../wire/schema.js';
import { type Call, type CallListener, failCall, requiresLeader } from '../grpc/call.js';
import type { MemberPort } from '../member/port.js';
import { CHECK_RESPONSE, HEALTH_STATUS, type ServingStatus } from '../member/serving-status.js';

/** Returns whether a method belongs to the health service. */
export function isHealth({ service }: MethodInfo): boolean {
  return service === 'grpc.health.v1.Health';
}

/** Opens a health call. `info` is one of the three health methods. */
export function openHealth(call: Call, { method }: MethodInfo, port: MemberPort): CallListener {
  const { serving } = port;
  let responded = false;
  return {
    message(bytes) {
      if (responded) return;
      responded = true;
      try {
        respond(call, method, bytes, port);
      } catch (error) {
        if (!(error instanceof ProtoError)) throw error;
        failCall(call, EtcdErrorCode.Undecodable, error.message);
      }
    },
    halfClose() {},
    cancel() {
      serving.unwatch(call);
      // The client is gone, but ending the call tells the connection that its work has stopped.
      call.end(GrpcCode.Canceled, '');
    },
  };
}

/** Throws ProtoError. */
function respond(call: Call, method: Method, bytes: Uint8Array, { isLearner, hasLeader, serving }: MemberPort): void {
  const isList = method === Method.HealthList;
  if (isList) decode('grpc.health.v1.HealthListRequest', bytes);
  const service = isList ? '' : decode('grpc.health.v1.HealthCheckRequest', bytes).service;
  const value = { status: serving.get() };
  if (isLearner) failCall(call, EtcdErrorCode.NotSupportedForLearner);
  else if (!hasLeader && requiresLeader(call)) failCall(call, EtcdErrorCode.NoLeader);
  else if (isList) call.reply(encode('grpc.health.v1.HealthListResponse', { statuses: [{ key: '', value }] }));
  else if (method === Method.HealthWatch) watch(call, service, serving);
  else if (service === '') call.reply(encode(CHECK_RESPONSE, value));
  else failCall(call, EtcdErrorCode.HealthUnknownService);
}

function watch(call: Call, service: string, serving: ServingStatus): void {
  if (service === '') serving.watch(call);
  else call.sendMessage(encode(CHECK_RESPONSE, { status: HEALTH_STATUS.serviceUnknown }));
}
