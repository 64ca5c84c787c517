/**
 * Starts and stops this host's members so that they match the configuration of the cluster.
 *
 * The log decides the membership, whichever client changes it. The members send their host the member table after each
 * change, and the host starts and stops threads accordingly.
 *
 *     listed, no thread here ──> endpoint ──> cluster.json ──> links ──> thread with an empty store, which catches up
 *     thread, not listed     ──> cluster.json ──> a second later: endpoint and thread stop, links and data are removed
 *
 * In etcd, a member added by `etcdctl member add` waits until an operator starts its process. Here there is no process
 * to start, so the member gets a thread and a free port at once, unless `startAddedMembers` is false. `add` does both
 * steps with a given name and port. It reserves them under the peer URLs of the new member.
 *
 * Invariants: a member is in cluster.json before its store is created, and no longer in it when its store is removed. A
 * host that is killed in between returns to the configuration in the log. A member table only counts if it is newer
 * than the last one, so that a member that replays its log cannot restore an old configuration.
 */

import { existsSync } from 'node:fs';
import { invalidOption, StartError } from '../../base/start-error.js';
import { ClosedError, type EtcdClient, type Member } from '../../client/client.js';
import { sleep } from '../../runtime/clock.js';
import { createDeferred, type Deferred } from '../../runtime/deferred.js';
import { realClock } from '../../runtime/real-clock.js';
import { BOOLEAN, DURATION, NUMBER, STRING, STRINGS } from '../../runtime/value-rules.js';
import type { MemberIdentity } from '../../transport/control.js';
import { canonicalPeerUrls } from '../../wire/peer-urls.js';
import { decode } from '../../wire/schema.js';
import { checkOptionsArgument, findMember, nullableRules } from '../arguments.js';
import { type ListenAddress, parseClientUrl, preferringPort } from '../config/listen-address.js';
import type { ClusterDescription } from '../data/description.js';
import { Endpoint } from '../endpoint/endpoint.js';
import { addedMetricsAddresses, freePeerUrl, memberName } from '../resolve-options.js';
import type { Mesh } from './mesh.js';
import type { Resources } from './resources.js';
import { SerialQueue } from './serial-queue.js';
import type { MemberRef, MemberSupervisor } from './supervisor.js';
import { retryUntilHealthy } from './when-healthy.js';

/** Options of {@link Cluster.addMember}. */
export interface AddMemberOptions {
  /**
   * The member's name: 1 to 64 letters, digits, dots, dashes or underscores.
   *
   * @default the next of m1, m2, … that was never used
   */
  readonly name?: string;
  /**
   * Adds a learner, which receives all data but does not vote until it is promoted.
   *
   * @default false
   */
  readonly learner?: boolean;
  /**
   * The client port on 127.0.0.1.
   *
   * @default 0, which selects a free port
   */
  readonly port?: number;
  /**
   * The peer URLs, which determine the member's id. kvorum does not listen on them.
   *
   * @default a URL that no other member has
   */
  readonly peerUrls?: readonly string[];
  /**
   * Maximum wait in milliseconds for a healthy cluster and for the member to be ready.
   *
   * @default 30000
   */
  readonly timeoutMs?: number;
}

const ADD_MEMBER_RULES = nullableRules<AddMemberOptions>({
  name: STRING,
  learner: BOOLEAN,
  port: NUMBER,
  peerUrls: STRINGS,
  timeoutMs: DURATION,
});

/** The host's part of a membership change. */
interface MembershipCallbacks {
  /** Creates the member for an identity and an open endpoint, and adds it to the mesh. Does not start its thread. */
  readonly createMember: (identity: MemberIdentity, endpoint: Endpoint) => MemberSupervisor;
  /** Called when a member has been marked as removed. */
  readonly onRemoved: () => void;
  /** Present if the other members run in other processes. It gets the member tables, and no thread is started here. */
  readonly follow: ((table: MemberTable) => void) | undefined;
}

/** The members of the cluster as of an applied index. */
export interface MemberTable {
  readonly index: number;
  readonly members: readonly Member[];
  readonly removedIds: readonly bigint[];
}

/** How long a removed member keeps running, as etcd's process does, so that its clients are notified of the removal. */
export const REMOVED_STOP_DELAY_MS = 1_000;

const CHANGE_TIMEOUT_MS = 30_000;

const MEMBER_NAME = /^[\w.-]{1,64}$/;

