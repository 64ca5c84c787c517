/**
 * Sends the requests of checkpoints, forks, `advance`, `healAll` and `replaceMember` to the members.
 *
 * Operations run one at a time. A request goes to a leader that has a quorum, and is retried if that leader fails.
 */

import { StartError } from '../../base/start-error.js';
import { type CallOptions, EtcdError } from '../../client/channel.js';
import { ClosedError, type EtcdClient } from '../../client/client.js';
import { poll } from '../../runtime/retry.js';
import { Method } from '../../wire/methods.js';
import { decode, encode, type Message, type MessageInput } from '../../wire/schema.js';
import { callMember, SERVER_CONTEXT } from '../member/call.js';
import type { HostedCluster, HostedMember } from './hosted-cluster.js';
import { readRevision } from './revision.js';
import { SerialQueue } from './serial-queue.js';
import type { Topology } from './topology.js';

export type HostRequest = MessageInput<'kvorumpb.HostRequest'>;
export type HostResponse = Message<'kvorumpb.HostResponse'>;

export const RETRY_MS = 20;
const BACKGROUND_RETRY_MS = 200;
/** On a busy machine, a thousand writes at once can block new members beyond the election and request timeouts. */
const WRITES_PER_BATCH = 50;

export class HostRequests<Member extends HostedMember> {
  readonly topology: Topology<Member>;
  readonly #cluster: HostedCluster<Member>;
  readonly #operations = new SerialQueue();

  constructor(topology: Topology<Member>, cluster: HostedCluster<Member>) {
    this.topology = topology;
    this.#cluster = cluster;
  }

  /** Runs `operation` after all earlier ones. The process stays alive until then. */
  enqueue<Result>(operation: () => Promise<Result>): Promise<Result> {
    return this.#cluster.awaited(this.#operations.run(operation));
  }

  /**
   * Runs `attempt` with the leader, and again after an EtcdError. Rejects with StartError at the timeout. That error has
   * a `cause` if there was an attempt, which may still take effect.
   */
  async withLeader<Result>(attempt: (leader: Member) => Promise<Result>): Promise<Result> {
    const { clock } = this.#cluster;
    const deadlineMs = clock.nowMs() + this.topology.timeoutMs;
    let cause: EtcdError | undefined;
    const tryLeader = async () => {
      const leader = clock.nowMs() < deadlineMs ? await this.topology.waitForLeader(deadlineMs) : undefined;
      if (leader === undefined) return undefined;
      try {
        return { result: await attempt(leader) };
      } catch (error) {
        if (!(error instanceof EtcdError) || error instanceof ClosedError) throw error;
        cause = error;
        return undefined;
      }
    };
    const outcome = await poll(clock, tryLeader, { delayMs: RETRY_MS, deadlineMs });
    if (outcome !== undefined) return outcome.result;
    const reason = cause?.message ?? 'no leader has a quorum';
    const message = `the cluster does not respond: ${reason}; ${this.topology.describeRemedy()}`;
    throw new StartError('KVORUM_NO_LEADER', message, cause && { cause });
  }

  /**
   * Calls `write` for every item, in batches. Each batch has its own timeout and retries, so slow progress is no failure.
   * `write` must be safe to repeat. Rejects like {@link HostRequests.withLeader}.
   */
  async writeInBatches<Item>(items: readonly Item[], write: (item: Item) => Promise<unknown>): Promise<void> {
    for (let at = 0; at < items.length; at += WRITES_PER_BATCH) {
      const batch = items.slice(at, at + WRITES_PER_BATCH);
      await this.withLeader(() => Promise.all(batch.map(item => write(item))));
    }
  }

  /** Returns a client of `member` that needs no permissions and bypasses rules. */
  clientOf(member: Member): EtcdClient {
    return this.#cluster.memberClient(member.handle.port);
  }

  /** Returns the default timeout of a request. It allows for slow disks and links, and for a retry at another leader. */
  timeoutOf({ handle }: Member): CallOptions {
    return {
      timeoutMs: 2 * (this.#cluster.electionTimeoutMs + handle.diskFaults.delayMs) + this.topology.linkAllowanceMs,
    };
  }

  /** Sends one request to `member`. */
  async send(member: Member, request: HostRequest, options?: CallOptions): Promise<HostResponse> {
    const response = await callMember(
      member.handle.port,
      Method.HostRequest,
      encode('kvorumpb.HostRequest', request),
      options ?? this.timeoutOf(member),
      SERVER_CONTEXT,
    );
    return decode('kvorumpb.HostResponse', response);
  }

  /** Sends a request that takes effect although it is canceled, as soon as `member` reads it. */
  post(member: Member, request: HostRequest): void {
    this.send(member, request, { timeoutMs: 1 }).catch(() => {});
  }

  /** Sends a request until a leader responds or the cluster is closed. The waits do not keep the process alive. */
  async sendEventually(request: HostRequest): Promise<void> {
    const { clock } = this.#cluster;
    const trySending = async () => {
      try {
        const leader = await this.topology.waitForLeader(clock.nowMs());
        return leader && (await this.send(leader, request));
      } catch (error) {
        return error instanceof ClosedError;
      }
    };
    await poll(clock, trySending, { delayMs: BACKGROUND_RETRY_MS, ref: false });
  }

  /** Resolves when `member` has applied everything that was committed before the call. */
  async confirmApplied(member: Member, options?: CallOptions): Promise<void> {
    await this.clientOf(member).memberList(options);
  }

  /** Returns a hash of each running member's data, by member name. In a healthy cluster all are equal. */
  async hashes(): Promise<ReadonlyMap<string, number>> {
    const revision = await readRevision(this.clientOf(this.topology.preferredMember()));
    const request = encode('etcdserverpb.HashKVRequest', { revision });
    const active = this.#cluster.membership.members.filter(({ running, paused }) => running && !paused);
    const hashes = active.map(async member => {
      await this.confirmApplied(member);
      const response = await this.clientOf(member).channel.unary(Method.HashKv, request);
      return [member.name, decode('etcdserverpb.HashKVResponse', response).hash] as const;
    });
    return new Map(await Promise.all(hashes));
  }

  /**
   * Waits until the members that keep up with the leader have applied everything that is committed, and runs `next` for
   * each. Returns those members. The others catch up when their faults end.
   */
  async catchUp(next?: (member: Member) => Promise<unknown>): Promise<Member[]> {
    const { topology } = this;
    const leader = await this.withLeader(async found => found);
    const members = topology.keepingUpWith(leader);
    const catchUps = members.map(async member => {
      try {
        await this.confirmApplied(member, { timeoutMs: topology.timeoutMs });
        await next?.(member);
      } catch (cause) {
        if (cause instanceof ClosedError) throw cause;
        if (!member.running || member.removed) return;
        const message = `member ${member.name} has not caught up: ${(cause as Error).message}`;
        throw new StartError('KVORUM_MEMBER_UNRESPONSIVE', message, { cause });
      }
    });
    await Promise.all(catchUps);
    return members;
  }
}
