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

export interface CheckpointOptions {
  /**
   * Lets compactions free space, and makes a restore undo the growth of the store's file: the cluster then behaves as if
   * it had no checkpoint. member/lab/checkpoints.ts has the exception for a large state.
   */
  readonly isProvisional?: boolean;
  /** Whether the incident `restore-backup` may restore the checkpoint. True by default. */
  readonly isBackup?: boolean;
  /** The checkpoint has the keys of this revision, or of the oldest one that is not compacted. */
  readonly backdateTo?: number;
}

/** The host's part of a checkpoint. */
interface SavedState {
  readonly number: number;
  readonly memberIds: readonly string[];
  readonly tokenOffsetMs: number;
  /** The records of a provisional checkpoint. */
  readonly copy: Uint8Array | undefined;
  /** A restore defragments a larger file. */
  readonly sizeBytesMax: number;
}

/** The growth of a file that a restore accepts. Every commit can add a few pages, whatever it writes. */
const GROWTH_FACTOR = 1.1;
const GROWTH_BYTES = 128 << 10;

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

  /** The checkpoints that the incident `restore-backup` can restore, oldest first. */
  get live(): Checkpoint[] {
    return [...this.#live];
  }

  /** Throws if a program on the cluster forbids a restore. */
  checkRestorable(): void {
    const [dependent] = this.#internals.dependents;
    if (dependent !== undefined) throw dependent.createRestoreError();
  }

  create({ isProvisional = false, isBackup = true, backdateTo = 0 }: CheckpointOptions = {}): Promise<Checkpoint> {
    const requests = this.#requests;
    return requests.enqueue(async () => {
      const request = { keep: true, is_provisional: isProvisional, backdate_to: backdateTo };
      const response = await this.#propose(request).catch(error => {
        // The entry may still be committed, and its checkpoint would then hold back compactions without an owner.
        void requests.sendEventually({ session: this.#session, release: this.#number });
        throw error;
      });
      const number = this.#number;
      const saved: SavedState = {
        number,
        memberIds: this.#membership.members.map(({ id }) => id),
        tokenOffsetMs: this.#tokens?.clockOffsetMs ?? 0,
        copy: response.copy,
        sizeBytesMax: isProvisional
          ? Number(response.size_bytes) * GROWTH_FACTOR + GROWTH_BYTES
          : Number.POSITIVE_INFINITY,
      };
      const restore = async (): Promise<void> => {
        await this.#restore(saved);
        for (const other of this.#live) if (other.revision > checkpoint.revision) this.#live.delete(other);
      };
      const release = async (): Promise<void> => {
        this.#live.delete(checkpoint);
        await this.#propose({ release: number });
      };
      const checkpoint: Checkpoint = {
        revision: Number(response.revision),
        restore: () => requests.enqueue(restore),
        release: () => requests.enqueue(release),
      };
      if (isBackup) this.#live.add(checkpoint);
      return checkpoint;
    });
  }

  async #restore({ number, memberIds, tokenOffsetMs, copy, sizeBytesMax }: SavedState): Promise<void> {
    this.checkRestorable();
    this.#internals.interceptor.skipRevision(undefined);
    const request = { restore: number, has_copy: copy !== undefined };
    const response = await this.#propose(request);
    if (response.needs_copy) await this.#propose({ ...request, copy });
    // A JWT that was valid at the checkpoint is valid again, as a simple token is.
    if (this.#tokens !== undefined) this.#tokens.clockOffsetMs = tokenOffsetMs;
    // The file keeps its size, which counts against the quota.
    const hasGrown = response.is_full || response.needs_copy || response.size_bytes > sizeBytesMax;
    await this.#requests.catchUp(hasGrown ? defragment : undefined);
    const added = this.#membership.members.filter(({ id, removed }) => !removed && !memberIds.includes(id));
    for (const { id } of added) await this.#membership.remove(id);
  }

  async #propose(action: LabRequest): Promise<LabResponse> {
    this.#number += 1;
    const request = { session: this.#session, number: this.#number, ...action };
    // A retry of a slow request with a large copy would only add to the members' work.
    const options = action.copy === undefined ? undefined : { timeoutMs: this.#requests.topology.timeoutMs };
    const response = await this.#requests.withLeader(leader => this.#requests.send(leader, request, options));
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
