/**
 * Creates, restores and releases checkpoints. Each is a log entry that every member applies (member/checkpoints.ts).
 *
 * A request is retried if the leader fails before it responds. The members deduplicate it by its number.
 *
 * Invariant: the host has no rule for which checkpoints exist. It keeps those that the members' last response has listed.
 */

import { findRestoreObstacle } from '../../base/restore-obstacle.js';
import { StartError } from '../../base/start-error.js';
import { Method } from '../../wire/methods.js';
import type { HostAuth } from '../auth/host-auth.js';
import type { Interceptor } from '../intercept/interceptor.js';
import { callMember, SERVER_CONTEXT } from '../member/call.js';
import type { Dependent } from './dependents.js';
import type { HostRequest, HostRequests, HostResponse } from './host-requests.js';
import type { MembershipManager } from './membership.js';
import type { Resources } from './resources.js';
import type { MemberSupervisor } from './supervisor.js';
import { toUnknownOutcome } from './unknown-outcome.js';

/** A saved state of the cluster: keys with their revisions, leases, users and roles, alarms, members. */
export interface Checkpoint {
  /** The store's revision at the checkpoint. */
  readonly revision: number;
  /**
   * Restores the state, any number of times, on the same ports. Members that are down, paused or partitioned follow when
   * they are back. Watches are canceled with a `compact_revision` one above `revision`, and open range streams fail.
   * Members that were added since are removed. Checkpoints of a later revision or compaction are released.
   *
   * @throws {@link StartError} with `KVORUM_CHECKPOINT_RELEASED`, with `KVORUM_MEMBERSHIP_CHANGED` if a member was
   * removed or promoted since, with `KVORUM_KUBERNETES_RUNNING` under `startKubernetes`, or with `KVORUM_NO_LEADER`;
   * nothing has changed then. After `KVORUM_OUTCOME_UNKNOWN`, the state may have been restored; repeat the call.
   * @example
   * const checkpoint = await cluster.checkpoint();
   * await cluster.client().put('greeting', 'hello');
   * await checkpoint.restore(); // the key is gone
   */
  restore(): Promise<void>;
  /**
   * Releases the checkpoint. Until then, compactions free no space.
   *
   * @throws {@link StartError} with `KVORUM_NO_LEADER` if nothing has changed. After `KVORUM_OUTCOME_UNKNOWN`, the
   * checkpoint may have been released; repeat the call.
   */
  release(): Promise<void>;
}

interface CheckpointOptions {
  /**
   * Lets compactions free space, and makes a restore undo the growth of the store's file: the cluster then behaves as if
   * it had no checkpoint. member/checkpoints.ts has the exception for a large state.
   */
  readonly isProvisional?: boolean;
  /** Whether the incident `restore-backup` may choose the checkpoint. True by default. */
  readonly isBackup?: boolean;
  /** The checkpoint has the keys of this revision, or of the oldest one that is not compacted. */
  readonly backdateTo?: number;
}

/** The host's part of a checkpoint. */
interface SavedState {
  readonly checkpoint: Checkpoint;
  readonly number: number;
  readonly isBackup: boolean;
  /** The latest backup when the checkpoint was created. */
  readonly previous: SavedState | undefined;
  readonly members: readonly Pick<MemberSupervisor, 'id' | 'name' | 'isLearner'>[];
  readonly tokenOffsetMs: number;
  /** The records of a provisional checkpoint. */
  readonly copy: Uint8Array | undefined;
  /** A restore defragments a larger file. */
  readonly sizeBytesMax: number;
}

/** The growth of a file that a restore accepts. Every commit can add a few pages, whatever it writes. */
const GROWTH_FACTOR = 1.1;
const GROWTH_BYTES = 128 << 10;

/** The numbers of requests, and therefore of checkpoints, start at 1. */
const NO_CHECKPOINT = 0;
const UNKNOWN_CHECKPOINT =
  'the checkpoint was released, or is not of this cluster; pass the result of cluster.checkpoint()';

export class Checkpoints {
  /** Number of the restores that are known to have succeeded. */
  restores = 0;
  readonly #requests: HostRequests<MemberSupervisor>;
  readonly #membership: MembershipManager;
  readonly #tokens: HostAuth['tokens'];
  readonly #session: bigint;
  readonly #interceptor: Interceptor;
  readonly #dependents: ReadonlySet<Dependent>;
  readonly #existing = new Map<object, SavedState>();
  /** The checkpoint that was created or restored last. The current state derives from it. */
  #current: SavedState | undefined;
  #number = 0;

  constructor(
    { auth, bootstrap }: Resources,
    requests: HostRequests<MemberSupervisor>,
    membership: MembershipManager,
    interceptor: Interceptor,
    dependents: ReadonlySet<Dependent>,
  ) {
    this.#requests = requests;
    this.#membership = membership;
    this.#tokens = auth.tokens;
    this.#session = bootstrap.session;
    this.#interceptor = interceptor;
    this.#dependents = dependents;
  }

  /** Whether `checkpoint` is a checkpoint of this cluster that has not been released. */
  has(checkpoint: object): boolean {
    return this.#existing.has(checkpoint);
  }

