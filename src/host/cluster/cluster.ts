/**
 * The cluster: founds or opens the data directory, starts a thread for each member, supervises them, opens their
 * endpoints, and stops everything.
 *
 *     start:  threads load | lock directory -> bind endpoints -> open members in parallel -> one campaigns -> ready
 *     close:  endpoints send GOAWAY -> members commit and end -> lock released
 *
 * `startCluster` of the library, the command and the lab use this class. Each of the other files here has one part of
 * it: the members of this host (roster.ts), one running member (supervised.ts), the rings between members (mesh.ts),
 * faults on them (partitions.ts), scheduled backups (backups.ts).
 *
 * Endpoints are bound before anything is written, so that a port in use leaves no half-founded cluster behind.
 */
import { rmSync } from 'node:fs';
import type { Logger } from 'pino';
import type { CallOptions } from '../../client/channel.js';
import type { EtcdClient } from '../../client/client.js';
import { nextRound, sleep } from '../../runtime/clock.js';
import { keepNodeTicksRunning } from '../../runtime/next-tick.js';
import { realClock } from '../../runtime/real-clock.js';
import { Cell, type MemberIdentity, type MemberReport, Role } from '../../transport/control.js';
import { createDoorbell, Doorbell, type DoorbellBuffer } from '../../transport/doorbell.js';
import { bootstrapIds } from '../../wire/ids.js';
import { Method } from '../../wire/methods.js';
import { decode, encode } from '../../wire/schema.js';
import { type HostAuth, prepareAuth } from '../auth/host-auth.js';
import { principalOf } from '../auth/principals.js';
import { type ClusterOptions, nameOf } from '../cluster-options.js';
import { type ClusterDescription, clusterIn, DataDirectory } from '../data/directory.js';
import { temporaryPath } from '../data/temporary.js';
import { exposureWarning } from '../edge.js';
import { Endpoint } from '../endpoint/endpoint.js';
import { inProcessClient } from '../endpoint/in-process.js';
import { type ListenAddress, parseClientUrl } from '../listen-address.js';
import { type Log, openLog } from '../logger.js';
import { type CallContext, serverContext } from '../member/call.js';
import { type HandleCallbacks, MemberHandle } from '../member/handle.js';
import type { MemberPort } from '../member/port.js';
import { type SavedSnapshot, saveSnapshot } from '../member/snapshots.js';
import { MemberThreads } from '../member/thread.js';
import {
  addedMetricsAddresses,
  type BackupSettings,
  type ResolvedOptions,
  resolveOptions,
  unusedTlsWarnings,
} from '../options.js';
import { awaited, clusterOpened, holdProcess, releaseProcess } from '../process.js';
import { invalidOption, StartError } from '../start-error.js';
import type { ClientCredentials } from '../tls/auto.js';
import type { OpenTls } from '../tls/open.js';
import { V8Tuning } from '../v8-tuning.js';
import { Backups, prepareBackups } from './backups.js';
import { forkedDescription, forkedOptions } from './fork.js';
import { type Advanced, type AdvanceOptions, type Checkpoint, Lab } from './lab.js';
import { Mesh } from './mesh.js';
import { type Faults, Partitions } from './partitions.js';
import { ResourceScope } from './resource-scope.js';
import { type AddMemberOptions, Roster } from './roster.js';
import { type ClusterMember, closeGraceMs, Supervised } from './supervised.js';

export type { Advanced, AdvanceOptions, Checkpoint } from './lab.js';
export type { Faults } from './partitions.js';
export type { AddMemberOptions } from './roster.js';
export type { ClusterMember, DiskFaults } from './supervised.js';

/** How long a start waits for a leader and for the published attributes of every member. */
const readyTimeoutMs = 30_000;

export class Cluster {
  readonly members: readonly ClusterMember[];
  readonly dataDir: string;
  /** What a client needs if kvorum has made the certificates (`tls: true`, --auto-tls): as PEM, and as files. */
  readonly tls: ClientCredentials | undefined;
  readonly logger: Logger;
  readonly #options: ClusterOptions;
  readonly #resolved: ResolvedOptions;
  readonly #auth: HostAuth;
  readonly #directory: DataDirectory;
  readonly #roster: Roster;
  readonly #supervised: readonly Supervised[];
  readonly #partitions: Partitions;
  readonly #doorbell: Doorbell;
  readonly #mesh: Mesh;
  readonly #lab: Lab;
  readonly #log: Log;
  #scope: ResourceScope | undefined;
  #closed: () => void;
  #backups: Backups | undefined;
  #closing: Promise<void> | undefined;
  #draining: Promise<void> = Promise.resolve();

