/**
 * The life of a process that runs one member of a cluster, as an etcd server does.
 *
 *     identity (from the directory, or identity.ts) ──> listen ──> open the store ──> connect (network.ts) ──> ready
 *                                                                                          `──> removed, or failed
 *
 * Invariant: the description is marked complete before the member meets a peer. A member that has voted can therefore
 * never be bootstrapped again in its directory.
 */
import type { Logger } from 'pino';
import { StartError } from '../../base/start-error.js';
import { sleep } from '../../runtime/clock.js';
import { realClock } from '../../runtime/real-clock.js';
import { poll, retry } from '../../runtime/retry.js';
import type { BootstrapResult } from '../cluster/bootstrap.js';
import { type MemberTable, REMOVED_STOP_DELAY_MS } from '../cluster/membership.js';
import type { LocalMember, RemoteMembers } from '../cluster/remote-members.js';
import { type DescribedMember, findStoredMember } from '../data/description.js';
import type { DataDirectory } from '../data/directory.js';
import type { NewCluster } from '../data/restore.js';
import { countStart } from '../data/start-counter.js';
import type { Endpoint } from '../endpoint/endpoint.js';
import type { ResolvedOptions } from '../resolve-options.js';
import { type Description, describeNewMember, initialClusterOf } from './identity.js';
import { Network } from './network.js';
import type { PeerOptions } from './options.js';
import { listedMembers, PeerTable } from './peer-table.js';
import { PeerPort } from './port/port.js';
import { upgradeMember } from './upgrade.js';

/** etcd's text. */
const REMOVED_MESSAGE = 'the member has been permanently removed from the cluster';

const MAJORITY_WARNING_MS = 10_000;
/** How often a start checks whether the member's thread runs again. */
const POLL_MS = 100;
const LISTEN_RETRY_MS = 1_000;

export class MemberProcess implements RemoteMembers {
  readonly initial: NewCluster;
  readonly ready: Promise<void>;
  /** Resolves when the member cannot continue. The code is `KVORUM_MEMBER_REMOVED` after its removal. */
  readonly ended: Promise<StartError>;
  readonly #options: PeerOptions;
  #resolveReady: () => void = () => undefined;
  #end: (error: StartError) => void = () => undefined;
  /** Set by `bootstrap`. */
  #parts: { readonly port: PeerPort; readonly logger: Logger } | undefined;
  /** Set by `start`. */
  #running: { readonly local: LocalMember; readonly table: PeerTable } | undefined;
  #network: Network | undefined;
  #isListening = false;
  /** Whether a member with `--force-new-cluster` is not ready yet. Until then, its former peers must not reach it. */
  #isForcing = false;
  #isClosed = false;

  constructor(options: PeerOptions) {
    this.#options = options;
    this.initial = initialClusterOf(options);
    this.ready = new Promise(resolve => {
      this.#resolveReady = resolve;
    });
    this.ended = new Promise(resolve => {
      this.#end = resolve;
    });
  }

  get tls(): PeerOptions['tls'] {
    return this.#options.tls;
  }