  /**
   * Returns the checkpoint for the incident `restore-backup`: `given`, or else the latest backup, if there is one. Rejects
   * with the error that its restore would have, and changes nothing.
   */
  findBackup(given: Checkpoint | undefined): Promise<Checkpoint | undefined> {
    return this.#requests.enqueue(async () => {
      this.#checkRestorable();
      // This only updates the list: a request that has timed out may have taken effect since the last response.
      await this.#propose({ release: NO_CHECKPOINT });
      const saved = given === undefined ? this.#findLatestBackup() : this.#existing.get(given);
      if (saved !== undefined) await this.#propose({ check_restore: saved.number, has_copy: saved.copy !== undefined });
      else if (given !== undefined) throw new StartError('KVORUM_CHECKPOINT_RELEASED', UNKNOWN_CHECKPOINT);
      return saved?.checkpoint;
    });
  }

  /** The checkpoint that `findBackup` chooses by default, as of the members' last response. */
  get latestBackup(): Checkpoint | undefined {
    return this.#findLatestBackup()?.checkpoint;
  }

  /** Returns the members that a restore of `checkpoint` needs, and why it would fail. Undefined for an unknown one. */
  describeMembers(checkpoint: object): { readonly memberIds: string[]; readonly obstacle?: string } | undefined {
    const members = this.#existing.get(checkpoint)?.members;
    if (members === undefined) return undefined;
    const present = new Map(this.#presentMembers.map(member => [member.id, member]));
    const [obstacle] = members.flatMap(saved => findRestoreObstacle(saved.name, saved, present.get(saved.id)) ?? []);
    return { memberIds: members.map(({ id }) => id), ...(obstacle && { obstacle }) };
  }

  get #presentMembers(): MemberSupervisor[] {
    return this.#membership.members.filter(({ removed }) => !removed);
  }

  /** Skips a checkpoint whose changes a restore has undone. Such a checkpoint still exists if no key had changed. */
  #findLatestBackup(): SavedState | undefined {
    let saved = this.#current;
    while (saved !== undefined && !(saved.isBackup && this.has(saved.checkpoint))) saved = saved.previous;
    return saved;
  }

  /** Throws if a program on the cluster forbids a restore. */
  #checkRestorable(): void {
    const [dependent] = this.#dependents;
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
      const checkpoint: Checkpoint = {
        revision: Number(response.revision),
        restore: () => requests.enqueue(() => this.#restore(saved)),
        release: () => requests.enqueue(async () => void (await this.#change('release', { release: number }))),
      };
      const saved: SavedState = {
        checkpoint,
        number,
        isBackup,
        previous: this.#findLatestBackup(),
        members: this.#presentMembers.map(({ id, name, isLearner }) => ({ id, name, isLearner })),
        tokenOffsetMs: this.#tokens?.clockOffsetMs ?? 0,
        copy: response.copy,
        sizeBytesMax: isProvisional
          ? Number(response.size_bytes) * GROWTH_FACTOR + GROWTH_BYTES
          : Number.POSITIVE_INFINITY,
      };
      this.#existing.set(checkpoint, saved);
      this.#current = saved;
      return checkpoint;
    });
  }

  async #restore(saved: SavedState): Promise<void> {
    const { number, members, tokenOffsetMs, copy, sizeBytesMax } = saved;
    this.#checkRestorable();
    this.#interceptor.skipRevision(undefined);
    const request = { restore: number, has_copy: copy !== undefined };
    const response = await this.#change('restore', request);
    if (response.needs_copy) await this.#change('restore', { ...request, copy });
    this.#current = saved;
    this.restores += 1;
    // A JWT that was valid at the checkpoint is valid again, as a simple token is.
    if (this.#tokens !== undefined) this.#tokens.clockOffsetMs = tokenOffsetMs;
    // The file keeps its size, which counts against the quota.
    const hasGrown = response.is_full || response.needs_copy || response.size_bytes > sizeBytesMax;
    try {
      await this.#requests.catchUp(hasGrown ? defragment : undefined);
      const added = this.#presentMembers.filter(({ id }) => !members.some(member => member.id === id));
      for (const { id } of added) await this.#membership.remove(id);
    } catch (error) {
      throw toUnknownOutcome(error, 'the data is restored, but the members may not be', 'repeat the restore');
    }
  }

  /** Like `#propose`, for a request that cannot be undone if it is committed after its timeout. */
  async #change(operation: 'restore' | 'release', action: HostRequest): Promise<HostResponse> {
    try {
      return await this.#propose(action);
    } catch (error) {
      const wasSent = (error as Error).cause !== undefined;
      throw wasSent ? toUnknownOutcome(error, `the outcome of the ${operation} is unknown`, 'repeat it') : error;
    }
  }

  async #propose(action: HostRequest): Promise<HostResponse> {
    this.#number += 1;
    const request = { session: this.#session, number: this.#number, ...action };
    // A retry of a slow request with a large copy would only add to the members' work.
    const options = action.copy === undefined ? undefined : { timeoutMs: this.#requests.topology.timeoutMs };
    const response = await this.#requests.withLeader(leader => this.#requests.send(leader, request, options));
    const listed = new Set(response.checkpoints);
    for (const [checkpoint, { number }] of this.#existing) if (!listed.has(number)) this.#existing.delete(checkpoint);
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
