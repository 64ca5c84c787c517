/**
 * A cluster under test, from the first status request to the removal of what the run has written.
 *
 * On a cluster of the user, a run writes under a prefix that was unused, and deletes its keys and leases afterwards,
 * also after Ctrl-C. It compacts only on request, because that discards the history of the user's keys too.
 */
import { randomInt } from 'node:crypto';
import { EMPTY_BYTES } from '../../base/bytes.js';
import { EtcdError } from '../../client/channel.js';
import type { EtcdClient, MemberStatus } from '../../client/client.js';
import { nodeNetwork } from '../../client/grpc/network.js';
import { RemoteChannel } from '../../client/remote/channel.js';
import { Login } from '../../client/remote/login.js';
import type { Command } from '../../host/data/watchdog.js';
import { KEY_PREFIX } from '../../load/request-templates.js';
import { type ClusterAccess, createRoute, type Route, type TokenSource } from '../../load/route.js';
import { isInMemory } from '../../runtime/file-systems.js';
import { GrpcCode } from '../../wire/errors.js';
import { Method } from '../../wire/methods.js';
import { QUOTA_BYTES_DEFAULT } from '../../wire/quota.js';
import { decode, encode } from '../../wire/schema.js';
import { connectInternally, connectTo, type Server, selectMember } from '../connect/server.js';
import { assessFsync, type Fsync, hasDataInMemory, type Metrics, readMetrics } from '../connect/server-metrics.js';
import { reclaimSpace } from '../reclaim/reclaim.js';
import { collectStatus } from '../status/collect.js';
import { escapeLine } from '../terminal/escape.js';
import { megabytes } from '../terminal/printer.js';
import { RunLeases } from './leases.js';
import { type MemberHistory, type MonitoredMember, monitorMembers } from './monitor.js';
import { ScriptProcess } from './script-process.js';
import type { ResponseSizes } from './script-work.js';
import { addScheme } from './side-names.js';
import type { Side, UserSide } from './sides.js';
import { SpaceBudget } from './space.js';
import { type StartedCluster, type StartOptions, startOwnCluster } from './start-cluster.js';

/** The inherited options apply to the clusters that the run starts. */
export interface TargetOptions extends StartOptions {
  /** Compacts and defragments the user's clusters before and after the run. */
  readonly compacts?: boolean;
  /** Polls the members during the run. */
  readonly monitors?: boolean;
  /** Aborted when the user interrupts the run. */
  readonly signal?: AbortSignal;
  /** Contains each target from the choice of its prefix or the start of its script until it is closed. */
  readonly pendingCleanups?: Set<Target>;
  /** Receives remarks for the report. */
  readonly note?: (text: string) => void;
  /** Receives messages that the user must see even if there is no report. */
  readonly warn?: (text: string) => void;
}

/** What a report says about a cluster. */
export interface ClusterInfo {
  readonly name: string;
  readonly endpoints: readonly string[];
  readonly isStartedForRun: boolean;
  readonly hasTls: boolean;
  /** Undefined if the cluster has not reported it. */
  readonly members: number | undefined;
  readonly fsync: Fsync | undefined;
  readonly history: readonly MemberHistory[];
  /** The command line of each process that was started for the run. */
  readonly commands: readonly Command[];
  /** Whether the data are on a file system such as tmpfs. Undefined if the cluster has not reported it. */
  readonly isInMemory: boolean | undefined;
  /** The name in every output but JSON, if it differs from `name`. */
  readonly label?: string | undefined;
}

interface Probe extends MonitoredMember {
  readonly error?: EtcdError;
}

const CALL_OPTIONS = { timeoutMs: 10_000 } as const;
const SCRAPE_TIMEOUT_MS = 3_000;
const CLEANUP_ATTEMPTS = 3;
/** Base 36. With `bench/`, a slash and five digits for the index, a key keeps its default size. */
const RUN_ID_DIGITS = 4;