  async bootstrap(
    directory: DataDirectory,
    { settings, initialMembers }: ResolvedOptions,
    endpoint: Endpoint,
    logger: Logger,
  ): Promise<BootstrapResult> {
    const { name, listenUrls, tls, forcesNewCluster } = this.#options;
    const port = new PeerPort({ listenUrls, tls, maxRequestBytes: settings.maxRequestBytes, logger });
    this.#parts = { port, logger };
    const existing = directory.describe();
    const description = existing === undefined ? await describeNewMember(this.#options, port) : asOwn(existing, name);
    const listed = listedMembers(description);
    const self = findStoredMember(description, name) as DescribedMember;
    if (description.removed?.includes(self.id)) throw new StartError('KVORUM_MEMBER_REMOVED', REMOVED_MESSAGE);
    this.#isForcing = forcesNewCluster && existing !== undefined;
    await this.#listenAtStart(port, logger, listed.length > 1);
    if (existing === undefined) directory.checkMemberDirectory(name);
    const peerUrls = this.#isForcing ? [] : listed.flatMap(other => (other.id === self.id ? [] : other.peerUrls));
    const member = directory.storedMember(description.clusterId, self);
    await upgradeMember({ directory, member, peerUrls, port, log: logger });
    if (existing === description) directory.upgradeFormatVersion(existing);
    else directory.record(description);
    const clientUrls = initialMembers[0]?.advertise ?? endpoint.advertisedUrls;
    const identityOf = (member: DescribedMember) => ({ ...member, id: BigInt(`0x${member.id}`), clientUrls: [] });
    const hasPeers = () => this.#running?.table.others.length !== 0;
    return {
      clusterId: BigInt(`0x${description.clusterId}`),
      // Only checkpoints use the session, and they need all members in one process.
      session: 0n,
      identities: description.joined === undefined ? description.members.map(identityOf) : [],
      members: [{ identity: { ...identityOf(self), clientUrls }, endpoint }],
      // The log of a member that has joined may end before the table that it was given.
      description: this.#isForcing ? { ...description, membersIndex: 0 } : description,
      bootConfig: {
        mayBootstrap: !description.complete,
        forcesNewCluster: this.#isForcing,
        countStart: () => (hasPeers() ? countStart(directory.path, directory.isDurable) : undefined),
      },
    };
  }

  async start(local: LocalMember): Promise<void> {
    const { member, membership, damage } = local;
    this.#running = { local, table: new PeerTable(membership, { id: member.id, name: member.storedName }) };
    // The damage ends the process, with one line.
    member.deferDamageLog();
    if ((await member.boot()) === undefined) throw damage.errorFor(member);
    membership.markBootstrapped();
    this.#connect();
    void this.#waitUntilReady(local);
  }

  follow(applied: MemberTable): void {
    if (this.#running === undefined || this.#parts === undefined || this.#isClosed) return;
    const { table, local } = this.#running;
    table.update(applied);
    try {
      table.record();
    } catch (error) {
      // The next start learns the members from the log.
      this.#parts.logger.error({ err: error }, 'failed to record a membership change');
    }
    if (table.current.removed.includes(local.member.id)) void this.#endAsRemoved();
    // The only member, new or forced, need not wait for an election timeout once it has applied its membership.
    if (table.others.length === 0) local.member.handle.campaign();
    this.#connect();
  }

  memberGone(): void {
    const local = this.#running?.local;
    if (local === undefined) return;
    // The supervisor learns why the thread has exited after this call. After a stop, the port closes gracefully.
    void sleep(realClock, 0, { ref: false }).then(() => {
      if (local.member.damage !== undefined) this.#end(local.damage.errorFor(local.member));
      if (!this.#isClosed) this.#network?.disconnect();
    });
  }

  drain(nowMs: number): boolean {
    return this.#network?.drain(nowMs) ?? false;
  }

  async close(): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#network?.close();
    await this.#parts?.port.close();
  }

  /** Makes the peer port follow the member table, once the member may meet its peers. */
  #connect(): void {
    if (this.#running === undefined || this.#parts === undefined || this.#isForcing) return;
    const { local, table } = this.#running;
    const { port, logger } = this.#parts;
    if (!local.membership.description.complete) return;
    if (this.#network !== undefined) this.#network.follow();
    else
      this.#network = new Network({ local, port, table, onRemoved: () => this.#endAsRemoved(), onFailure: this.#end });
    if (table.others.length > 0 && !this.#isListening) void this.#listenForAddedMember(port, logger);
  }

  /** Members without peers often run side by side with the same peer URL, so they do not need it. */
  async #listenAtStart(port: PeerPort, logger: Logger, hasPeers: boolean): Promise<void> {
    const { listenUrls, listensOnDemand } = this.#options;
    // Some harnesses wait for `listening for peers on`, which etcd 3.3 logs.
    const notListening = `not listening for peers on ${listenUrls.join(', ')} until a member is added`;
    if (!hasPeers && listensOnDemand) return logger.info(notListening);
    try {
      await port.listen();
      this.#isListening = true;
    } catch (error) {
      if (hasPeers || !(error instanceof StartError)) throw error;
      logger.warn({ error: error.message }, notListening);
    }
  }

  async #listenForAddedMember(port: PeerPort, logger: Logger): Promise<void> {
    this.#isListening = true;
    const listen = async () => this.#isClosed || (await port.listen());
    const shouldRetry = (error: unknown, attempt: number): boolean => {
      const message = 'cannot listen for the added member; free the address, or restart with other --listen-peer-urls';
      if (attempt === 1) logger.error({ error: (error as Error).message }, message);
      return true;
    };
    await retry(realClock, listen, { delayMs: LISTEN_RETRY_MS, shouldRetry, ref: false });
  }

  async #waitUntilReady({ member }: LocalMember): Promise<void> {
    const warning = realClock.setTimeout(() => this.#warnOfMissingMajority(), MAJORITY_WARNING_MS).unref();
    // A thread that dies is started again, with a new promise.
    const isOver = async () =>
      this.#isClosed || (await Promise.race([member.handle.ready.then(() => true), member.handle.exited]));
    await poll(realClock, isOver, { delayMs: POLL_MS, ref: false });
    warning.close();
    if (this.#isClosed) return;
    this.#isForcing = false;
    this.#connect();
    this.#resolveReady();
  }

  #warnOfMissingMajority(): void {
    const others = this.#running?.table.others.map(({ name, peerUrls }) => `${name || '(unstarted)'}=${peerUrls}`);
    this.#parts?.logger.warn({ peers: others }, 'waiting for a majority of the members; start the other processes');
  }

  /** The data stay: nothing is deleted on the word of another process. */
  async #endAsRemoved(): Promise<void> {
    await sleep(realClock, REMOVED_STOP_DELAY_MS, { ref: false });
    this.#end(new StartError('KVORUM_MEMBER_REMOVED', REMOVED_MESSAGE));
  }
}

/**
 * Assigns a directory that `kvorum snapshot restore` has filled for several members to the member `name`. The stores
 * of the others are never opened again.
 */
function asOwn(description: Description, name: string): Description {
  const isShared = description.standsFor === undefined && description.members.length > 1;
  return isShared ? { ...description, standsFor: name } : description;
}
