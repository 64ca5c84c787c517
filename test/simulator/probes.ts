/**
 * Observes protocol events inside the members, to count them and to trigger faults. The probes wrap methods of the
 * member's classes while a run lasts, so the sources need no hooks.
 */
import { Batcher } from '../../src/member/batching/batcher.js';
import { CompactionJob } from '../../src/member/mvcc/compaction.js';
import { HashJob } from '../../src/member/mvcc/hash.js';
import { PeerLinks } from '../../src/member/peer-links.js';
import { Raft } from '../../src/member/raft/raft.js';
import { MessageType, Role } from '../../src/member/raft/types.js';
import { Defragmenter } from '../../src/member/store/defragmenter.js';
import { SpacePolicy } from '../../src/member/store/space-policy.js';
import { StateStore } from '../../src/member/store/state-store.js';
import { ChunkKind } from '../../src/member/transfer/snapshots.js';
import type { SimulatedCluster } from '../../src/simulator/cluster.js';
import type { SimulatedMember } from '../../src/simulator/member.js';
import { RejectedWrites } from '../../src/transport/rejected-writes.js';
import type { EventCounts } from '../support/required-events.js';
import type { EventName } from './events.js';
import type { Trigger } from './plan.js';

/** A snapshot with one frame of data also has an end frame, and its MsgSnap. */
const SNAPSHOT_CHUNKS_MIN = 3;

type Action = (member: SimulatedMember) => void;

export class Probes {
  readonly #cluster: SimulatedCluster;
  readonly #events: EventCounts<EventName>;
  readonly #waiting = new Map<Trigger, Action[]>();
  /** The triggers of the current turn, each with the member that it concerns unless that is the running one. */
  readonly #fired = new Map<Trigger, bigint | undefined>();

  constructor(cluster: SimulatedCluster, events: EventCounts<EventName>) {
    this.#cluster = cluster;
    this.#events = events;
    cluster.onTurn = member => this.#endTurn(member);
  }

  /**
   * Calls `action` right after the turn in which the event next happens, with the member in which it did. For a last
   * chunk, that member is the receiver, which has not seen the chunk yet.
   */
  once(trigger: Trigger, action: Action): void {
    this.#waiting.set(trigger, [...(this.#waiting.get(trigger) ?? []), action]);
  }

  /** Calls `run` with the probes installed. */
  during<Result>(run: () => Result): Result {
    const removals = this.#install();
    try {
      return run();
    } finally {
      for (const remove of removals) remove();
    }
  }

  #install(): (() => void)[] {
    const countIf = (happened: boolean, event: EventName): void => {
      if (happened) this.#events.count(event);
    };
    const fire = (trigger: Trigger, id?: bigint): void => void this.#fired.set(trigger, id);
    let rejections = 0;
    const probed = new Set<RejectedWrites>();
    return [
      wrap(PeerLinks.prototype, 'sendChunk', (call, _, to, _transferId, sequence, chunk) => {
        if (!call() || chunk[0] !== ChunkKind.message) return;
        fire('the last chunk of a snapshot', to);
        countIf(sequence >= SNAPSHOT_CHUNKS_MIN, 'Raft snapshots of several frames');
      }),
      wrap(Raft.prototype, 'step', (call, raft, { type, snapshot }) => {
        countIf(type === MessageType.Snap && snapshot!.index <= raft.committedIndex, 'Raft snapshots ignored');
        call();
      }),
      wrap(Raft.prototype, 'advance', (call, _, { softState, snapshot, entries, committedEntries }, applied) => {
        call();
        if (softState?.role === Role.Candidate || softState?.role === Role.Leader) fire('an election');
        countIf(snapshot !== undefined && entries.length > 0, 'Raft snapshots with entries');
        countIf(applied !== undefined && applied < committedEntries.length, 'partly applied Readys');
      }),
      wrap(Raft.prototype, 'applyConfChange', call => {
        call();
        fire('a membership change');
      }),
      wrap(Raft.prototype, 'findInconsistency', call => countIf(call() === undefined, 'messages of remote peers')),
      wrap(StateStore.prototype, 'tryCommit', (call, store) => {
        const { isDirty } = store;
        countIf(!call(), 'commits delayed by a full disk');
        if (isDirty && !store.isDirty) fire('a commit of the store');
      }),
      wrap(SpacePolicy.prototype, 'tryWrite', (call, _, _write, bytes = 0) =>
        countIf(!call() && bytes > 0, 'commits rejected despite free space'),
      ),
      wrap(SpacePolicy.prototype, 'writeUrgently', call => {
        const before = rejections;
        call();
        countIf(rejections > before, 'writes repeated after a rejection');
      }),
      wrap(RejectedWrites.prototype, 'record', (call, cells) => {
        call();
        rejections += 1;
        probed.delete(cells);
      }),
      wrap(RejectedWrites.prototype, 'replace', (call, cells, _, toMs) => {
        call();
        // A probe sets the time, and clears it if it succeeds.
        countIf(toMs === 0, 'successful probes of a full disk');
        countIf(toMs !== 0 && probed.has(cells), 'failed probes of a full disk');
        if (toMs === 0) probed.delete(cells);
        else probed.add(cells);
      }),
      wrap(Batcher.prototype, 'tryHoldAcks', call => countIf(call(), 'acknowledgements held')),
      wrap(Batcher.prototype, 'releaseProposals', call => countIf(!call(), 'proposals delayed')),
      wrap(CompactionJob.prototype, 'step', call => countIf(call() === undefined, 'further slices of compactions')),
      wrap(HashJob.prototype, 'step', call => countIf(call() === undefined, 'further slices of hashes')),
      wrap(Defragmenter.prototype, 'step', call => countIf(call(), 'further slices of defragmentations')),
    ];
  }

  #endTurn(running: SimulatedMember): void {
    if (this.#fired.size === 0) return;
    const { members, time } = this.#cluster;
    if (this.#fired.has('an election') && members.some(each => each !== running && time.nowMs < each.syncingUntilMs))
      this.#events.count('elections during a slow fsync');
    for (const [trigger, id] of this.#fired) {
      const member = members.find(({ identity }) => identity.id === id) ?? running;
      for (const action of this.#waiting.get(trigger)?.splice(0) ?? []) time.after(0, () => action(member));
    }
    this.#fired.clear();
  }
}

/** Passes the calls of a method through `observe`, which must invoke `call` once. Returns the undo function. */
function wrap<Name extends string, Target extends Record<Name, (...args: never[]) => unknown>>(
  prototype: Target,
  name: Name,
  observe: (call: () => ReturnType<Target[Name]>, target: Target, ...args: Parameters<Target[Name]>) => void,
): () => void {
  const original = prototype[name];
  function observed(this: Target, ...args: Parameters<Target[Name]>): unknown {
    let result: unknown;
    const call = () => {
      result = original.apply(this, args);
      return result as ReturnType<Target[Name]>;
    };
    observe(call, this, ...args);
    return result;
  }
  Object.assign(prototype, { [name]: observed });
  return () => void Object.assign(prototype, { [name]: original });
}
