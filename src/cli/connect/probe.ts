/** Asks one member of kvorum or etcd for its status. Every request has a timeout, so a paused member only costs that. */
import { type EtcdClient, EtcdError, GrpcCode, type Member, type MemberStatus } from '../../client/client.js';
import { isLearnerRejection } from '../../client/errors.js';
import { EtcdErrorCode, etcdError } from '../../wire/errors.js';
import { connectInternally, type Server, selectMember } from './server.js';

/** The result of asking one endpoint. */
export interface Probe {
  readonly endpoint: string;
  /** Whether a server has responded, if only with an error. */
  readonly hasResponded: boolean;
  readonly status?: MemberStatus;
  /** The member's own list of members. */
  readonly members?: readonly Member[] | undefined;
  /** Whether a linearizable read succeeded, which proves a quorum. Undefined if none was tried. */
  readonly canRead?: boolean;
  /** Why there is no status. */
  readonly failure?: EtcdError;
}

interface ProbeOptions {
  readonly server: Server;
  readonly timeoutMs: number;
  /** Whether to list the members and to test the quorum. */
  readonly isThorough: boolean;
}

/** Rejects only with StartError, for an invalid endpoint. */
export async function probeEndpoint(endpoint: string, options: ProbeOptions): Promise<Probe> {
  const { username, password, ...anonymous } = options.server;
  // A login needs a quorum. The request without one shows whether the member responds at all.
  const first = await probeAs({ ...anonymous, endpoints: [endpoint] }, options);
  if (username === undefined || !requiresLogin(first.failure)) return first;
  return { ...(await probeAs(selectMember(options.server, endpoint), options)), hasResponded: true };
}

/** Whether a member has rejected a request because it had no user. */
export function requiresLogin(error: EtcdError | undefined): boolean {
  return error?.message === etcdError(EtcdErrorCode.UserEmpty).message;
}

/** Whether a request has failed because there was no connection, no response or no leader. */
export function isUnanswered({ code }: EtcdError): boolean {
  return code === GrpcCode.Unavailable || code === GrpcCode.DeadlineExceeded;
}

async function probeAs(server: Server, { timeoutMs, isThorough }: ProbeOptions): Promise<Probe> {
  const endpoint = server.endpoints[0] as string;
  const client = connectInternally({ ...server, connectTimeoutMs: timeoutMs });
  try {
    const status = await client.status({ timeoutMs });
    // A learner serves neither of the other requests.
    if (!isThorough || status.isLearner) return { endpoint, hasResponded: true, status };
    const [members, canRead] = await Promise.all([
      client.memberList({ serializable: true, timeoutMs }).catch(() => undefined),
      status.leader !== 0n && canReadLinearizably(client, timeoutMs),
    ]);
    // An election may have ended during a read that failed.
    const latest = canRead ? status : await client.status({ timeoutMs });
    const isReadValid = latest.raftTerm === status.raftTerm && latest.leader === status.leader;
    return { endpoint, hasResponded: true, status: latest, members, ...(isReadValid ? { canRead } : {}) };
  } catch (failure) {
    if (!(failure instanceof EtcdError)) throw failure;
    return { endpoint, hasResponded: !isUnanswered(failure), failure };
  } finally {
    client.close();
  }
}

/** Reads the key that `etcdctl endpoint health` reads. As there, a denied permission counts as success. */
export async function canReadLinearizably(client: EtcdClient, timeoutMs: number): Promise<boolean> {
  try {
    await client.get('health', { timeoutMs });
    return true;
  } catch (error) {
    if (!(error instanceof EtcdError)) throw error;
    return !isUnanswered(error) && !isLearnerRejection(error);
  }
}