export class Target {
  readonly name: string;
  readonly label: string | undefined;
  /** The IDs of the cluster's processes, if they are known. */
  readonly pids: readonly number[];
  readonly inProcessClient: EtcdClient | undefined;
  /** Aborted when the user interrupts the run. */
  readonly signal: AbortSignal;
  /** The prefix of the run's keys. */
  prefix: string = KEY_PREFIX;
  space = new SpaceBudget(0, -1, false);
  /** The number of the run's requests that have succeeded. */
  servedRequests = 0;
  /** The shape of the key space that was last written completely. Each shape overwrites the keys of the others. */
  filled: string | undefined;
  readonly leases: RunLeases;
  /** The process of `--script`, once it has started. */
  script: ScriptProcess | undefined;
  metricsBeforeScript: readonly Metrics[] = [];
  /** From the last response that {@link readSizeBytes} has received. */
  responseSizes: ResponseSizes = { statusBytes: 0, headerBytes: 0 };
  /** The states of the members so far. Empty unless they are polled. */
  history: readonly MemberHistory[] = [];
  readonly #side: UserSide | StartedCluster;
  readonly #options: TargetOptions;
  readonly #tokens: TokenSource | undefined;
  /** A client of all endpoints. */
  readonly #client: EtcdClient;
  /** A channel whose polling rules and traces do not see. */
  readonly #internalChannel: RemoteChannel;
  #server: Server;
  #members: number | undefined;
  #sizeBytes = 0;
  readonly #monitoring = new AbortController();