interface Reservation {
  readonly peerUrls: readonly string[];
  readonly name: string;
  readonly endpoint: Endpoint;
  readonly started: Deferred<MemberSupervisor>;
  /** Whether a member has taken over the endpoint. */
  taken: boolean;
}

export class MembershipManager {
  /** In the order in which they were added. The cluster's `members` is this array. */
  readonly members: MemberSupervisor[] = [];
  readonly #resources: Resources;
  readonly #mesh: Mesh;
  readonly #client: EtcdClient;
  readonly #callbacks: MembershipCallbacks;
  readonly #closed = new AbortController();
  #description: Omit<ClusterDescription, 'formatVersion'>;
  #listed: readonly Member[] = [];
  #membersIndex: number;
  #work: Promise<void> = Promise.resolve();
  readonly #additions = new SerialQueue();
  #reservation: Reservation | undefined;

  constructor(resources: Resources, mesh: Mesh, client: EtcdClient, callbacks: MembershipCallbacks) {
    const { description } = resources.bootstrap;
    this.#resources = resources;
    this.#mesh = mesh;
    this.#client = client;
    this.#callbacks = callbacks;
    this.#description = description;
    // The first log entries add the initial members. Until they are applied, a member table is incomplete.
    this.#membersIndex = description.membersIndex ?? description.members.length;
  }

  /** The description of the cluster in the data directory. */
  get description(): Omit<ClusterDescription, 'formatVersion'> {
    return this.#description;
  }

  /** The members in the latest configuration that a member of this host has applied. */
  get listed(): readonly Member[] {
    return this.#listed;
  }

  /** The hexadecimal ids of the voters in the latest configuration. */
  get voterIds(): string[] {
    return this.#listed.filter(({ isLearner }) => !isLearner).map(({ id }) => id.toString(16));
  }

  /** Replaces the description, here and in the data directory. */
  record(description: Omit<ClusterDescription, 'formatVersion'>): void {
    this.#description = description;
    this.#resources.directory.record(description);
  }

