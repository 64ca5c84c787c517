/** The operations on a cluster that the commands, the lab and the fixtures need beyond its public API. */

import { StartError } from '../../base/start-error.js';
import type { EtcdClient, Member } from '../../client/client.js';
import type { AnyCheckpoint } from '../../runtime/checkpoint-stack.js';
import { Method } from '../../wire/methods.js';
import { decode, encode } from '../../wire/schema.js';
import type { HostAuth } from '../auth/host-auth.js';
import { principalOf } from '../auth/principals.js';
import { ReadAccess } from '../auth/read-access.js';
import type { ClusterOptions } from '../config/options.js';
import type { DataDirectory } from '../data/directory.js';
import type { Starter } from '../data/running-record.js';
import type { SavedPorts } from '../data/saved-ports.js';
import type { Interception } from '../endpoint/router-context.js';
import type { Interceptor } from '../intercept/interceptor.js';
import type { Log } from '../logger.js';
import { type CallContext, SERVER_CONTEXT } from '../member/call.js';
import type { MemberPort } from '../member/port.js';
import type { ApplicationMetrics } from '../metrics/application.js';
import type { Checkpoint, CheckpointOptions } from './checkpoints.js';
import type { ClusterControls } from './controls.js';
import type { MembershipManager } from './membership.js';
import type { PendingChanges } from './pending-changes.js';
import type { Recorder } from './recorder.js';
import { ResourceScope } from './resource-scope.js';
import { readRevision } from './revision.js';
import type { MemberRef, MemberSupervisor } from './supervisor.js';
import type { HealAllOptions, TestProxy } from './test-cluster.js';

/** The checkpoints of a dependent, which replace those of its cluster. */
export interface DependentCheckpoints {
  /** The state after the dependent's start. */
  readonly initial: AnyCheckpoint;
  checkpoint(): Promise<AnyCheckpoint>;
}

/** A program that keeps its state in the cluster, and that a restored checkpoint would leave with stale caches. */
interface Dependent {
  readonly name: string;
  /** Returns the error with which the restore of a checkpoint fails. */
  createRestoreError(): Error;
  /** Returns undefined while the program starts. */
  findCheckpoints(): DependentCheckpoints | undefined;
  /** Called when the cluster is closed, while its members still serve. */
  stop(): Promise<void>;
}

/** The lab of a cluster. The lab imports the host, so the caller that starts the cluster also opens the lab. */
interface OwnedLab {
  /** The URL of the console. */
  readonly url: string;
  /** Stops the lab's load, and forgets its checkpoints and rules. The address and the connections stay. */
  clear(): Promise<void>;
  close(): Promise<void>;
}

interface InternalsContext {
  readonly auth: HostAuth;
  readonly members: readonly MemberSupervisor[];
  readonly membership: Pick<MembershipManager, 'listed'>;
  readonly controls: ClusterControls<MemberSupervisor>;
  readonly recorder: Recorder;
  readonly savedPorts: SavedPorts;
  readonly startedBy: Starter | undefined;
  readonly log: Log;
  readonly metrics: ApplicationMetrics | undefined;
  readonly directory: DataDirectory;
  readonly directoryLost: Promise<StartError>;
  readonly whenClosed: Promise<void>;
  readonly pending: PendingChanges;
  readonly interception: Interception;
  isClosed(): boolean;
  clientWith(context: CallContext, pinned?: MemberPort, interception?: Interception): EtcdClient;
  listProxies(): readonly TestProxy[];
  healAll(options: HealAllOptions): Promise<void>;
  createCheckpoint(options: CheckpointOptions): Promise<Checkpoint>;
  hasCheckpoint(checkpoint: object): boolean;
  findLatestBackup(): Checkpoint | undefined;
}

export class ClusterInternals {
  readonly #context: InternalsContext;
  readonly #dependents = new Set<Dependent>();
  #latestScope: ResourceScope | undefined;
  #lab: OwnedLab | undefined;

  constructor(context: InternalsContext) {
    this.#context = context;
  }

  /** Whether `addMember`, `removeMember` or `promoteMember` has steps left. */
  get isChangingMembership(): boolean {
    return this.#context.pending.hasMembershipChange;
  }

  /** The members in the latest applied configuration. The host learns of a change before its client does. */
  get listedMembers(): readonly Member[] {
    return this.#context.membership.listed;
  }

  /** Resolves if the data directory is deleted, moved or replaced. The cluster logs that, and closes itself. */
  get directoryLost(): Promise<StartError> {
    return this.#context.directoryLost;
  }

  /** Resolves when `close()` has finished, even with an error. */
  get whenClosed(): Promise<void> {
    return this.#context.whenClosed;
  }

  /** Whether the data directory is lost, which the cluster may not have noticed before. It then closes itself. */
  get isDirectoryLost(): boolean {
    return this.#context.directory.findLoss() !== undefined;
  }

  /** Whether the data are removed when the cluster closes. */
  get isEphemeral(): boolean {
    return this.#context.directory.isEphemeral;
  }

  get startedBy(): Starter | undefined {
    return this.#context.startedBy;
  }

  /** Moves the metrics and the log to the objects that a later call with `reuse` has passed. Throws StartError. */
  useApplicationObjects({ metricsRegistry, logger, logLevel }: ClusterOptions): void {
    if (metricsRegistry != null) this.#context.metrics?.register(metricsRegistry);
    if (logger != null) this.#context.log.useLogger?.(logger, logLevel ?? undefined);
  }

  /** Throws StartError if the data directory is lost. Call this before changing a file in it. */
  checkDirectory(): void {
    this.#context.directory.checkOwned();
  }

