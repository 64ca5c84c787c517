/** Chooses the member of a running cluster from which a snapshot is downloaded, and repeats a stale download. */
import { confirmRevision, type SnapshotChunk, streamSnapshot } from '../../client/admin/snapshot.js';
import { type CallOptions, type EtcdClient, EtcdError, GrpcCode } from '../../client/client.js';
import { type ConnectOptions, endpointsOf } from '../../client/connect-options.js';

/** Long enough for an election. */
const QUORUM_TIMEOUT_MS = 5_000;
/** Behind a load balancer, the next download may reach another member, or one that has caught up. */
const DOWNLOADS_MAX = 3;
/** The download would fail for the same reason. */
const ACCESS_CODES: readonly number[] = [GrpcCode.PermissionDenied, GrpcCode.Unauthenticated, GrpcCode.InvalidArgument];

export interface SnapshotSource extends Disposable {
  /** Whether the endpoint has served a linearizable read. */
  readonly hasQuorum: boolean;
  download<Result>(receiver: Receiver<Result>): Promise<Result>;
}

interface Receiver<Result> {
  /** Stores the chunks. If their iteration fails, it must rethrow the error, and may be called again. */
  save(chunks: AsyncIterable<SnapshotChunk>): Promise<Result>;
  /** Called if the snapshot may lack acknowledged writes, before it is complete. Throws to reject it. */
  onStale(reason: string): void;
}

/** Ends a download that is repeated. */
class StaleDownload extends Error {}

/** A member that responds. */
interface Candidate {
  readonly client: EtcdClient;
  /** The revision of the linearizable read, or with `staleReason` the member's own. */
  readonly revision: number;
  readonly staleReason: string | undefined;
}

/**
 * Connects to the endpoint that first completes a linearizable read, or else to the one with the highest revision.
 * Rejects with EtcdError if none can be used, or if `connect` throws.
 */
export async function openSnapshotSource(
  server: ConnectOptions,
  connect: (options: ConnectOptions) => EtcdClient,
): Promise<SnapshotSource> {
  // Validates the options as a whole, before any client needs to be closed.
  connect(server).close();
  const endpoints = endpointsOf(server);
  const clients = endpoints.map(endpoint => connect({ ...server, endpoints: [endpoint] }));
  const candidates = clients.map((each, at) => inspect(each, endpoints[at] as string, server));
  const chosen = await choose(candidates).catch(error => {
    for (const each of clients) each.close();
    throw error;
  });
  for (const other of clients) if (other !== chosen.client) other.close();
  const { timeoutMs } = server;
  return {
    hasQuorum: chosen.staleReason === undefined,
    download: receiver => download(chosen, timeoutMs === undefined ? {} : { timeoutMs }, receiver),
    [Symbol.dispose]: () => chosen.client.close(),
  };
}

async function download<Result>(
  { client, revision, staleReason }: Candidate,
  limits: CallOptions,
  { save, onStale }: Receiver<Result>,
): Promise<Result> {
  if (staleReason !== undefined) {
    onStale(staleReason);
    return await save(client.snapshot({ ...limits, allowStale: true }));
  }
  const abandon = (): never => {
    throw new StaleDownload();
  };
  for (let attempt = 1; ; attempt += 1) {
    try {
      return await save(streamSnapshot(client.channel, limits, revision, attempt < DOWNLOADS_MAX ? abandon : onStale));
    } catch (error) {
      if (!(error instanceof StaleDownload)) throw error;
    }
  }
}

/** Returns the warning for a snapshot that is used although it may be stale. */
export function describeStale(reason: string): string {
  return `the snapshot may lack the latest writes, because ${reason}`;
}

async function inspect(client: EtcdClient, endpoint: string, server: ConnectOptions): Promise<Candidate> {
  const { connectTimeoutMs = QUORUM_TIMEOUT_MS, timeoutMs = Number.POSITIVE_INFINITY } = server;
  const within = (durationMs: number): CallOptions => ({ timeoutMs: Math.min(durationMs, timeoutMs) });
  // A status needs no quorum, so its failure means that the member cannot be used at all.
  const { revision } = await client.status(within(connectTimeoutMs + QUORUM_TIMEOUT_MS));
  try {
    return {
      client,
      revision: await confirmRevision(client.channel, within(QUORUM_TIMEOUT_MS)),
      staleReason: undefined,
    };
  } catch (error) {
    if (!(error instanceof EtcdError) || ACCESS_CODES.includes(error.code)) throw error;
    return { client, revision, staleReason: `a linearizable read at ${endpoint} has failed (${error.message})` };
  }
}

async function choose(candidates: readonly Promise<Candidate>[]): Promise<Candidate> {
  const stale: Candidate[] = [];
  const confirmed = candidates.map(async pending => {
    const candidate = await pending;
    if (candidate.staleReason === undefined) return candidate;
    stale.push(candidate);
    throw new Error(candidate.staleReason);
  });
  try {
    return await Promise.any(confirmed);
  } catch (error) {
    const [newest] = stale.sort((a, b) => b.revision - a.revision);
    if (newest === undefined) throw (error as AggregateError).errors[0];
    return newest;
  }
}
