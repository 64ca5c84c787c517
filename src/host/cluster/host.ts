/**
 * The parts of a running cluster, and their wiring. start.ts creates a host, `Cluster` is its public facade, and kvorum's
 * own commands, lab and fixtures use its parts directly.
 *
 *     close:  dependents and background work stop -> endpoints send GOAWAY -> members commit and stop -> lock released
 *
 * Invariant: the parts are created in the order of the constructor, and reach a later one only through a callback.
 */
import { resolve } from 'node:path';
import type { Logger } from 'pino';
import { StartError } from '../../base/start-error.js';
import type { Channel } from '../../client/channel.js';
import { createClient, type EtcdClient, EtcdError } from '../../client/client.js';
import { createDeferred } from '../../runtime/deferred.js';
import { holdProcess, keepAliveUntil, releaseProcess } from '../../runtime/hold-process.js';
import { realClock } from '../../runtime/real-clock.js';
import { ClockOffset } from '../../transport/clock-offset.js';
import type { MemberIdentity } from '../../transport/control.js';
import { createDoorbell } from '../../transport/doorbell.js';
import { RejectedWrites } from '../../transport/rejected-writes.js';
import { SharedFlush } from '../../transport/shared-flush.js';
import { GrpcCode } from '../../wire/errors.js';
import { formatInsecureListenerWarning } from '../config/connection-limits.js';
import type { Endpoint } from '../endpoint/endpoint.js';
import { inProcessClient } from '../endpoint/in-process.js';
import { Interceptor } from '../intercept/interceptor.js';
import { type CallContext, SERVER_CONTEXT } from '../member/call.js';
import { type BootConfig, MemberHandle } from '../member/handle.js';
import { trackOwnConnections } from '../member/own-connections.js';
import type { MemberPort } from '../member/port.js';
import { serveRenewalQueries } from '../member/renewal-queries.js';
import { type SavedSnapshot, SnapshotFailure, saveSnapshot } from '../member/snapshots.js';
import { ProxyListener } from '../proxy/listener.js';
import { SlowLog } from '../slow-log/slow-log.js';
import { Backups } from './backups.js';
import { Checkpoints } from './checkpoints.js';
import { ClusterControls } from './controls.js';
import { DamageReport } from './damage-report.js';
import type { Dependent, OwnedLab } from './dependents.js';
import type { HostRequests } from './host-requests.js';
import { Incidents } from './incidents/incidents.js';
import { MembershipManager } from './membership.js';
import { Mesh } from './mesh.js';
import { PendingChanges } from './pending-changes.js';
import { Proxies } from './proxies.js';
import { Recorder } from './recorder.js';
import type { LocalMember, RemoteMembers } from './remote-members.js';
import { Replacer } from './replacer.js';
import { Scopes } from './resource-scope.js';
import type { Resources } from './resources.js';
import { RingReader } from './ring-reader.js';
import { CLOSE_GRACE_MS, MemberSupervisor } from './supervisor.js';
import type { ClusterClientOptions, HealAllOptions } from './test-cluster.js';

interface ClientOptions {
  /** The caller, and its proxy. By default, kvorum itself, which has all permissions. */
  readonly context?: CallContext;
  /** The port of the only member that gets the calls. By default, the client fails over. */
  readonly pinned?: MemberPort | undefined;
  /** Whether rules, traces and request metrics see the calls. They cover the application's, and none of kvorum's own. */
  readonly isIntercepted?: boolean;
}

export class Host {
  readonly resources: Resources;
  readonly logger: Logger;
  readonly interceptor = new Interceptor(realClock, name => this.proxies.find(name));
  readonly scopes = new Scopes();
  readonly pending = new PendingChanges(this.scopes);
  /** While there is one, no checkpoint can be restored. */
  readonly dependents = new Set<Dependent>();
  readonly proxies: Proxies;
  readonly membership: MembershipManager;
  readonly members: readonly MemberSupervisor[];
  readonly recorder: Recorder;
  readonly damage: DamageReport;
  readonly controls: ClusterControls<MemberSupervisor>;
  readonly requests: HostRequests<MemberSupervisor>;
  readonly checkpoints: Checkpoints;
  readonly incidents: Incidents;
  readonly replacer: Replacer;
  readonly #directoryLost = createDeferred<StartError>();
  /** Resolves if the data directory is deleted, moved or replaced. The host logs that, and closes itself. */
  readonly directoryLost = this.#directoryLost.promise;
  readonly #closed = createDeferred<void>();
  /** Resolves when `close()` has finished, even with an error. */
  readonly whenClosed = this.#closed.promise;
  readonly clockOffset = new ClockOffset();
  lab: OwnedLab | undefined;
  readonly #remote: RemoteMembers | undefined;
  readonly #memberName: string | undefined;
  readonly #mesh = new Mesh();
  readonly #doorbell = createDoorbell();
  readonly #rejectedWrites = new RejectedWrites();
  readonly #sharedFlush = new SharedFlush();
  readonly #stopTrackingConnections = trackOwnConnections();
  readonly #slowLog: SlowLog;
  readonly #ringReader: RingReader;
  #backups: Backups | undefined;
  #closing: Promise<void> | undefined;