  /** Protects a file that kvorum has written in the data directory from cleaners of temporary directories. */
  addOwnFile(path: string): void {
    this.#context.directory.addOwnPaths([path]);
  }

  get savedPorts(): SavedPorts {
    return this.#context.savedPorts;
  }

  get interceptor(): Interceptor {
    return this.#context.interception.interceptor;
  }

  /** Number of open HTTP/2 connections to the members. */
  get connections(): number {
    return this.#context.members.reduce((sum, { silencer }) => sum + (silencer?.connections() ?? 0), 0);
  }

  /** The programs that are attached to the cluster. */
  get dependents(): Dependent[] {
    return [...this.#dependents];
  }

  get lab(): OwnedLab | undefined {
    return this.#lab;
  }

  /** Whether a fixture uses the cluster, even if it is between two tests. */
  get hasFixture(): boolean {
    return this.#latestScope !== undefined;
  }

  /** The scope of the running test, if there is one. */
  get scope(): ResourceScope | undefined {
    return this.#latestScope?.isClosed === false ? this.#latestScope : undefined;
  }

  /**
   * Opens the scope of one test. Until it is closed, it owns the results of the cluster's `client`, `checkpoint`,
   * `fork`, `proxy` and `trace`.
   */
  openScope(): ResourceScope {
    this.#latestScope = new ResourceScope();
    return this.#latestScope;
  }

  /** Clears all faults before a reset, and resolves when every member has caught up. Proxies stay open. */
  recover(options: HealAllOptions = {}): Promise<void> {
    // Writes that a proxy holds must not reach the next test.
    for (const proxy of this.#context.listProxies()) if (proxy.isCut) proxy.reset();
    return this.#context.healAll(options);
  }

  /** Calls `write` for every item, and repeats a batch of calls if one fails. Rejects with StartError. */
  writeInBatches<Item>(items: readonly Item[], write: (item: Item) => Promise<unknown>): Promise<void> {
    return this.#context.controls.requests.writeInBatches(items, write);
  }

  /** Saves the state with which tests start. The checkpoint belongs to no scope, and lets compactions free space. */
  createProvisionalCheckpoint({ isBackup = false } = {}): Promise<Checkpoint> {
    return this.#context.createCheckpoint({ isProvisional: true, isBackup });
  }

  /** Whether the members still have `checkpoint`. The restore of another checkpoint may have released it. */
  hasCheckpoint(checkpoint: object): boolean {
    return this.#context.hasCheckpoint(checkpoint);
  }

  /** Returns the checkpoint to which the incident `restore-backup` returns by default, if there is one. */
  findLatestBackup(): Checkpoint | undefined {
    return this.#context.findLatestBackup();
  }

  /**
   * Registers `dependent` until the returned function is called. Meanwhile no checkpoint can be restored, and closing
   * the cluster first stops the dependent. Throws StartError if the cluster is closed.
   */
  attach(dependent: Dependent): () => void {
    if (this.#context.isClosed()) {
      throw new StartError('KVORUM_CLUSTER_CLOSED', 'the cluster is closed; pass a running one');
    }
    this.#dependents.add(dependent);
    return () => void this.#dependents.delete(dependent);
  }

  /**
   * Records the cluster's addresses in its data directory, where commands find them. A cluster with a permanent
   * directory does that when it starts.
   */
  record(labUrl?: string): Promise<void> {
    return this.#context.recorder.open(labUrl);
  }

  /** Records the address of `lab`, and closes the lab with the cluster. */
  async adoptLab(lab: OwnedLab): Promise<void> {
    this.#lab = lab;
    await (this.#context.isClosed() ? lab.close() : this.record(lab.url));
  }

  /** Returns a client for kvorum's own requests: it has all permissions and no scope, and bypasses rules and traces. */
  client(): EtcdClient {
    return this.#context.clientWith(SERVER_CONTEXT);
  }

  /** Returns a client with the permissions of the token's user; without a token, those of an anonymous client. */
  async clientOf(token: string | undefined): Promise<EtcdClient> {
    const { auth, clientWith } = this.#context;
    return clientWith({ principal: await principalOf(auth, token) });
  }

  /** Like {@link ClusterInternals.clientOf}, but for `member` only, and rules, traces and metrics see its calls. */
  async applicationClientOf(token: string | undefined, member: MemberRef): Promise<EtcdClient> {
    const { auth, controls, interception, clientWith } = this.#context;
    const pinned = controls.member(member).handle.port;
    return clientWith({ principal: await principalOf(auth, token) }, pinned, interception);
  }

  /** Returns the read permissions of the token's user. */
  async readAccess(token: string | undefined): Promise<ReadAccess> {
    const { auth, members } = this.#context;
    return new ReadAccess(() => members.map(({ handle }) => handle), await principalOf(auth, token));
  }

  /** Returns a hash of each running member's data, by member name. In a healthy cluster all are equal. */
  async hashes(): Promise<ReadonlyMap<string, number>> {
    const { members, controls, clientWith } = this.#context;
    const revision = await readRevision(this.client());
    const active = members.filter(({ running, paused }) => running && !paused);
    const hashes = active.map(async member => {
      const { name, handle } = member;
      await controls.requests.confirmApplied(member);
      const request = encode('etcdserverpb.HashKVRequest', { revision });
      const response = await clientWith(SERVER_CONTEXT, handle.port).channel.unary(Method.HashKv, request);
      const { hash } = decode('etcdserverpb.HashKVResponse', response);
      return [name, hash] as const;
    });
    return new Map(await Promise.all(hashes));
  }
}
