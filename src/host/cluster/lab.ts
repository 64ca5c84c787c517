/**
 * Checkpoints and jumps in time, for tests.
 *
 *     checkpoint, restore, release ──> log entries that every member applies              member/lab/checkpoints.ts
 *     advance ──> from the expiry of one lease to the next, on every member's clock       member/calls/lab.ts
 *
 * Requests are sent one after the other. If the leader dies before it answers, the request is repeated, and its number
 * tells the members that it is the same one.
 */
import { type CallOptions, EtcdError } from '../../client/channel.js';
import { ClosedError } from '../../client/client.js';
import { sleep } from '../../runtime/clock.js';
import { realClock } from '../../runtime/real-clock.js';
import { Method } from '../../wire/methods.js';
import { decode, encode, type Message, type MessageInput } from '../../wire/schema.js';
import { refuseUnknown } from '../cluster-options.js';
import { askMember, serverContext } from '../member/call.js';
import type { MemberHandle } from '../member/handle.js';
import type { MemberPort } from '../member/port.js';
import { awaited } from '../process.js';
import { invalidOption, StartError } from '../start-error.js';
import type { Mesh } from './mesh.js';
import type { Supervised } from './supervised.js';

/** A state of the cluster: keys with their revisions, leases, users and roles, alarms, members. */
export interface Checkpoint {
  /** The store's revision at the checkpoint. */
  readonly revision: number;
  /**
   * Restores the state, any number of times, on the same ports. Members that are down, paused or cut off follow when
   * they are back. Watches are canceled with a `compact_revision` one above `revision`. Members added since are
   * removed, and later checkpoints end. Rejects with StartError, for example if a member was removed since, because it
   * cannot come back.
   */
  restore(): Promise<void>;
  /** Drops the checkpoint. Until then, compactions remove nothing. */
  release(): Promise<void>;
}

/** How much time is to pass. */
export interface AdvanceOptions {
  readonly seconds: number;
}

/** What happened meanwhile. */
export interface Advanced {
  /** The ids of the leases that expired, in their order. */
  readonly expired: bigint[];
}

/** What the lab needs of the cluster. */
export interface LabContext {
  readonly session: bigint;
  readonly mesh: Mesh;
  readonly members: readonly Supervised[];
  readonly electionTimeoutMs: number;
  /** The leader. Without one, another running member, which will learn of the next leader. */
  readonly spokesman: () => Supervised;
  readonly removeMember: (name: string) => Promise<void>;
  /** Resolves when a member has applied everything that was committed before. */
  readonly confirmApplied: (port: MemberPort, options: CallOptions) => Promise<void>;
  readonly isClosed: () => boolean;
}

type Verb = Omit<MessageInput<'kvorumpb.LabRequest'>, 'session' | 'number'>;

/** How long to wait for a leader, and for a member that is behind. */
const patienceMs = 10_000;
const retryMs = 20;
/** A hundred years. */
const secondsMax = 3_155_760_000;

export class Lab {
  readonly #context: LabContext;
  #number = 0;
  #last: Promise<unknown> = Promise.resolve();

  constructor(context: LabContext) {
    this.#context = context;
  }