  constructor(side: UserSide | StartedCluster, options: TargetOptions) {
    this.name = side.name;
    this.label = 'server' in side ? side.label : undefined;
    this.signal = options.signal ?? new AbortController().signal;
    this.#side = side;
    this.#options = options;
    if ('server' in side) {
      this.pids = side.pid === undefined ? [] : [side.pid];
      this.#server = side.server;
    } else {
      this.pids = side.pids;
      this.inProcessClient = side.inProcessClient;
      this.#server = { endpoints: side.endpoints, ...(side.tls && { tls: side.tls }) };
    }
    this.#client = connectTo(this.#server);
    this.#internalChannel = new RemoteChannel(this.#server, { ...nodeNetwork, isInternal: true });
    this.leases = new RunLeases(this.#client, this.signal);
    this.#tokens = createTokenSource(this.#server, this.#client);
  }

  /** `host:port` for cleartext. The leader's comes first, unless the user has listed them. */
  get endpoints(): readonly string[] {
    const { endpoints, tls } = this.#server;
    return tls === undefined ? endpoints.map(endpoint => endpoint.replace(/^http:\/\/|\/$/g, '')) : endpoints;
  }

  get access(): ClusterAccess {
    return { endpoints: this.endpoints, tls: this.#server.tls, tokens: this.#tokens };
  }

  /** The options of `connect()`. */
  get connection(): Server & { readonly endpoints: string[] } {
    const { endpoints, tls } = this.#server;
    return { ...this.#server, endpoints: endpoints.map(endpoint => addScheme(endpoint, tls ? 'https' : 'http')) };
  }

  /** The cluster, which must be one that was started for the run. */
  get started(): StartedCluster {
    if ('server' in this.#side) throw new Error(`${this.name} was not started for the run`);
    return this.#side;
  }

  /** Adds a remark to the report. */
  note(text: string): void {
    this.#options.note?.(text);
  }

  /** Inspects the cluster and chooses the prefix. Rejects if no member responds. */
  async prepare(): Promise<void> {
    const user = 'server' in this.#side ? this.#side : undefined;
    let probes = await this.#probe();
    const errors = probes.flatMap(({ error }) => error ?? []);
    if (errors.length === probes.length && errors.every(isUnreachable)) throw errors[0];
    if (user !== undefined && this.#options.compacts === true) {
      await this.#compact();
      probes = await this.#probe();
    }
    if (user === undefined || user.pid !== undefined) this.#orderEndpoints(probes);
    await this.#tokens?.token();
    if (user?.keepsKeys === false) {
      this.prefix = await this.#findUnusedPrefix();
      this.#options.pendingCleanups?.add(this);
    }
    const statuses = probes.flatMap(({ status }) => status ?? []);
    this.space = await this.#createBudget(statuses);
    const members = await this.#client.memberList({ ...CALL_OPTIONS, serializable: true }).catch(() => undefined);
    this.#members = members?.length;
    // Without the permission for status requests, every member would appear to be down.
    if (this.#options.monitors !== true || !errors.every(isUnreachable)) return;
    const named = probes.map(probe => {
      const name = members?.find(({ id }) => id === probe.status?.memberId)?.name;
      return { ...probe, name: escapeLine(name || probe.name) };
    });
    const sorted = named.toSorted((left, right) => left.name.localeCompare(right.name));
    this.history = monitorMembers(this.#server, sorted, this.#monitoring.signal);
  }

  /** Returns the metrics of the first `count` members. Those of a member that does not serve them in time are empty. */
  scrape(count = this.endpoints.length): Promise<Metrics[]> {
    const routes = this.#listMetricsRoutes().slice(0, count);
    return Promise.all(routes.map(route => readMetrics([route], SCRAPE_TIMEOUT_MS)));
  }

  /** Returns the size of the first member's store. If that does not respond in time, returns the last known size. */
  async readSizeBytes(): Promise<number> {
    const options = { timeoutMs: SCRAPE_TIMEOUT_MS };
    const response = await this.#internalChannel.unary(Method.Status, EMPTY_BYTES, options).catch(() => undefined);
    if (response === undefined) return this.#sizeBytes;
    const { header = {}, dbSize } = decode('etcdserverpb.StatusResponse', response);
    const headerBytes = encode('etcdserverpb.StatusResponse', { header }).length;
    this.responseSizes = { statusBytes: response.length, headerBytes };
    this.#sizeBytes = Number(dbSize);
    return this.#sizeBytes;
  }

  /** Starts the process of a script, which {@link close} ends. */
  async spawnScript(path: string): Promise<ScriptProcess> {
    this.metricsBeforeScript = await this.scrape();
    this.signal.throwIfAborted();
    this.#options.pendingCleanups?.add(this);
    this.script = new ScriptProcess(path, this.signal);
    return this.script;
  }

  async countKeys(prefix: string): Promise<number> {
    return (await this.#client.getAll({ prefix }, { ...CALL_OPTIONS, countOnly: true })).count;
  }

  /** Stops polling the members, and describes the cluster. */
  async describe(): Promise<ClusterInfo> {
    this.#monitoring.abort();
    const metrics = await this.#readMetrics();
    const inMemory = 'server' in this.#side ? hasDataInMemory(metrics) : isInMemory(this.#side.workspace.directory);
    return {
      name: this.name,
      endpoints: this.endpoints,
      isStartedForRun: !('server' in this.#side),
      hasTls: createRoute(this.endpoints[0] as string, this.#server.tls).tls !== undefined,
      members: this.#members,
      // With the flag, etcd reports no fsync at all.
      fsync: this.#options.unsafeNoFsync ? { isOn: false, meanMs: 0 } : assessFsync(metrics, inMemory),
      history: this.history,
      commands: 'server' in this.#side ? [] : this.#side.commands,
      isInMemory: inMemory,
      label: this.label,
    };
  }

  /** Stops a cluster that was started for the run, or removes the run's keys and leases. */
  async close(): Promise<void> {
    this.#monitoring.abort();
    await this.script?.end();
    this.leases.adopt(this.script?.leaseIds ?? []);
    if (this.prefix !== KEY_PREFIX) await this.#cleanUp();
    this.#options.pendingCleanups?.delete(this);
    this.#client.close();
    this.#internalChannel.close();
    if (!('server' in this.#side)) await this.#side.close();
  }

  #probe(): Promise<Probe[]> {
    return Promise.all(
      this.#server.endpoints.map(endpoint =>
        this.#callMember(endpoint, client => client.status(CALL_OPTIONS)).then(
          status => ({ name: endpoint, endpoint, status }),
          (error: EtcdError) => ({ name: endpoint, endpoint, status: undefined, error }),
        ),
      ),
    );
  }

  #callMember<Result>(endpoint: string, call: (client: EtcdClient) => Promise<Result>): Promise<Result> {
    const client = connectInternally(selectMember(this.#server, endpoint));
    return call(client).finally(() => client.close());
  }

  /** Puts the leader first, because forwarding would skew the results of a single client. Learners reject writes. */
  #orderEndpoints(probes: readonly Probe[]): void {
    const rank = ({ status }: Probe): number => (status === undefined ? 2 : status.leader === status.memberId ? 0 : 1);
    const voters = probes.filter(({ status }) => status?.isLearner !== true);
    const endpoints = voters.toSorted((left, right) => rank(left) - rank(right)).map(({ endpoint }) => endpoint);
    if (endpoints.length > 0) this.#server = { ...this.#server, endpoints };
  }

  async #findUnusedPrefix(): Promise<string> {
    for (;;) {
      const id = randomInt(36 ** RUN_ID_DIGITS).toString(36);
      const prefix = `${KEY_PREFIX}${id.padStart(RUN_ID_DIGITS, '0')}/`;
      if ((await this.countKeys(prefix)) === 0) return prefix;
    }
  }

  async #createBudget(statuses: readonly MemberStatus[]): Promise<SpaceBudget> {
    const metrics: Metrics = statuses[0]?.dbSizeQuotaBytes ? new Map() : await this.#readMetrics();
    const quota =
      statuses[0]?.dbSizeQuotaBytes || metrics.get('etcd_server_quota_backend_bytes') || QUOTA_BYTES_DEFAULT;
    const sizes = [...statuses.map(status => status.dbSizeBytes), metrics.get('etcd_mvcc_db_total_size_in_bytes') ?? 0];

    const isFull = statuses.some(({ errors }) => errors.some(error => error.includes('NOSPACE')));
    this.#sizeBytes = Math.max(...sizes);
    return new SpaceBudget(this.#sizeBytes, quota, isFull);
  }

  #readMetrics(): Promise<Metrics> {
    return readMetrics(this.#listMetricsRoutes());
  }

  #listMetricsRoutes(): Route[] {
    const httpEndpoints = 'server' in this.#side ? undefined : this.#side.httpEndpoints;
    return (httpEndpoints ?? this.endpoints).map(endpoint => createRoute(endpoint, this.#server.tls));
  }

  async #compact(): Promise<void> {
    const { members } = await collectStatus({ server: this.#server, cluster: undefined }, CALL_OPTIONS.timeoutMs);
    const { failures } = await reclaimSpace(this.#server, members);
    for (const [name, cause] of failures) this.#options.warn?.(escapeLine(`${name} was not defragmented: ${cause}`));
  }

  async #cleanUp(): Promise<void> {
    const { note, warn, compacts } = this.#options;
    try {
      const deleted = await this.#deleteKeys();
      await this.leases.revokeAll();
      if (compacts === true) await this.#compact();
      if (deleted === 0) return;
      const status = await this.#client.status(CALL_OPTIONS).catch(() => undefined);
      const size = status === undefined ? '' : ` (the store has ${megabytes(status.dbSizeBytes)})`;
      const history = compacts === true ? 'compacted' : `kept${size}; --compact discards all history`;
      note?.(`The run's keys under ${this.prefix} were deleted. Their history was ${history}.`);
    } catch (error) {
      const remedy = `delete the run's keys with kvorum del --prefix ${this.prefix}`;
      warn?.(`cannot clean up ${this.name}: ${escapeLine((error as Error).message)}; ${remedy}`);
    }
  }

  /** Retries at other members, because the run may have ended during an election. */
  async #deleteKeys(): Promise<number> {
    for (let attempt = 1; ; attempt++) {
      const { endpoints } = this.#server;
      const rotated = endpoints.map((_, at) => endpoints[(at + attempt - 1) % endpoints.length] as string);
      const client = connectTo({ ...this.#server, endpoints: rotated });
      try {
        return (await client.delete({ prefix: this.prefix }, CALL_OPTIONS)).deleted;
      } catch (error) {
        if (attempt === CLEANUP_ATTEMPTS) throw error;
      } finally {
        client.close();
      }
    }
  }
}

/** Opens the sides, followed by `tlsSides` with TLS, calls `use`, and closes them, also after an interruption. */
export async function withTargets<Result>(
  sides: readonly Side[],
  use: (targets: readonly Target[]) => Promise<Result>,
  options: TargetOptions = {},
  tlsSides: readonly Side[] = [],
): Promise<Result> {
  const targets: Target[] = [];
  try {
    for (const [at, side] of [...sides, ...tlsSides].entries()) {
      const hasTls = options.hasTls === true || at >= sides.length;
      const opened = typeof side === 'string' ? await startOwnCluster(side, { ...options, hasTls }) : side;
      const target = new Target(opened, options);
      targets.push(target);
      await target.prepare();
    }
    const result = await use(targets);
    for (const { script } of targets) {
      const error = await script?.end();
      if (error !== undefined) throw error;
    }
    return result;
  } finally {
    for (const target of targets) await target.close();
    options.signal?.throwIfAborted();
  }
}

function isUnreachable({ code }: EtcdError): boolean {
  return code === GrpcCode.Unavailable || code === GrpcCode.DeadlineExceeded;
}

function createTokenSource({ username, password = '' }: Server, client: EtcdClient): TokenSource | undefined {
  if (username === undefined) return undefined;
  const login = new Login(() => client.auth.authenticate(username, password, CALL_OPTIONS));
  return {
    token: () => login.token(),
    isExpired: (status, message, token) => login.isTokenError(new EtcdError(status, message), token),
  };
}
