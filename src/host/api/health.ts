/**
 * grpc.health.v1.Health. As in etcd, the server as a whole (`""`) is SERVING while its endpoint is open, even if the
 * member has no leader or no space. With the gate StopGRPCServiceOnDefrag it is NOT_SERVING during a defragmentation.
 * A stopped member, which only a client in this process can call, is NOT_SERVING too.
 * Other names are unknown: Check returns NotFound, Watch sends SERVICE_UNKNOWN and stays open.
 */
import { EtcdErrorCode, etcdError, GrpcCode } from '../../wire/errors.js';
import { Method, type MethodInfo } from '../../wire/methods.js';
import { decode, encode } from '../../wire/schema.js';
import type { Call, CallListener } from '../grpc/call.js';
import { CHECK_RESPONSE, HEALTH_STATUS, type ServingStatus } from '../member/serving-status.js';

/** Returns whether a method belongs to the health service. */
export function isHealth({ service }: MethodInfo): boolean {
  return service === 'grpc.health.v1.Health';
}

/** Opens a health call. `info` is one of the three health methods. */
export function openHealth(call: Call, info: MethodInfo, serving: ServingStatus): CallListener {
  let responded = false;
  const respond = (bytes: Uint8Array): void => {
    if (responded) return;
    responded = true;
    if (info.method === Method.HealthList) {
      call.reply(
        encode('grpc.health.v1.HealthListResponse', { statuses: [{ key: '', value: { status: serving.get() } }] }),
      );
      return;
    }
    const service = serviceName(bytes);
    if (service === undefined) call.end(GrpcCode.Internal, etcdError(EtcdErrorCode.Undecodable).message);
    else if (info.method === Method.HealthWatch) watch(call, service, serving);
    else if (service === '') call.reply(encode(CHECK_RESPONSE, { status: serving.get() }));
    else {
      const { grpcCode, message } = etcdError(EtcdErrorCode.HealthUnknownService);
      call.end(grpcCode, message);
    }
  };
  return {
    message: respond,
    halfClose() {},
    cancel() {
      serving.unwatch(call);
      // The client is gone, but ending the call tells the connection that its work has stopped.
      call.end(GrpcCode.Canceled, '');
    },
  };
}

function serviceName(bytes: Uint8Array): string | undefined {
  try {
    return decode('grpc.health.v1.HealthCheckRequest', bytes).service ?? '';
  } catch {
    return undefined;
  }
}

function watch(call: Call, service: string, serving: ServingStatus): void {
  if (service === '') serving.watch(call);
  else call.sendMessage(encode(CHECK_RESPONSE, { status: HEALTH_STATUS.serviceUnknown }));
}
