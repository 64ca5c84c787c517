/**
 * A cluster of real etcd processes with the interface of {@link Cluster}, so that the same tests run on both. A feature
 * that only kvorum has throws KVORUM_UNSUPPORTED_ON_ETCD, and is recorded.
 */
import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import { type InspectOptions, inspect } from 'node:util';
import type { Logger } from 'pino';
import { StartError } from '../base/start-error.js';
import type { Channel } from '../client/channel.js';
import { ClosedError, EtcdClient } from '../client/client.js';
import { checkNoArgument, checkOptionsArgument, findMember } from '../host/arguments.js';
import { checkAdvanceOptions } from '../host/cluster/advance.js';
import type { Cluster, MemberRef } from '../host/cluster/cluster.js';
import {
  createNoLeaderError,
  findPinned,
  HEAL_ALL_OPTIONS,
  HEAL_ALL_TIMEOUT_FACTOR,
  LEADER_OPTIONS,
} from '../host/cluster/controls.js';
import { Proxies } from '../host/cluster/proxies.js';
import type { ClusterProxy } from '../host/cluster/proxy.js';
import { Scopes } from '../host/cluster/resource-scope.js';
import type {
  AdvanceOptions,
  AdvanceResult,
  ClusterClientOptions,
  HealAllOptions,
  WaitForLeaderOptions,
} from '../host/cluster/test-cluster.js';
import type { Log } from '../host/logger.js';
import type { ClientCredentials } from '../host/tls/auto.js';
import type { Workspace } from '../host/workspace/workspace.js';
import { withoutAsyncContext } from '../runtime/async-context.js';
import { keepAliveUntil } from '../runtime/hold-process.js';
import { realClock } from '../runtime/real-clock.js';
import type { MemberSettings } from '../transport/control.js';
import { AdminChannels } from './admin.js';
import { ADVANCE_SECONDS_MAX, waitForLeases } from './advance.js';
import type { MemberProcess } from './launcher.js';
import { EtcdMember } from './member.js';
import { openRelayListener } from './proxy-listener.js';
import { EtcdTopology } from './topology.js';
import { createUnsupportedError, UnsupportedFeatures } from './unsupported.js';

/** What a start has acquired. The cluster releases it. */
export interface EtcdResources {
  readonly workspace: Workspace;
  readonly log: Log;
  readonly processes: readonly MemberProcess[];
  readonly settings: MemberSettings;
  readonly credentials: ClientCredentials | undefined;
}

export class EtcdCluster implements Omit<Cluster, 'host'> {
  readonly server = 'etcd';
  readonly dataDir: string;
  readonly members: readonly EtcdMember[];
  readonly tls: ClientCredentials | undefined;
  readonly consoleUrl = undefined;
  readonly insecureListenerWarning = undefined;
  readonly #resources: EtcdResources;
  readonly #scopes = new Scopes();
  readonly #unsupported = new UnsupportedFeatures();
  readonly #topology: EtcdTopology;
  readonly #admin: AdminChannels;
  readonly #proxies: Proxies;
  #closing: Promise<void> | undefined;