  checkpoint(): Promise<Checkpoint> {
    return this.#inTurn(async () => {
      const { revision } = await this.#ask({ keep: true });
      const kept = this.#number;
      const ids = this.#context.members.map(({ id }) => id);
      return {
        revision: Number(revision),
        restore: () => this.#inTurn(() => this.#restore(kept, ids)),
        release: () => this.#inTurn(() => this.#ask({ release: kept }).then(() => undefined)),
      };
    });
  }

  advance({ seconds, ...rest }: AdvanceOptions): Promise<Advanced> {
    return this.#inTurn(async () => {
      refuseUnknown(rest, ['seconds']);
      if (typeof seconds !== 'number' || !(seconds > 0 && seconds <= secondsMax)) {
        throw invalidOption(`seconds must be a number above 0, at most ${secondsMax}, not ${seconds}`);
      }
      const expired: bigint[] = [];
      let leftMs = Math.ceil(seconds * 1_000);
      let passedMs = 0;
      while (leftMs > 0) {
        const held = await this.#passElsewhere(passedMs);
        const answer = await this.#tell({ pass: { milliseconds: leftMs, leads: true, held } });
        if (answer.wait_ms > 0n) await sleep(realClock, Number(answer.wait_ms));
        passedMs = Number(answer.passed_ms);
        leftMs -= passedMs;
        expired.push(...answer.expired);
      }
      await this.#passElsewhere(passedMs);
      await this.#everywhere(handle => this.#follow(handle));
      return { expired };
    });
  }

  /** Lets time pass on every member except the leader. Returns the leases that clients connected to them keep alive. */
  async #passElsewhere(milliseconds: number): Promise<bigint[]> {
    const leader = this.#context.spokesman().handle;
    const held: bigint[] = [];
    const request = encode('kvorumpb.LabRequest', { pass: { milliseconds } });
    await this.#everywhere(async handle => {
      if (handle === leader) return;
      const answer = await askMember(handle.port, Method.Lab, request, { timeoutMs: patienceMs }, serverContext);
      held.push(...decode('kvorumpb.LabResponse', answer).held);
    });
    return held;
  }

  /** Has a member create the stores of the forked cluster, with everything that was acknowledged until now. */
  fork(members: readonly { readonly id: bigint; readonly directory: string }[]): Promise<void> {
    return this.#inTurn(async () => {
      if (this.#context.isClosed()) throw new ClosedError();
      const leader = this.#context.spokesman();
      // A member stands still while it copies much data. A follower is not missed.
      const { handle } = this.#reached().find(member => member !== leader) ?? leader;
      const request = encode('kvorumpb.LabRequest', { fork: { members } });
      const answer = await askMember(handle.port, Method.Lab, request, {}, serverContext);
      const { refusal } = decode('kvorumpb.LabResponse', answer);
      if (refusal !== '') throw new StartError('KVORUM_FORK_FAILED', refusal);
    });
  }

  async #restore(kept: number, ids: readonly string[]): Promise<void> {
    const { is_full: isFull } = await this.#ask({ restore: kept });
    await this.#everywhere(async handle => {
      await this.#follow(handle);
      // The file keeps its size, so a nearly full store would refuse writes at once.
      if (isFull) await askMember(handle.port, Method.Defragment, new Uint8Array(), {}, serverContext);
    });
    const added = this.#context.members.filter(({ id, removed }) => !removed && !ids.includes(id));
    for (const { name } of added) await this.#context.removeMember(name);
  }

  #follow({ port }: MemberHandle): Promise<void> {
    return this.#context.confirmApplied(port, { timeoutMs: patienceMs });
  }

  /** Runs `work` for every member that the leader reaches. A member that goes down meanwhile is not waited for. */
  async #everywhere(work: (handle: MemberHandle) => Promise<void>): Promise<void> {
    const works = this.#reached().map(async ({ name, handle }) => {
      try {
        await work(handle);
      } catch (error) {
        if (handle.state !== 'up') return;
        throw new StartError(
          'KVORUM_MEMBER_UNRESPONSIVE',
          `member ${name} has not followed: ${(error as Error).message}`,
        );
      }
    });
    await Promise.all(works);
  }

  /** The leader and the members that it reaches. */
  #reached(): Supervised[] {
    const { members, mesh, spokesman } = this.#context;
    const { position } = spokesman().handle;
    return members.filter(
      member =>
        member.running && !member.paused && !member.removed && mesh.areConnected(position, member.handle.position),
    );
  }

  /** Runs `work` after all earlier calls. The process stays alive until then. */
  #inTurn<Result>(work: () => Promise<Result>): Promise<Result> {
    const result = this.#last.then(work);
    this.#last = result.catch(() => undefined);
    return awaited(result);
  }

  /** Sends a request that becomes a log entry. */
  #ask(verb: Verb): Promise<Message<'kvorumpb.LabResponse'>> {
    this.#number += 1;
    return this.#tell({ session: this.#context.session, number: this.#number, ...verb });
  }

  /** Sends a request to the leader, and repeats it until it is answered. */
  async #tell(message: MessageInput<'kvorumpb.LabRequest'>): Promise<Message<'kvorumpb.LabResponse'>> {
    const { electionTimeoutMs, spokesman, isClosed } = this.#context;
    const request = encode('kvorumpb.LabRequest', message);
    const deadlineMs = realClock.nowMs() + patienceMs;
    for (;;) {
      if (isClosed()) throw new ClosedError();
      try {
        const options = { timeoutMs: 2 * electionTimeoutMs };
        const answer = await askMember(spokesman().handle.port, Method.Lab, request, options, serverContext);
        const response = decode('kvorumpb.LabResponse', answer);
        if (response.refusal !== '') throw new StartError('KVORUM_CHECKPOINT_RELEASED', response.refusal);
        return response;
      } catch (error) {
        if (!(error instanceof EtcdError)) throw error;
        if (realClock.nowMs() >= deadlineMs)
          throw new StartError('KVORUM_NO_LEADER', `the cluster does not answer: ${error.message}`);
        await sleep(realClock, retryMs);
      }
    }
  }
}