  /** Records that every member has created its store. */
  markBootstrapped(): void {
    const { complete, added } = this.#description;
    if (complete && (added ?? []).every(member => member.complete)) return;
    const completed = added && { added: added.map(member => ({ ...member, complete: true })) };
    this.record({ ...this.#description, ...completed, complete: true });
  }

  /** Resolves when the members that the latest configuration has added are started. */
  get reconciled(): Promise<void> {
    return this.#work;
  }

  /**
   * Handles the member table that member `from` has sent. If that member is not in its own table, the table is ignored:
   * it comes from that member's disk, and other members may not have it yet.
   */
  onMemberTable(from: bigint, appliedIndex: number, list: Uint8Array, removedIds: readonly bigint[]): void {
    if (appliedIndex < this.#membersIndex) return;
    const { members } = decode('etcdserverpb.MemberListResponse', Buffer.from(list));
    const { follow } = this.#callbacks;
    if (follow === undefined && !members.some(({ ID }) => ID === from)) return;
    this.#membersIndex = appliedIndex;
    this.#listed = members.map(member => ({
      id: member.ID,
      name: member.name,
      peerUrls: member.peerURLs,
      clientUrls: member.clientURLs,
      isLearner: member.isLearner,
    }));
    this.#updateLearners();
    if (follow === undefined) this.#work = this.#work.then(() => this.#reconcile());
    else follow({ index: appliedIndex, members: this.#listed, removedIds });
  }

  /**
   * Adds a member to the cluster and starts it. Resolves when it is ready. Rejects with EtcdError or StartError.
   * Members are added one at a time, because etcd's checks for the next one need the last one to run.
   */
  async add(options: AddMemberOptions = {}): Promise<MemberSupervisor> {
    checkOptionsArgument("addMember({ name: 'm4' })", options, ADD_MEMBER_RULES);
    return await this.#additions.run(() => this.#add(options));
  }

  /** Removes a member from the cluster. Resolves when its thread has exited. Rejects with EtcdError or StartError. */
  async remove(member: MemberRef, timeoutMs = CHANGE_TIMEOUT_MS): Promise<void> {
    const deadlineMs = realClock.nowMs() + timeoutMs;
    const id = this.#resolveId(member);
    const local = this.members.find(other => other.id === id.toString(16));
    await retryUntilHealthy(deadlineMs, this.#closed.signal, remainingMs =>
      this.#client.memberRemove(id, { timeoutMs: remainingMs }),
    );
    await Promise.race([local?.whenRemoved, this.#waitForDeadline(deadlineMs)]);
  }

  /** Promotes a learner to a voter, and retries until it is in sync. Rejects with EtcdError or StartError. */
  async promote(member: MemberRef, timeoutMs = CHANGE_TIMEOUT_MS): Promise<void> {
    const deadlineMs = realClock.nowMs() + timeoutMs;
    const id = this.#resolveId(member);
    await retryUntilHealthy(deadlineMs, this.#closed.signal, remainingMs =>
      this.#client.memberPromote(id, { timeoutMs: remainingMs }),
    );
  }

  /** Stops starting and removing members. Resolves when no change is in progress. */
  async close(): Promise<void> {
    this.#closed.abort(new ClosedError());
    await this.#work;
    await Promise.all(this.members.filter(member => member.removed).map(member => member.whenRemoved));
  }

  async #add({
    learner = false,
    port = 0,
    timeoutMs = CHANGE_TIMEOUT_MS,
    ...options
  }: AddMemberOptions): Promise<MemberSupervisor> {
    if (!Number.isInteger(port) || port < 0 || port > 65_535) {
      throw invalidOption(`port must be an integer from 0 (any free port) to 65535, not ${port}`);
    }
    if (options.name !== undefined && !MEMBER_NAME.test(options.name)) {
      throw invalidOption(`name must be 1 to 64 letters, digits, dots, dashes or underscores, not ${options.name}`);
    }
    if (this.#closed.signal.aborted) throw new ClosedError();
    const deadlineMs = realClock.nowMs() + timeoutMs;
    const name = options.name ?? this.#freeName();
    if (!this.#isFree(name))
      throw new StartError('KVORUM_MEMBER_EXISTS', `a member or directory ${name} already exists; choose another name`);
    const requestedUrls = options.peerUrls ?? [freePeerUrl(this.#usedPeerUrls())];
    // Normalized as the members list them. The members reject invalid URLs.
    const peerUrls = canonicalPeerUrls(requestedUrls) ?? requestedUrls;
    const endpoint = await this.#bind({ host: '127.0.0.1', port, secure: this.#resources.options.secureAdded });
    const reservation: Reservation = { peerUrls, name, endpoint, started: createDeferred(), taken: false };
    this.#reservation = reservation;
    try {
      await retryUntilHealthy(deadlineMs, this.#closed.signal, remainingMs =>
        this.#client.memberAdd(peerUrls, { learner, timeoutMs: remainingMs }),
      );
      const deadline = this.#waitForDeadline(deadlineMs);
      const member = await Promise.race([reservation.started.promise, deadline]);
      if (member === undefined)
        throw new StartError('KVORUM_MEMBER_UNRESPONSIVE', `${name} was added, but has not started; see the log`);
      await Promise.race([member.handle.ready, member.whenRemoved, deadline]);
      return member;
    } finally {
      this.#reservation = undefined;
      if (!reservation.taken) await endpoint.close(0);
    }
  }

  async #reconcile(): Promise<void> {
    if (this.#closed.signal.aborted) return;
    for (const member of this.members) {
      const listed = this.#listed.some(({ id }) => id.toString(16) === member.id);
      if (!listed && !member.removed)
        this.#removeLocalMember(member).catch(error => this.#logFailure(error, member.id));
    }
    for (const listed of this.#listed) {
      const known = [...this.members, ...this.#description.members];
      if (known.some(({ id }) => id === listed.id.toString(16))) continue;
      const isReserved = areEqual(this.#reservation?.peerUrls ?? [], listed.peerUrls);
      const reservation = isReserved ? this.#reservation : undefined;
      if (reservation === undefined && !this.#resources.options.startAddedMembers) continue;
      try {
        await this.#start(listed, reservation);
      } catch (error) {
        reservation?.started.reject(error);
        this.#logFailure(error, listed.id.toString(16));
      }
    }
  }

  #updateLearners(): void {
    for (const { id, isLearner } of this.#listed) {
      const member = this.members.find(other => other.id === id.toString(16));
      if (member !== undefined) member.isLearner = isLearner;
    }
  }

  #logFailure(error: unknown, id: string): void {
    this.#resources.logger.error({ err: error, 'remote-peer-id': id }, 'failed to follow a membership change');
  }

  async #start(listed: Member, reservation: Reservation | undefined): Promise<void> {
    if (reservation !== undefined) reservation.taken = true;
    // A member with a name has run before, so cluster.json has lost it. It must not start with an empty store.
    const complete = listed.name !== '';
    const name = complete ? listed.name : (reservation?.name ?? this.#freeName());
    const endpoint = reservation?.endpoint ?? (await this.#bindListed(listed));
    const id = listed.id.toString(16);
    const metrics = endpoint.metricsUrl === undefined ? {} : { metricsUrl: endpoint.metricsUrl };
    const entry = { id, name, peerUrls: listed.peerUrls, clientUrl: endpoint.url, ...metrics, complete };
    const others = (this.#description.added ?? []).filter(other => other.id !== id);
    this.record({ ...this.#description, added: [...others, entry], membersIndex: this.#membersIndex });
    const identity = { id: listed.id, name, peerUrls: listed.peerUrls, clientUrls: [endpoint.url] };
    const member = this.#callbacks.createMember(identity, endpoint);
    this.#updateLearners();
    this.#resources.logger.info(
      { member: name, 'local-member-id': id, endpoint: endpoint.url },
      'starting an added member',
    );
    await member.boot();
    const added = (this.#description.added ?? []).map(other =>
      other.id === id ? { ...other, complete: true } : other,
    );
    this.record({ ...this.#description, added });
    reservation?.started.resolve(member);
  }

  async #removeLocalMember(member: MemberSupervisor): Promise<void> {
    const { directory, logger } = this.#resources;
    const { id, name } = member;
    // A member that is marked as removed must reach the end of this method, for which `close` waits.
    directory.checkOwned();
    member.removed = true;
    this.#callbacks.onRemoved();
    logger.warn(
      { member: name, 'local-member-id': id },
      'the member has been permanently removed from the cluster; stopping it',
    );
    this.record({
      ...this.#description,
      removed: [...(this.#description.removed ?? []), id],
      added: (this.#description.added ?? []).filter(other => other.id !== id),
      membersIndex: this.#membersIndex,
    });
    await sleep(realClock, REMOVED_STOP_DELAY_MS, { signal: this.#closed.signal }).catch(() => undefined);
    await member.closeEndpoint(0);
    await member.shutDown();
    this.members.splice(this.members.indexOf(member), 1);
    const { position } = member.handle;
    this.#mesh.leave(position);
    for (const { handle } of this.members) handle.disconnect(position);
    directory.removeMemberDirectory(member.storedName);
    member.markRemoved();
  }

  /** Resolves at the deadline, or when the cluster is closed. */
  #waitForDeadline(deadlineMs: number): Promise<undefined> {
    const options = { ref: false, signal: this.#closed.signal };
    return sleep(realClock, deadlineMs - realClock.nowMs(), options).catch(() => undefined);
  }

  /** Returns a member's id. A member that was added but has no thread here can be named by its id. */
  #resolveId(member: MemberRef): bigint {
    const listed = this.#listed.find(({ id }) => id.toString(16) === member);
    return listed?.id ?? BigInt(`0x${findMember(this.members, member).id}`);
  }

  /** Binds the port that the member has published, or a free one. */
  async #bindListed({ clientUrls: [url] }: Member): Promise<Endpoint> {
    const anyPort = { host: '127.0.0.1', port: 0, secure: this.#resources.options.secureAdded };
    if (url === undefined) return await this.#bind(anyPort);
    return await this.#bind(preferringPort({ ...anyPort, port: parseClientUrl(url).port }));
  }

  #bind(address: ListenAddress): Promise<Endpoint> {
    const { options, auth, tls } = this.#resources;
    const addresses = { clientAddresses: [address], metricsAddresses: addedMetricsAddresses(options) };
    return Endpoint.bind(addresses, options.settings, options.http, auth, tls);
  }

  #usedPeerUrls(): string[] {
    return [...this.#description.members, ...this.#listed].flatMap(({ peerUrls }) => peerUrls);
  }

  #freeName(): string {
    let position = this.members.length;
    while (!this.#isFree(memberName(position))) position += 1;
    return memberName(position);
  }

  /**
   * Whether `name` is unused. Names are directories: if a removed member's directory is still there because the host
   * was killed, its name is not reused.
   */
  #isFree(name: string): boolean {
    const { members, added = [] } = this.#description;
    const used = [...members, ...added, ...this.#listed, ...(this.#reservation ? [this.#reservation] : [])];
    if (used.some(other => other.name === name)) return false;
    return !existsSync(this.#resources.directory.memberDirectory(name));
  }
}

function areEqual(left: readonly string[], right: readonly string[]): boolean {
  return left.length === right.length && left.every((text, at) => text === right[at]);
}
