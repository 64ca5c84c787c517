/** What a routed call needs of the host, and how rules, traces and logs identify its client. */
import type { HostAuth } from '../auth/host-auth.js';
import type { EncodedPrincipal } from '../auth/principals.js';
import { type Call, formatPeerAddress, readClientName } from '../grpc/call.js';
import type { Interceptor } from '../intercept/interceptor.js';
import type { Origin } from '../intercept/registry.js';
import type { MemberPort } from '../member/port.js';
import type { SlowLog } from '../slow-log/slow-log.js';

export interface Interception {
  readonly interceptor: Interceptor;
  /** Absent in the simulator. */
  readonly slowLog?: SlowLog;
  readonly memberName: (port: MemberPort) => string;
}

/** What the router needs of the host. */
export interface RouterContext {
  readonly auth: HostAuth;
  /** Makes rules, traces and the log of slow requests apply to the calls. kvorum's own clients have none. */
  readonly interception?: Interception | undefined;
}

/** Returns who has made a call, and to which member. */
export function findOrigin(call: Call, port: MemberPort, principal: EncodedPrincipal, context: RouterContext): Origin {
  const { peer } = call;
  return {
    member: context.interception?.memberName(port) ?? '',
    client: peer.local === undefined ? formatPeerAddress(peer) : undefined,
    clientName: readClientName(call),
    proxy: peer.proxy?.name,
    user: context.auth.users?.userOf(principal),
  };
}
