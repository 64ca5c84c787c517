/**
 * Creates, restores and releases checkpoints. Each is a log entry that every member applies (member/lab/checkpoints.ts).
 *
 * A request is retried if the leader fails before it responds. The members deduplicate it by its number.
 */

import { StartError } from '../../base/start-error.js';
import { Method } from '../../wire/methods.js';
import type { HostAuth } from '../auth/host-auth.js';
import type { Interceptor } from '../intercept/interceptor.js';
import { callMember, SERVER_CONTEXT } from '../member/call.js';
import type { LabRequest, LabRequests, LabResponse } from './lab-requests.js';
import type { MembershipManager } from './membership.js';
import type { MemberSupervisor } from './supervisor.js';

/** A saved state of the cluster: keys with their revisions, leases, users and roles, alarms, members. */
export interface Checkpoint {
  /** The store's revision at the checkpoint. */
  readonly revision: number;
  /**
   * Restores the state, any number of times, on the same ports. Members that are down, paused or partitioned follow when
   * they are back. Watches are canceled with a `compact_revision` one above `revision`, and open range streams fail.
   * Members that were added since are removed, and later checkpoints are released.
   *
   * @throws {@link StartError} with `KVORUM_CHECKPOINT_RELEASED`, with `KVORUM_MEMBERSHIP_CHANGED` if a member was
   * removed or promoted since, with `KVORUM_KUBERNETES_RUNNING` under `startKubernetes`, or with `KVORUM_NO_LEADER`.
   * @example
   * const checkpoint = await cluster.checkpoint();
   * await cluster.client().put('greeting', 'hello');
   * await checkpoint.restore(); // the key is gone
   */
  restore(): Promise<void>;
  /**
   * Releases the checkpoint. Until then, compactions free no space.
   *
   * @throws {@link StartError} with `KVORUM_NO_LEADER`.
   */
  release(): Promise<void>;
}

interface CheckpointUsers {
  /** The programs that keep their state in the cluster, and therefore forbid a restore. */
  readonly dependents: readonly { createRestoreError(): Error }[];
  readonly interceptor: Pick<Interceptor, 'skipRevision'>;
}

export class Checkpoints {
  readonly #requests: LabRequests<MemberSupervisor>;
  readonly #membership: MembershipManager;
  readonly #tokens: HostAuth['tokens'];
  readonly #session: bigint;
  readonly #internals: CheckpointUsers;
  /** The checkpoints that are not released or provisional, oldest first. */
  readonly #live = new Set<Checkpoint>();
  #number = 0;

  constructor(
    requests: LabRequests<MemberSupervisor>,
    membership: MembershipManager,
    { tokens }: HostAuth,
    session: bigint,
    internals: CheckpointUsers,
  ) {
    this.#requests = requests;
    this.#membership = membership;
    this.#tokens = tokens;
    this.#session = session;
    this.#internals = internals;
  }

  /** The checkpoints that can be restored, oldest first. */
  get live(): Checkpoint[] {
    return [...this.#live];
  }

  /** Throws if a program on the cluster forbids a restore. */
  checkRestorable(): void {
    const [dependent] = this.#internals.dependents;
    if (dependent !== undefined) throw dependent.createRestoreError();
  }

  /**
   * A provisional checkpoint holds back no compaction until its first restore, which fails after a compaction. With
   * `backdateTo`, the keys are those of that revision, or of the oldest one that is not compacted.
   */
  create({ isProvisional = false, backdateTo = 0 } = {}): Promise<Checkpoint> {
    const requests = this.#requests;
    return requests.enqueue(async () => {
      const request = { keep: true, is_provisional: isProvisional, backdate_to: backdateTo };
      const { revision } = await this.#propose(request).catch(error => {
        // The entry may still be committed, and its checkpoint would then hold back compactions without an owner.
        void requests.sendEventually({ session: this.#session, release: this.#number });
        throw error;
      });
      const number = this.#number;
      const memberIds = this.#membership.members.map(({ id }) => id);
      const tokenOffsetMs = this.#tokens?.clockOffsetMs ?? 0;
      const restore = async (): Promise<void> => {
        await this.#restore(number, memberIds, tokenOffsetMs);
        for (const other of this.#live) if (other.revision > checkpoint.revision) this.#live.delete(other);
      };
      const release = async (): Promise<void> => {
        this.#live.delete(checkpoint);
        await this.#propose({ release: number });
      };
      const checkpoint: Checkpoint = {
        revision: Number(revision),
        restore: () => requests.enqueue(restore),
        release: () => requests.enqueue(release),
      };
      if (!isProvisional) this.#live.add(checkpoint);
      return checkpoint;
    });
  }

  async #restore(number: number, memberIds: readonly string[], tokenOffsetMs: number): Promise<void> {
    this.checkRestorable();
    this.#internals.interceptor.skipRevision(undefined);
    const { is_full: isFull } = await this.#propose({ restore: number });
    // A JWT that was valid at the checkpoint is valid again, as a simple token is.
    if (this.#tokens !== undefined) this.#tokens.clockOffsetMs = tokenOffsetMs;
    // The file keeps its size, so a nearly full store would reject writes at once.
    await this.#requests.catchUp(isFull ? defragment : undefined);
    const added = this.#membership.members.filter(({ id, removed }) => !removed && !memberIds.includes(id));
    for (const { id } of added) await this.#membership.remove(id);
  }

  async #propose(action: LabRequest): Promise<LabResponse> {
    this.#number += 1;
    const request = { session: this.#session, number: this.#number, ...action };
    const response = await this.#requests.withLeader(leader => this.#requests.send(leader, request));
    if (response.rejection === '') return response;
    if (action.keep !== undefined && !response.is_gone) throw new StartError('KVORUM_NO_SPACE', response.rejection);
    throw new StartError(
      response.is_gone ? 'KVORUM_CHECKPOINT_RELEASED' : 'KVORUM_MEMBERSHIP_CHANGED',
      response.rejection,
    );
  }
}

function defragment({ handle }: MemberSupervisor): Promise<Uint8Array> {
  return callMember(handle.port, Method.Defragment, new Uint8Array(), {}, SERVER_CONTEXT);
}