  private constructor({ directory, options, resolved, auth, founding, tls, log, threads, closed }: ClusterParts) {
    this.#closed = closed;
    this.#auth = auth;
    const { logger } = log;
    const hostDoorbell = createDoorbell();
    const mesh = new Mesh();
    const seat = (identity: MemberIdentity, endpoint: Endpoint): Supervised =>
      seatMember({ directory, resolved, founding, mesh, hostDoorbell, logger, roster, threads }, identity, endpoint);
    const roster = new Roster(
      { directory, resolved, auth, mesh, logger, tls, client: this.#clientWith(serverContext), seat },
      founding.description,
    );
    this.#options = options;
    this.#resolved = resolved;
    this.#directory = directory;
    this.#roster = roster;
    this.#supervised = roster.members;
    this.#mesh = mesh;
    this.#partitions = new Partitions(mesh, roster.members);
    this.#doorbell = new Doorbell(hostDoorbell);
    this.logger = logger;
    this.#log = log;
    this.tls = tls?.credentials;
    this.dataDir = directory.path;
    this.members = roster.members;
    this.#lab = new Lab({
      session: founding.session,
      mesh,
      members: roster.members,
      electionTimeoutMs: resolved.settings.electionTimeoutMs,
      spokesman: () => this.#spokesman(),
      removeMember: name => roster.remove(name),
      confirmApplied: (port, options) => this.#confirmApplied(port, options),
      isClosed: () => this.#closing !== undefined,
    });
    for (const { identity, endpoint } of founding.seats) seat(identity, endpoint);
  }

  /**
   * Starts a cluster and waits until it has a leader. Throws StartError with a line that tells what to change.
   * `threads` may be loading already. The cluster takes them over.
   */
  static start(options: ClusterOptions = {}, threads = new MemberThreads(options)): Promise<Cluster> {
    return awaited(Cluster.#start(options, threads));
  }

  /** `begin` fills a new data directory, for example from a snapshot. */
  static async #start(
    options: ClusterOptions,
    threads: MemberThreads,
    begin?: (directory: DataDirectory) => Promise<void>,
  ): Promise<Cluster> {
    const { resolved, log } = await settingsOf(options, threads);
    const { logger } = log;
    const later = resolved.founders.filter(({ startsLater }) => startsLater === true);
    threads.load(resolved.members - later.length);
    const ephemeral = resolved.dataDir === undefined;
    const path = resolved.dataDir ?? temporaryPath();
    const endpoints: Endpoint[] = [];
    let directory: DataDirectory | undefined;
    let closed = (): void => {};
    let isRestored = false;
    try {
      if (resolved.backup !== undefined) prepareBackups(resolved.backup);
      const auth = await prepareAuth(resolved.auth, logger);
      isRestored = await beginWith(options, resolved, path);
      directory = DataDirectory.open(path, { ephemeral });
      closed = clusterOpened(() => {
        if (ephemeral) directory?.close();
      });
      if (directory.warning !== undefined) logger.warn(directory.warning);
      await begin?.(directory);
      const places = placesOf(resolved, directory.describe());
      const addresses = places.map(({ address }) => address);
      const tls = await tlsFor(resolved, addresses, directory, logger);
      for (const warning of unusedTlsWarnings(options, resolved)) logger.warn(warning);
      const { settings, http } = resolved;
      for (const { address, metrics, further } of places) {
        endpoints.push(await Endpoint.bind(address, settings, http, auth, tls, metrics, further));
      }
      const moved = movedWarning(addresses, endpoints);
      if (moved !== undefined) logger.warn(moved);
      const founding = foundOrReopen(directory, resolved, endpoints);
      const cluster = new Cluster({ directory, options, resolved, auth, founding, tls, log, threads, closed });
      const starting = cluster.#supervised.filter(member => !later.some(({ name }) => name === member.name));
      await cluster.#boot(starting);
      await threads.abandon();
      if (starting.length === cluster.members.length) cluster.#roster.founded();
      if (cluster.exposure !== undefined) logger.warn(cluster.exposure);
      if (resolved.backup !== undefined) cluster.#backUp(resolved.backup, founding.description.clusterId);
      if (options.keepProcessAlive === true) cluster.#keepProcessAlive();
      return cluster;
    } catch (error) {
      await threads.abandon();
      for (const endpoint of endpoints) await endpoint.close(0);
      directory?.close();
      closed();
      log.close();
      // The restored data were never used. They are removed, so that the same call can be repeated.
      if (isRestored && endpoints.length < resolved.listen.length) rmSync(path, { recursive: true, force: true });
      const isFull = (error as NodeJS.ErrnoException).code === 'ENOSPC';
      throw isFull
        ? new StartError(
            'KVORUM_NO_SPACE',
            `no space left on the disk of ${path}; make room there, or keep the data elsewhere`,
          )
        : error;
    }
  }

  /** The client URLs, one for each member, in the order of the members. */
  get endpoints(): string[] {
    return this.members.map(member => member.endpoint);
  }

  /** Whether {@link Cluster.close} was called. */
  get closed(): boolean {
    return this.#closing !== undefined;
  }

  /** A warning about members that other machines reach without TLS; undefined if there are none. */
  get exposure(): string | undefined {
    return exposureWarning(this.#supervised.filter(member => member.isExposed).map(({ endpoint }) => endpoint));
  }

  /** The present leader, according to the members that are not paused; undefined if there is none. */
  leader(): ClusterMember | undefined {
    let leader: Supervised | undefined;
    let term = -1;
    for (const member of this.#supervised) {
      const { cells } = member.handle;
      if (!member.running || member.paused || cells.get(Cell.role) !== Role.leader || cells.get(Cell.term) <= term)
        continue;
      leader = member;
      term = cells.get(Cell.term);
    }
    return leader;
  }

  /**
   * Adds a member to the running cluster and starts it: a voter, or a learner, which `promoteMember` can make a voter.
   * Resolves when it is ready.
   */
  addMember(options: AddMemberOptions = {}): Promise<ClusterMember> {
    return awaited(this.#roster.add(options));
  }

  /** Removes a member, by name or hexadecimal id, for good: its thread ends and its data are deleted. */
  removeMember(nameOrId: string): Promise<void> {
    return awaited(this.#roster.remove(nameOrId));
  }

  /**
   * Promotes a learner, by name or hexadecimal id, to a voter. Refused until the learner is in sync with the leader.
   */
  promoteMember(nameOrId: string): Promise<void> {
    return awaited(this.#roster.promote(nameOrId));
  }

  /** Transfers leadership to another member, which first catches up. Rejects with EtcdError. */
  async moveLeader(to: ClusterMember): Promise<void> {
    const request = encode('etcdserverpb.MoveLeaderRequest', { targetID: BigInt(`0x${to.id}`) });
    await this.#clientWith(serverContext).channel.unary(Method.MoveLeader, request);
  }

  /**
   * Cuts the members of each group off from all members outside of it. Members in no group form one together, so
   * `partition([leader])` isolates the leader. A partition replaces the one before. Clients still reach every member.
   * Throws StartError if a member is in two groups or not of this cluster.
   */
  partition(...groups: readonly (readonly ClusterMember[])[]): void {
    this.#partitions.partition(groups);
  }

  /**
   * Sets the faults of messages from `from` to `to`: dropped, delayed, duplicated, reordered, or all of them lost
   * (`cut`). They replace the link's former faults; `{}` ends them. Throws StartError.
   */
  disturb(from: ClusterMember, to: ClusterMember, faults: Partial<Faults>): void {
    this.#partitions.disturb(from, to, faults);
  }

  /** Ends all faults of the network between members. */
  heal(): void {
    this.#partitions.heal();
  }

  /**
   * Keeps the present state: keys with their revisions, leases, users and roles, alarms. The result's `restore` brings
   * it back within milliseconds, whatever its size. Rejects with StartError.
   */
  async checkpoint(): Promise<Checkpoint> {
    const scope = this.#openScope;
    const checkpoint = await this.#lab.checkpoint();
    scope?.add(() => checkpoint.release());
    return checkpoint;
  }

  /** Starts a second cluster from the state of this one, with its own ports and data. Rejects with StartError. */
  async fork(): Promise<Cluster> {
    const scope = this.#openScope;
    const begin = async (directory: DataDirectory): Promise<void> => {
      const description = forkedDescription(this.#roster.description);
      directory.record(description);
      const members = this.members.map(({ id, name }) => {
        return { id: BigInt(`0x${id}`), directory: directory.memberDirectory(name) };
      });
      await this.#lab.fork(members);
    };
    const options = forkedOptions(this.#options, this.#resolved);
    const fork = await awaited(Cluster.#start(options, new MemberThreads(this.#options), begin));
    scope?.add(() => fork.close());
    return fork;
  }

  /**
   * Lets time pass at once for leases, tokens and auto-compaction. Leases that a connected client keeps alive are
   * renewed on the way; the others expire in their order. Raft, requests and the network keep to real time. Rejects
   * with StartError.
   */
  advance(options: AdvanceOptions): Promise<Advanced> {
    return this.#lab.advance(options);
  }

  /**
   * A client that reaches the members without sockets. It ends with the cluster, or with its own `close`. With auth on
   * it has all permissions, because the program that runs the cluster is its administrator.
   */
  client(): EtcdClient {
    const client = this.#clientWith(serverContext);
    this.#openScope?.add(() => client.close());
    return client;
  }

  /**
   * Opens the scope of one test. Until it is closed, it owns the results of `client`, `checkpoint` and `fork`.
   *
   * @internal
   */
  openScope(): ResourceScope {
    this.#scope = new ResourceScope();
    return this.#scope;
  }

  get #openScope(): ResourceScope | undefined {
    return this.#scope?.isClosed === false ? this.#scope : undefined;
  }

  /**
   * A client with the permissions of the user who has this token; without a token, those of an anonymous client.
   *
   * @internal
   */
  async clientOf(token: string | undefined): Promise<EtcdClient> {
    return this.#clientWith({ principal: await principalOf(this.#auth, token) });
  }

  #clientWith(context: CallContext, port = () => this.#preferredPort()): EtcdClient {
    const isClosed = (): boolean => this.#closing !== undefined;
    return inProcessClient(port, { context, auth: this.#auth, isClosed });
  }

  /**
   * A hash of the data of each running member, by the member's name. In a healthy cluster all are equal.
   *
   * @internal
   */
  async hashes(): Promise<ReadonlyMap<string, number>> {
    const { revision } = await this.#clientWith(serverContext).getAll('\0', { countOnly: true });
    const asked = this.#supervised.filter(({ running, paused }) => running && !paused);
    const hashes = asked.map(async ({ name, handle }) => {
      await this.#confirmApplied(handle.port);
      const request = encode('etcdserverpb.HashKVRequest', { revision });
      const answer = await this.#memberClient(handle.port).channel.unary(Method.HashKv, request);
      const { hash } = decode('etcdserverpb.HashKVResponse', answer);
      return [name, hash] as const;
    });
    return new Map(await Promise.all(hashes));
  }

  /**
   * Writes a snapshot of everything acknowledged so far to a file that etcd can restore. The file appears complete and
   * checked, or not at all. Rejects with StartError or EtcdError.
   */
  snapshot(path: string, options: { readonly signal?: AbortSignal } = {}): Promise<SavedSnapshot> {
    return awaited(this.#snapshot(path, options));
  }

  async #snapshot(path: string, options: { readonly signal?: AbortSignal }): Promise<SavedSnapshot> {
    const port = this.#preferredPort();
    await this.#confirmApplied(port, options);
    return await saveSnapshot(port, path, options.signal);
  }

  /** Resolves when a member has applied everything that was committed before. */
  async #confirmApplied(port: MemberPort, options: CallOptions = {}): Promise<void> {
    const request = encode('etcdserverpb.MemberListRequest', { linearizable: true });
    await this.#memberClient(port).channel.unary(Method.MemberList, request, options);
  }

  /** A client of this one member, with all permissions. It repeats a read that a change of the leader has failed. */
  #memberClient(port: MemberPort): EtcdClient {
    return this.#clientWith(serverContext, () => port);
  }

  /** Stops everything. Further calls return the same promise as the first. */
  close(): Promise<void> {
    this.#closing ??= awaited(this.#close());
    return this.#closing;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  async #boot(members: readonly Supervised[]): Promise<void> {
    this.#draining = this.#drainLoop();
    try {
      await this.#openMembers(members);
      // A member that was removed just before the last stop learns of it now, and is not waited for.
      const ready = Promise.all(this.#supervised.map(({ handle, retired }) => Promise.race([handle.ready, retired])));
      const timeout = new AbortController();
      const late = sleep(realClock, readyTimeoutMs, { signal: timeout.signal }).then(
        () => 'late',
        () => 'aborted',
      );
      if ((await Promise.race([ready, late])) === 'late') {
        throw new StartError(
          'KVORUM_NO_LEADER',
          `no leader after ${readyTimeoutMs / 1000} s; run with ${nameOf('logLevel')} debug to see why`,
        );
      }
      timeout.abort();
    } catch (error) {
      await this.#stopMembers();
      throw error instanceof StartError ? error : new StartError('KVORUM_START_FAILED', (error as Error).message);
    }
  }

  /**
   * Starts the members and lets one of them campaign. In a new cluster all logs are equal, so it is the
   * member that completes a majority, while the others still start. Otherwise it is the one with the best log, once all
   * have started.
   */
  async #openMembers(members: readonly Supervised[]): Promise<void> {
    const majority = Math.floor(this.#supervised.length / 2) + 1;
    let founded = 0;
    const open = async (member: Supervised): Promise<MemberReport> => {
      const report = await member.boot();
      if (report.founded) founded += 1;
      if (report.founded && founded === majority) member.handle.campaign();
      return report;
    };
    const reports = await Promise.all(members.map(open));
    if (founded >= majority) return;
    const best = reports.reduce((a, b, at) => {
      const other = reports[a] as (typeof reports)[number];
      if (b.isVoter !== other.isVoter) return b.isVoter ? at : a;
      const newer = b.lastTerm > other.lastTerm || (b.lastTerm === other.lastTerm && b.lastIndex > other.lastIndex);
      return newer ? at : a;
    }, 0);
    members[best]?.handle.campaign();
  }

  /**
   * The loop of the main thread's end of all rings. One doorbell wakes it; it handles a limited batch, then sockets
   * have a turn.
   */
  async #drainLoop(): Promise<void> {
    const tuning = new V8Tuning(() => this.#ringBytes());
    while (this.#closing === undefined || this.#supervised.some(member => member.handle.running)) {
      keepNodeTicksRunning();
      let more = false;
      for (const { handle } of this.#supervised) {
        more = handle.port.drain() || more;
        handle.port.flush();
      }
      const nowMs = realClock.nowMs();
      tuning.round(nowMs);
      // With a doorbell that rings all the time there is no sleep, so the event loop gets a round for the sockets.
      await ((more ? undefined : this.#doorbell.wait(idleWaitMs, nowMs)) ?? nextRound(realClock));
    }
  }

  #ringBytes(): number {
    const counts = this.#supervised.map(({ handle }) => handle.port.ringBytes);
    return counts.reduce((sum, { toMember, fromMember }) => sum + toMember + fromMember, 0);
  }

  /** The leader. Without one, another running member. */
  #spokesman(): Supervised {
    const member =
      (this.leader() as Supervised | undefined) ??
      this.#supervised.find(other => other.running && !other.paused && !other.removed);
    return member ?? (this.#supervised[0] as Supervised);
  }

  #preferredPort(): MemberPort {
    return this.#spokesman().handle.port;
  }

  #keepProcessAlive(): void {
    holdProcess();
    const closed = this.#closed;
    this.#closed = () => {
      closed();
      releaseProcess();
    };
  }

  #backUp(settings: BackupSettings, clusterId: string): void {
    const save = (path: string, signal: AbortSignal) => this.#snapshot(path, { signal });
    this.#backups = new Backups(settings, clusterId, save, this.logger);
  }

  async #close(): Promise<void> {
    await this.#backups?.stop();
    await this.#roster.close();
    await Promise.all(this.#supervised.map(member => member.endpointClose(closeGraceMs)));
    await this.#stopMembers();
    this.#directory.close();
    this.#closed();
    this.logger.info('closed');
    this.#log.close();
  }

  async #stopMembers(): Promise<void> {
    this.#closing ??= Promise.resolve();
    await Promise.all(this.#supervised.map(member => member.retire()));
    this.#doorbell.wake();
    await this.#draining;
    this.#doorbell.close();
    this.#mesh.close();
  }
}

/** The longest sleep of the drain loop if nothing rings. */
const idleWaitMs = 500;

/** The TLS settings of the endpoints; undefined if none of them uses TLS. */
async function tlsFor(
  { tls, founders }: ResolvedOptions,
  addresses: readonly ListenAddress[],
  directory: DataDirectory,
  logger: Logger,
): Promise<OpenTls | undefined> {
  if (tls === undefined) return undefined;
  const { openTls } = await import('../tls/open.js');
  const own = founders.flatMap(({ further, advertise = [] }) => [
    ...further,
    ...advertise.map(url => parseClientUrl(url)),
  ]);
  const hosts = [...addresses, ...own].map(({ host }) => host);
  return openTls(tls, hosts, directory.path, logger);
}

/**
 * Creates the data directory from a snapshot or a running server. Returns false if the cluster starts empty or has data
 * already.
 */
async function beginWith({ fromSnapshot, from }: ClusterOptions, resolved: ResolvedOptions, dataDir: string) {
  if (fromSnapshot !== undefined && from !== undefined) {
    throw invalidOption('a cluster begins from a snapshot file or from a server; drop one of fromSnapshot and from');
  }
  if (fromSnapshot !== undefined) await restoreFor(resolved, fromSnapshot, dataDir);
  else if (from === undefined || clusterIn(dataDir) !== undefined) return false;
  else {
    const { restoreFromServer } = await import('../data/from-server.js');
    await restoreFromServer(from, dataDir, file => restoreFor(resolved, file, dataDir));
  }
  return true;
}

async function restoreFor(resolved: ResolvedOptions, file: string, dataDir: string): Promise<void> {
  const { restoreSnapshot } = await import('../data/restore.js');
  const members = resolved.founders.map(({ name, peerUrls }) => ({ name, peerUrls }));
  const { durable, quotaBackendBytes } = resolved.settings;
  await restoreSnapshot({ file, dataDir, members, token: resolved.token, durable, quotaBackendBytes });
}

interface ClusterParts {
  readonly directory: DataDirectory;
  readonly options: ClusterOptions;
  readonly resolved: ResolvedOptions;
  readonly auth: HostAuth;
  readonly founding: Founding;
  readonly tls: OpenTls | undefined;
  readonly log: Log;
  readonly threads: MemberThreads;
  /** To be called when the data directory is closed. */
  readonly closed: () => void;
}

interface Founding {
  readonly clusterId: bigint;
  /** The number of this run of the cluster. */
  readonly session: bigint;
  /** The founding members. */
  readonly identities: readonly MemberIdentity[];
  /** The members to run now. */
  readonly seats: readonly { readonly identity: MemberIdentity; readonly endpoint: Endpoint }[];
  readonly description: Omit<ClusterDescription, 'formatVersion'>;
}

interface Place {
  readonly address: ListenAddress;
  readonly metrics: readonly ListenAddress[];
  readonly further?: readonly ListenAddress[];
}

/** The addresses of the present members: the remaining founding members, then those that were added. */
function placesOf(resolved: ResolvedOptions, known: ClusterDescription | undefined): Place[] {
  const { founders, listen, listenMetrics, secureAdded: secure } = resolved;
  const founding = founders.map(({ further, metrics }, at) => ({
    address: listen[at] as ListenAddress,
    metrics: metrics ?? listenMetrics.slice(at, at + 1),
    further,
  }));
  const left = founding.filter((_, at) => !(known?.removed ?? []).includes(known?.members[at]?.id ?? ''));
  const added = (known?.added ?? []).map(({ clientUrl, metricsUrl }) => ({
    address: { ...parseClientUrl(clientUrl), secure },
    metrics: addedMetricsAddresses(resolved, metricsUrl),
  }));
  return [...left, ...added];
}

/** A warning about members whose ports were in use; undefined if there are none. */
function movedWarning(wanted: readonly ListenAddress[], endpoints: readonly Endpoint[]): string | undefined {
  const ports = endpoints.map(({ url }, at) => [wanted[at] as ListenAddress, parseClientUrl(url).port] as const);
  const moved = ports.filter(([{ port, orNextFree }, taken]) => orNextFree === true && port !== 0 && port !== taken);
  if (moved.length === 0) return undefined;
  const inUse = moved.map(([{ port }]) => port).join(', ');
  return `port${moved.length === 1 ? '' : 's'} ${inUse} in use; took ${moved.map(([, taken]) => taken).join(', ')}`;
}

function foundOrReopen(directory: DataDirectory, resolved: ResolvedOptions, endpoints: readonly Endpoint[]): Founding {
  const known = directory.describe();
  const founding = resolved.founders.map((founder, at) => known?.members[at] ?? founder);
  const ids = bootstrapIds(
    founding.map(member => member.peerUrls),
    resolved.token,
  );
  const identities = founding.map(({ name, peerUrls }, at) => ({
    name,
    peerUrls,
    id: ids.memberIds[at] as bigint,
    clientUrls: [],
  }));
  const description: Omit<ClusterDescription, 'formatVersion'> = known ?? {
    clusterId: ids.clusterId.toString(16),
    token: resolved.token,
    members: identities.map(({ id, name, peerUrls }) => ({ id: id.toString(16), name, peerUrls })),
    complete: false,
  };
  if (known === undefined) {
    directory.record(description);
  } else if (known.members.length !== resolved.members) {
    const found = known.members.length;
    throw new StartError(
      'KVORUM_DATA_DIR_MISMATCH',
      `data directory ${directory.path} holds a cluster of ${found} members, not ${resolved.members}; ` +
        `start it with ${nameOf('members')} ${found} or choose another ${nameOf('dataDir')}`,
    );
  } else if (known.clusterId !== ids.clusterId.toString(16)) {
    throw new StartError(
      'KVORUM_DATA_DIR_MISMATCH',
      `data directory ${directory.path} belongs to cluster ${known.clusterId} (token ${known.token}), ` +
        `not ${ids.clusterId.toString(16)} (token ${resolved.token}); choose another ${nameOf('dataDir')}`,
    );
  } else {
    directory.raiseFormat(known);
  }
  const { added = [], removed = [] } = description;
  const left = identities.filter(({ id }) => !removed.includes(id.toString(16)));
  const seats = [...left, ...added.map(member => ({ ...member, id: BigInt(`0x${member.id}`) }))].map(
    ({ id, name, peerUrls }, at) => {
      const endpoint = endpoints[at] as Endpoint;
      const founder = resolved.founders[identities.findIndex(other => other.id === id)];
      const clientUrls = founder?.advertise ?? endpoint.advertisedUrls;
      return { identity: { id, name, peerUrls, clientUrls }, endpoint };
    },
  );
  const session = BigInt(Math.floor(realClock.random() * 2 ** 53));
  return { clusterId: ids.clusterId, session, identities, seats, description };
}

interface Seating {
  readonly directory: DataDirectory;
  readonly resolved: ResolvedOptions;
  readonly founding: Founding;
  readonly mesh: Mesh;
  readonly hostDoorbell: DoorbellBuffer;
  readonly logger: Logger;
  readonly roster: Roster;
  readonly threads: MemberThreads;
}

/** Creates a member with its place in the mesh. Its thread is started later. */
function seatMember(seating: Seating, identity: MemberIdentity, endpoint: Endpoint): Supervised {
  const { directory, resolved, founding, mesh, hostDoorbell, logger, roster, threads } = seating;
  const { description } = founding;
  const isFounding = founding.identities.some(({ id }) => id === identity.id);
  const known = description.added?.find(({ id }) => id === identity.id.toString(16));
  const position = mesh.join(identity.id);
  const recipe = {
    position,
    session: founding.session,
    clusterId: founding.clusterId,
    identity,
    founding: isFounding ? founding.identities : [],
    directory: directory.memberDirectory(identity.name),
    settings: resolved.settings,
    mayFound: !(isFounding ? description.complete : known?.complete === true),
    doorbell: mesh.doorbell(position),
    hostDoorbell,
    peers: () => mesh.peersOf(position),
  };
  const callbacks = {
    gone: () => {
      for (const { handle } of roster.members) if (handle.position !== position) handle.port.peerGone(position);
    },
    members: (appliedIndex: number, list: Uint8Array) => roster.heard(identity.id, appliedIndex, list),
  };
  const createHandle = (all: HandleCallbacks) => new MemberHandle(recipe, threads, all);
  const member = new Supervised(identity, endpoint, logger, callbacks, createHandle);
  for (const { handle } of roster.members) handle.connect(mesh.between(handle.position, position));
  roster.members.push(member);
  return member;
}

/** The checked options. If they are wrong, `threads` are ended before the error is thrown. */
async function settingsOf(options: ClusterOptions, threads: MemberThreads) {
  try {
    const resolved = resolveOptions(options);
    return { resolved, log: openLog(resolved.log) };
  } catch (error) {
    await threads.abandon();
    throw error;
  }
}
