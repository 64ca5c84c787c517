/**
 * Sends the requests of checkpoints, forks, `advance` and `replaceMember` to the members.
 *
 * Operations run one at a time. A request goes to a leader that has a quorum, and is retried if that leader fails.
 */
import { type CallOptions, EtcdError } from '../../client/channel.js';
import { ClosedError } from '../../client/client.js';
import { sleep } from '../../runtime/clock.js';
import { keepAliveUntil } from '../../runtime/hold-process.js';
import { realClock } from '../../runtime/real-clock.js';
import { Method } from '../../wire/methods.js';
import { decode, encode, type Message, type MessageInput } from '../../wire/schema.js';
import { callMember, SERVER_CONTEXT } from '../member/call.js';
import type { MemberPort } from '../member/port.js';
import { StartError } from '../start-error.js';
import { SerialQueue } from './serial-queue.js';
import type { MemberSupervisor } from './supervisor.js';
import type { Topology } from './topology.js';

export type LabRequest = MessageInput<'kvorumpb.LabRequest'>;
export type LabResponse = Message<'kvorumpb.LabResponse'>;

/** Resolves when a member has applied everything that was committed before the call. */
type ConfirmApplied = (port: MemberPort, options: CallOptions) => Promise<void>;

const RETRY_MS = 20;

export class LabRequests {
  readonly topology: Topology;
  readonly #electionTimeoutMs: number;
  readonly #confirmApplied: ConfirmApplied;
  readonly #operations = new SerialQueue();

  constructor(topology: Topology, electionTimeoutMs: number, confirmApplied: ConfirmApplied) {
    this.topology = topology;
    this.#electionTimeoutMs = electionTimeoutMs;
    this.#confirmApplied = confirmApplied;
  }

  /** Runs `operation` after all earlier ones. The process stays alive until then. */
  enqueue<Result>(operation: () => Promise<Result>): Promise<Result> {
    return keepAliveUntil(this.#operations.run(operation));
  }

  /** Runs `attempt` with the leader, and again after an EtcdError. Rejects with StartError at the timeout. */
  async withLeader<Result>(attempt: (leader: MemberSupervisor) => Promise<Result>): Promise<Result> {
    const deadlineMs = realClock.nowMs() + this.topology.timeoutMs;
    let cause: EtcdError | undefined;
    while (realClock.nowMs() < deadlineMs) {
      const leader = await this.topology.waitForLeader(deadlineMs);
      if (leader === undefined) break;
      try {
        return await attempt(leader);
      } catch (error) {
        if (!(error instanceof EtcdError) || error instanceof ClosedError) throw error;
        cause = error;
      }
      await sleep(realClock, RETRY_MS);
    }
    const reason = cause?.message ?? 'no leader has a quorum';
    const message = `the cluster does not respond: ${reason}; start, resume or reconnect a majority of its members`;
    throw new StartError('KVORUM_NO_LEADER', message, cause && { cause });
  }

  /** Sends one request to `member`. The default timeout allows for a slow disk, and for a retry at another leader. */
  async send(member: MemberSupervisor, request: LabRequest, options?: CallOptions): Promise<LabResponse> {
    const { port, diskFaults } = member.handle;
    const timeout = options ?? { timeoutMs: 2 * (this.#electionTimeoutMs + diskFaults.delayMs) };
    const response = await callMember(
      port,
      Method.Lab,
      encode('kvorumpb.LabRequest', request),
      timeout,
      SERVER_CONTEXT,
    );
    return decode('kvorumpb.LabResponse', response);
  }

  /**
   * Waits until the members that keep up with the leader have applied everything that is committed, and runs `next` for
   * each. The others catch up when their faults end.
   */
  async catchUp(next?: (member: MemberSupervisor) => Promise<unknown>): Promise<void> {
    const { topology } = this;
    const leader = await this.withLeader(async found => found);
    const catchUps = topology.keepingUpWith(leader).map(async member => {
      try {
        await this.#confirmApplied(member.handle.port, { timeoutMs: topology.timeoutMs });
        await next?.(member);
      } catch (cause) {
        if (cause instanceof ClosedError) throw cause;
        if (!member.running || member.removed) return;
        const message = `member ${member.name} has not caught up: ${(cause as Error).message}`;
        throw new StartError('KVORUM_MEMBER_UNRESPONSIVE', message, { cause });
      }
    });
    await Promise.all(catchUps);
  }
}