  /** Creates the parts and the members, whose threads start later. `remote` and `memberName` are as in StartVariant. */
  constructor(resources: Resources, remote: RemoteMembers | undefined, memberName: string | undefined) {
    const { options, logger, auth, directory, bootstrap } = resources;
    const record = (event: string): void => logger.info(event);
    this.resources = resources;
    this.logger = logger;
    this.#remote = remote;
    this.#memberName = memberName;
    this.#slowLog = new SlowLog(logger, options.slowLog);
    this.proxies = new Proxies({
      clock: realClock,
      record,
      onCreate: proxy => this.scopes.current?.add(() => proxy.close()),
      openChannel: (pinning, proxy) => this.openUserChannel(pinning, proxy),
      createClient: channel => this.createUserClient(channel),
    });
    const client = this.client();
    const membership = new MembershipManager(resources, this.#mesh, client, {
      createMember: (identity, endpoint) => this.#addMember(identity, endpoint),
      onRemoved: () => this.recorder.update(),
      follow: remote?.follow.bind(remote),
    });
    this.membership = membership;
    this.members = membership.members;
    this.recorder = new Recorder(resources, membership, remote?.tls);
    this.damage = new DamageReport(membership, directory);
    this.controls = new ClusterControls({
      clock: realClock,
      clockOffset: this.clockOffset,
      network: this.#mesh,
      membership,
      electionTimeoutMs: options.settings.electionTimeoutMs,
      tokens: auth.tokens,
      interceptor: this.interceptor,
      record,
      listProxies: () => this.proxies.all,
      isClosed: () => this.closed,
      onHeal: () => this.incidents.heal(),
      memberClient: pinned => this.client({ pinned }),
      awaited: keepAliveUntil,
    });
    const { controls, members, interceptor } = this;
    this.requests = controls.requests;
    const checkpoints = new Checkpoints(resources, this.requests, membership, interceptor, this.dependents);
    this.checkpoints = checkpoints;
    this.incidents = new Incidents({ resources, controls, members, interceptor, checkpoints, client });
    this.replacer = new Replacer(resources, membership, this.requests, this.damage);
    for (const { identity, endpoint } of bootstrap.members) this.#addMember(identity, endpoint);
    resources.metrics?.follow(members);
    this.#ringReader = new RingReader(
      this.#doorbell,
      members,
      () => this.closed,
      options.given.tuneV8 === true,
      remote,
    );
    this.#ringReader.start();
  }

  /** Whether `close()` was called, the start has failed, or the data directory was lost. */
  get closed(): boolean {
    return this.#closing !== undefined;
  }

  /** The only member of a process whose peers are remote, with the parts that connect it to them. */
  get localMember(): LocalMember {
    const { membership, damage, members } = this;
    return {
      member: members[0] as MemberSupervisor,
      membership,
      damage,
      mesh: this.#mesh,
      hostDoorbell: this.#doorbell,
    };
  }

  get insecureListenerWarning(): string | undefined {
    return formatInsecureListenerWarning(
      this.members.flatMap(({ isExposed, endpoint }) => (isExposed ? endpoint : [])),
    );
  }

  /** The last step of a start: begins the background work. Throws StartError if the directory is already lost. */
  serve(): void {
    const { options, directory } = this.resources;
    if (options.deferredMembers.length === 0) this.membership.markBootstrapped();
    directory.keepFilesRecent(this.members);
    // From here on the host closes itself after a loss, so no later step may fail the start.
    directory.watch(loss => this.#abandon(loss));
    this.replacer.watchRequests();
    if (this.#remote === undefined) this.#startBackups();
    else void this.#remote.ready.then(() => this.#startBackups());
    if (options.given.keepProcessAlive !== true) return;
    holdProcess();
    void this.whenClosed.then(releaseProcess);
  }

  /** Stops the members of a start that has failed. That start releases the resources. */
  async abortStart(): Promise<void> {
    this.recorder.close();
    await this.membership.close();
    this.#closing = Promise.resolve();
    await this.#stopMembers();
  }

  /** Stops everything gracefully, and releases the resources. Every call returns the same promise. */
  close(): Promise<void> {
    this.#closing ??= keepAliveUntil(this.#close().finally(() => this.#closed.resolve()));
    return this.#closing;
  }

  /** Returns an in-process client that belongs to no scope. */
  client({ context = SERVER_CONTEXT, pinned, isIntercepted = false }: ClientOptions = {}): EtcdClient {
    const { auth, directory } = this.resources;
    const findMember = (port: MemberPort) => this.members.find(({ handle }) => handle.port === port);
    const memberName = (port: MemberPort): string => findMember(port)?.name ?? '';
    return inProcessClient(() => pinned ?? this.controls.topology.preferredMember().handle.port, {
      context,
      auth,
      isClosed: () => this.closed,
      failsOver: pinned === undefined,
      interception: isIntercepted ? { interceptor: this.interceptor, slowLog: this.#slowLog, memberName } : undefined,
      findCounts: isIntercepted ? port => findMember(port)?.grpcCounts : undefined,
      findCloseCause: () => directory.findLoss(),
      // The topology has no members of other processes.
      findElection: this.#remote === undefined ? () => this.controls.topology.findElection() : undefined,
    });
  }

  /** Opens the channel of `cluster.client(options)`, or of a proxy's client. */
  openUserChannel(options: ClusterClientOptions, proxy?: CallContext['proxy']): Channel {
    const pinned = this.controls.findPinned(options)?.handle.port;
    return this.client({ context: { ...SERVER_CONTEXT, proxy }, pinned, isIntercepted: true }).channel;
  }

  /** Returns a client whose leases `advance` follows, and that the running test owns. */
  createUserClient(channel: Channel): EtcdClient {
    const client = createClient({ ...channel, leaseHolders: this.controls.clock.leaseHolders });
    this.scopes.current?.add(() => client.close());
    return client;
  }

  healAll(options?: HealAllOptions): Promise<void> {
    return keepAliveUntil(this.controls.healAll(options, () => this.pending.waitForTransfers()));
  }

  /** Like `healAll`, before a reset: the writes that a proxy holds must not reach the next test. Proxies stay open. */
  recover(options?: HealAllOptions): Promise<void> {
    for (const proxy of this.proxies.all) if (proxy.isCut) proxy.reset();
    return this.healAll(options);
  }

  /** Writes everything that was acknowledged so far to a snapshot file. Rejects with StartError or EtcdError. */
  async saveSnapshot(path: string, options: { readonly signal?: AbortSignal }): Promise<SavedSnapshot> {
    const absolute = resolve(path);
    const member = this.controls.topology.preferredMember();
    await this.requests.confirmApplied(member, options);
    try {
      return await saveSnapshot(member.handle.port, absolute, options.signal);
    } catch (cause) {
      if (!(cause instanceof SnapshotFailure)) throw cause;
      throw new StartError('KVORUM_SNAPSHOT_FAILED', cause.message, { cause });
    }
  }

  /** Creates a member, and links it to the others and to the proxies. `stored` is its identity in the description. */
  #addMember(stored: MemberIdentity, endpoint: Endpoint): MemberSupervisor {
    const { options, directory, threads } = this.resources;
    const { membership, damage } = this;
    const position = this.#mesh.join(stored.id);
    const config = this.#createBootConfig(stored, position);
    const member: MemberSupervisor = new MemberSupervisor(
      { ...config.identity, storedName: stored.name },
      endpoint,
      this.logger,
      {
        checkDirectory: () => directory.checkOwned(),
        gone: () => {
          // A lost directory is no damage of this member, and no reason to restart it.
          directory.findLoss();
          for (const { handle } of this.members) if (handle.position !== position) handle.port.peerGone(position);
          this.#remote?.memberGone();
        },
        members: (appliedIndex, list, removedIds) =>
          membership.onMemberTable(stored.id, appliedIndex, list, removedIds),
        describeDamage: () => damage.errorFor(member).message,
        describeCrashLoopRemedy: () => damage.crashLoopRemedy(member),
      },
      callbacks => new MemberHandle(config, threads, callbacks),
    );
    serveRenewalQueries(member.handle.port, () => this.members.map(({ handle }) => handle));
    member.handle.port.onSlowApply = notice => this.#slowLog.logUnawaitedApply(notice, member.name);
    endpoint.serve(member.handle, {
      memberName: member.name,
      hosting: { has_process_per_member: this.#remote !== undefined, starts_added_members: options.startAddedMembers },
      interceptor: this.interceptor,
      slowLog: this.#slowLog,
      replaceMember: name => {
        damage.checkReplaceable(name);
        const target = this.controls.member(name);
        if (target !== member) return this.replacer.replace(target);
        // The member's endpoint would close before the response.
        throw new EtcdError(GrpcCode.FailedPrecondition, `member ${name} cannot replace itself; call another member`);
      },
    });
    for (const { handle } of this.members) handle.connect(this.#mesh.between(handle.position, position));
    membership.members.push(member);
    this.proxies.addMember(stored.id, link => ProxyListener.open(link, endpoint), member.whenRemoved, this.logger);
    endpoint.onListeningChange = () => this.recorder.update();
    this.recorder.update();
    return member;
  }

  #createBootConfig(stored: MemberIdentity, position: number): BootConfig {
    const { options, directory, bootstrap } = this.resources;
    const isInitial = bootstrap.identities.some(({ id }) => id === stored.id);
    const newName = isInitial || this.#remote !== undefined ? this.#memberName : undefined;
    const added = this.membership.description.added?.find(({ id }) => id === stored.id.toString(16));
    return {
      position,
      session: bootstrap.session,
      clusterId: bootstrap.clusterId,
      identity: { ...stored, name: newName ?? stored.name },
      initialMembers: isInitial ? bootstrap.identities : [],
      directory: directory.memberDirectory(stored.name),
      lockFile: directory.lockFile,
      settings: options.settings,
      mayBootstrap: !(isInitial ? bootstrap.description.complete : added?.complete === true),
      doorbell: this.#mesh.doorbell(position),
      hostDoorbell: this.#doorbell,
      clockOffset: this.clockOffset.buffer,
      rejectedWrites: this.#rejectedWrites.buffer,
      sharedFlush: this.#remote === undefined ? this.#sharedFlush.buffer : undefined,
      peers: () => this.#mesh.peersOf(position),
      ...bootstrap.bootConfig,
    };
  }

  #startBackups(): void {
    const { options, directory, logger } = this.resources;
    if (options.backup === undefined || this.closed) return;
    const { clusterId, standsFor } = this.membership.description;
    const memberId = standsFor === undefined ? undefined : this.members[0]?.id;
    const save = (path: string, signal: AbortSignal) => this.saveSnapshot(path, { signal });
    this.#backups = new Backups(options.backup, { clusterId, memberId, directory, save, logger });
  }

  /** Kills the members, whose writes would be lost, and closes the host. */
  #abandon(loss: StartError): void {
    this.logger.error(`stopping the cluster: ${loss.message}`);
    for (const member of this.members) member.abandon(loss);
    this.#directoryLost.resolve(loss);
    // Deferred, because `close` itself may have found the loss.
    void this.directoryLost.then(() => this.close());
  }

  async #close(): Promise<void> {
    const { metrics, closeDirectory, log } = this.resources;
    metrics?.close();
    this.#stopTrackingConnections();
    this.incidents.heal();
    for (const dependent of [...this.dependents]) await dependent.stop().catch(() => {});
    this.interceptor.close();
    this.proxies.close();
    this.recorder.close();
    this.replacer.close();
    await this.lab?.close();
    await this.#backups?.stop();
    await this.membership.close();
    await Promise.all(this.members.map(member => member.closeEndpoint(CLOSE_GRACE_MS)));
    // The cluster continues without this process, so a leader transfers its leadership.
    if (this.#remote !== undefined) await this.members[0]?.handle.stop(true);
    await this.#stopMembers();
    closeDirectory();
    this.#slowLog.close();
    this.logger.info('closed');
    log.close();
  }

  async #stopMembers(): Promise<void> {
    await Promise.all(this.members.map(member => member.shutDown()));
    await this.#remote?.close();
    await this.#ringReader.close();
    this.#mesh.close();
  }
}