  /** Every process must have logged a leader. */
  constructor(resources: EtcdResources) {
    const { workspace, log, processes, settings, credentials } = resources;
    const { logger } = log;
    const context = {
      logger,
      unsupported: this.#unsupported,
      drain: () => this.#admin.drain(),
      onDown: (each: EtcdMember) => this.#admin.disconnect(each),
    };
    this.#resources = resources;
    this.dataDir = workspace.directory;
    this.tls = credentials;
    this.members = processes.map(process => new EtcdMember(process, process.log.raft?.id as string, context));
    this.#topology = new EtcdTopology(this.members, settings.electionTimeoutMs, () => this.closed);
    this.#admin = new AdminChannels(this.#topology);
    this.#proxies = new Proxies({
      clock: realClock,
      record: event => logger.info(event),
      onCreate: proxy => this.#scopes.current?.add(() => proxy.close()),
      openChannel: options => this.#openUserChannel(options),
      createClient: channel => this.#createUserClient(channel),
    });
    for (const { id, endpoint } of this.members) {
      this.#proxies.addMember(
        BigInt(`0x${id}`),
        link => openRelayListener(link, endpoint),
        workspace.whenClosed,
        logger,
      );
    }
  }

  /** This cluster under the type that tests and the lab's actions take. It lacks only the internal `host`. */
  get facade(): Cluster {
    return this as Omit<Cluster, 'host'> as Cluster;
  }

  get scopes(): Scopes {
    return this.#scopes;
  }

  get unsupported(): UnsupportedFeatures {
    return this.#unsupported;
  }

  get settings(): MemberSettings {
    return this.#resources.settings;
  }

  /** The passwords that have passed through the cluster's clients. */
  get passwords(): ReadonlyMap<string, string | undefined> {
    return this.#admin.passwords;
  }

  get logger(): Logger {
    return this.#resources.log.logger;
  }

  get endpoints(): string[] {
    return this.members.map(({ endpoint }) => endpoint);
  }

  get closed(): boolean {
    return this.#closing !== undefined;
  }

  get proxies(): ClusterProxy[] {
    return this.#proxies.all;
  }

  /** No rule can exist. */
  get rules(): never[] {
    return [];
  }

  leader(): EtcdMember | undefined {
    return this.#topology.leader();
  }

  async waitForLeader(options: WaitForLeaderOptions = {}): Promise<EtcdMember> {
    checkOptionsArgument("waitForLeader({ not: 'm1' })", options, LEADER_OPTIONS);
    const { not, signal, afterTerm = 0 } = options;
    const timeoutMs = options.timeoutMs ?? this.#topology.timeoutMs;
    const excluded = not === undefined ? undefined : findMember(this.members, not);
    const isWanted = (leader: EtcdMember): boolean => leader !== excluded && leader.term > afterTerm;
    const leader = await this.#topology.waitForLeader(timeoutMs, isWanted, signal);
    if (leader === undefined) throw createNoLeaderError(this.members, excluded, timeoutMs);
    return leader;
  }

  member(member: MemberRef): EtcdMember {
    return findMember(this.members, member);
  }

  async moveLeader(to: MemberRef): Promise<void> {
    const { id } = this.member(to);
    using client = this.client();
    await client.moveLeader(BigInt(`0x${id}`));
  }

  client(options: ClusterClientOptions = {}): EtcdClient {
    return this.#createUserClient(this.#openUserChannel(options));
  }

  /** Returns a client that belongs to no test. */
  openOwnClient(): EtcdClient {
    return new EtcdClient(this.#admin.open(undefined, createUnsupportedError));
  }

  proxy(name: string, ...ignored: unknown[]): Promise<ClusterProxy> {
    return keepAliveUntil(withoutAsyncContext(() => this.#proxies.open(name, ignored)));
  }

  async advance(options = {} as AdvanceOptions): Promise<AdvanceResult> {
    checkAdvanceOptions(options);
    if (options.seconds > ADVANCE_SECONDS_MAX) {
      throw this.#unsupported.reject(`an advance of more than ${ADVANCE_SECONDS_MAX} s`);
    }
    // The end of the test closes this client, and so ends a call that the test has not awaited.
    using client = this.client();
    await this.waitForLeader();
    const result = await waitForLeases(client, options);
    this.logger.info(`waited for ${options.seconds} s; expired leases: ${result.expired.length}`);
    return result;
  }

  heal(...ignored: unknown[]): void {
    checkNoArgument('heal()', ignored, 'it heals every proxy');
    for (const proxy of this.proxies) proxy.heal();
  }

  async healAll(options: HealAllOptions = {}): Promise<void> {
    checkOptionsArgument('healAll({ timeoutMs: 60_000 })', options, HEAL_ALL_OPTIONS);
    if (this.closed) throw new ClosedError();
    const timeoutMs = options.timeoutMs ?? HEAL_ALL_TIMEOUT_FACTOR * this.#topology.timeoutMs;
    for (const member of this.members) member.resume();
    this.heal();
    await Promise.all(this.members.map(member => member.start()));
    await this.waitUntilServing(timeoutMs);
  }

  /** Like `healAll`, before a reset: the writes that a proxy holds must not reach the next test. */
  async recover(): Promise<void> {
    for (const proxy of this.proxies) if (proxy.isCut) proxy.reset();
    this.#admin.closeOutdated();
    await this.healAll({ timeoutMs: this.#topology.timeoutMs });
  }

  /** Resolves when every member follows one leader, and has applied all acknowledged writes. */
  async waitUntilServing(timeoutMs?: number): Promise<void> {
    try {
      await Promise.all(this.members.map(({ process }) => process.waitUntilServing(timeoutMs)));
      await this.waitForLeader({ timeoutMs });
    } catch (cause) {
      if (this.closed) throw new ClosedError();
      const message = `etcd has not recovered: ${(cause as Error).message}`;
      throw new StartError('KVORUM_MEMBER_UNRESPONSIVE', message, { cause });
    }
  }

  /** Starts all members as a new cluster, with the same addresses and ids. Clients and proxies stay open. */
  async restartWithoutData(): Promise<void> {
    await Promise.all(this.members.map(member => member.kill()));
    for (const { process } of this.members) process.removeData();
    this.#admin.passwords.clear();
    await Promise.all(this.members.map(member => member.start()));
    await this.waitUntilServing();
  }

  /** Returns a number that grows with every change of the replicated state. Unlike `status`, it needs no login. */
  async readCommitIndex(): Promise<number> {
    const { hostname: host, port } = new URL((await this.waitForLeader()).process.internalUrl);
    // A test's HTTP mock would intercept node:http.
    const socket = connect({ host, port: Number(port) });
    socket.write(`GET /debug/vars HTTP/1.0\r\nHost: ${host}\r\n\r\n`);
    return Number(/"commit":(\d+)/.exec(await text(socket))?.[1]);
  }

  partition(): never {
    throw this.#unsupported.reject('a partition');
  }

  setLinkFaults(): never {
    throw this.#unsupported.reject('a link fault');
  }

  inject(): never {
    throw this.#unsupported.reject('a rule');
  }

  trace(): never {
    throw this.#unsupported.reject('a trace');
  }

  async incident(): Promise<never> {
    throw this.#unsupported.reject('an incident');
  }

  async checkpoint(): Promise<never> {
    throw this.#unsupported.reject('a checkpoint');
  }

  async fork(): Promise<never> {
    throw this.#unsupported.reject('a fork');
  }

  async snapshot(): Promise<never> {
    throw this.#unsupported.reject('cluster.snapshot()', 'use client.snapshot(), or run this test on kvorum');
  }

  async addMember(): Promise<never> {
    throw this.#unsupported.reject('addMember()');
  }

  async removeMember(): Promise<never> {
    throw this.#unsupported.reject('removeMember()');
  }

  async replaceMember(): Promise<never> {
    throw this.#unsupported.reject('replaceMember()');
  }

  async promoteMember(): Promise<never> {
    throw this.#unsupported.reject('promoteMember()');
  }

  close(): Promise<void> {
    this.#closing ??= keepAliveUntil(this.#close());
    return this.#closing;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  [inspect.custom](_depth: number, options: InspectOptions): string {
    const summary = this.closed ? { closed: true } : { members: this.members.map(member => member.toJSON()) };
    return `Cluster ${inspect({ server: this.server, ...summary }, { ...options, depth: 2 })}`;
  }

  async #close(): Promise<void> {
    this.#proxies.close();
    this.#admin.close();
    await Promise.all(this.members.map(member => member.kill()));
    await this.#resources.workspace.close().finally(() => this.#resources.log.close());
  }

  #openUserChannel(options: ClusterClientOptions): Channel {
    const pinned = findPinned(this.members, options);
    return this.#admin.open(pinned, (feature, remedy) => this.#unsupported.reject(feature, remedy));
  }

  #createUserClient(channel: Channel): EtcdClient {
    const client = new EtcdClient(channel);
    this.#scopes.current?.add(() => client.close());
    return client;
  }
}
