/**
 * Creates, restores and releases checkpoints. Each is a log entry that every member applies (member/lab/checkpoints.ts).
 *
 * A request is retried if the leader fails before it responds. The members deduplicate it by its number.
 */

import { StartError } from '../../base/start-error.js';
import { Method } from '../../wire/methods.js';
import type { HostAuth } from '../auth/host-auth.js';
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

/** The programs that keep their state in the cluster, and therefore forbid a restore. */
interface Dependents {
  readonly dependents: readonly { createRestoreError(): Error }[];
}

export class Checkpoints {
  readonly #requests: LabRequests<MemberSupervisor>;
  readonly #membership: MembershipManager;
  readonly #tokens: HostAuth['tokens'];
  readonly #session: bigint;
  readonly #internals: Dependents;
  #number = 0;

  constructor(
    requests: LabRequests<MemberSupervisor>,
    membership: MembershipManager,
    { tokens }: HostAuth,
    session: bigint,
    internals: Dependents,
  ) {
    this.#requests = requests;
    this.#membership = membership;
    this.#tokens = tokens;
    this.#session = session;
    this.#internals = internals;
  }

  /** A provisional checkpoint holds back no compaction until its first restore, which fails after a compaction. */
  create({ isProvisional = false } = {}): Promise<Checkpoint> {
    const requests = this.#requests;
    return requests.enqueue(async () => {
      const { revision } = await this.#propose({ keep: true, is_provisional: isProvisional }).catch(error => {
        // The entry may still be committed, and its checkpoint would then hold back compactions without an owner.
        void requests.sendEventually({ session: this.#session, release: this.#number });
        throw error;
      });
      const number = this.#number;
      const memberIds = this.#membership.members.map(({ id }) => id);
      const tokenOffsetMs = this.#tokens?.clockOffsetMs ?? 0;
      return {
        revision: Number(revision),
        restore: () => requests.enqueue(() => this.#restore(number, memberIds, tokenOffsetMs)),
        release: () => requests.enqueue(async () => void (await this.#propose({ release: number }))),
      };
    });
  }

  async #restore(number: number, memberIds: readonly string[], tokenOffsetMs: number): Promise<void> {
    const [dependent] = this.#internals.dependents;
    if (dependent !== undefined) throw dependent.createRestoreError();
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
