/**
 * Checkpoints and clock jumps. Like the host, the simulator runs these operations one at a time and retries each at the
 * current leader. Clients and other faults continue meanwhile.
 */
import type { Prng } from '../../src/base/prng.js';
import { Method } from '../../src/wire/methods.js';
import { decode, encode, type Message, type MessageInput } from '../../src/wire/schema.js';
import { encodeMessage } from '../support/messages.js';
import type { FaultContext } from './fault-context.js';
import { Violation } from './history.js';
import type { LeaseClients } from './lease-clients.js';
import type { Logins } from './logins.js';

type HostRequest = MessageInput<'kvorumpb.HostRequest'>;
type HostResponse = Message<'kvorumpb.HostResponse'>;
/** An operation. It calls `done` exactly once. */
type Step = (done: () => void) => void;

interface Checkpoint {
  readonly number: number;
  readonly revision: bigint;
  /** The time that each lease had left, at least. */
  readonly leaseTimes: ReadonlyMap<bigint, number>;
  /** `unknown`: an older checkpoint of the same revision was restored, which releases this one after a compaction. */
  state: 'exists' | 'released' | 'unknown';
  /** The records of a provisional checkpoint. */
  readonly copy: Uint8Array | undefined;
}

const SESSION = 1n;
const TIMEOUT_MS = 2_000;
const RETRY_MS = 100;
const JUMPS_MS = [300, 2_500, 6_000, 400_000] as const;

export class HostRequests {
  readonly #context: FaultContext;
  readonly #leaseClients: LeaseClients;
  readonly #logins: Logins;
  readonly #checkpoints: Checkpoint[] = [];
  readonly #queue: Step[] = [];
  #number = 0;
  /** Clients start no calls before this time, so that members become idle or two checkpoints get one revision. */
  clientsWaitUntilMs = 0;

  constructor(context: FaultContext, leaseClients: LeaseClients, logins: Logins) {
    this.#context = context;
    this.#leaseClients = leaseClients;
    this.#logins = logins;
  }

  get isIdle(): boolean {
    return this.#queue.length === 0;
  }

  /** Takes a checkpoint, runs random operations, and restores a checkpoint. */
  checkpoints(prng: Prng): void {
    const choices = [
      () => [this.#take],
      () => [this.#compact(prng)],
      () => [this.#write(prng)],
      () => [this.#write(prng), this.#restore(prng), this.#restart(prng)],
      () => [this.#restart(prng)],
      () => [this.#release(prng)],
    ];
    const middle = Array.from({ length: 1 + prng.nextBelow(5) }, () => choices[prng.nextBelow(choices.length)]!());
    this.#enqueue(this.#take, ...middle.flat(), this.#restore(prng), this.#restart(prng));
  }

  /** Takes two checkpoints of one revision with a compaction between them, and restores both in either order. */
  twinCheckpoints(prng: Prng): void {
    const first = prng.nextBelow(3) === 0 ? -1 : -2;
    this.#enqueue(this.#holdClients(1_000), this.#write(prng));
    this.#enqueue(this.#take, this.#compact(prng), this.#take, this.#holdClients(0));
    if (prng.nextBelow(2) === 0) this.#enqueue(this.#restart(prng));
    this.#enqueue(this.#restoreAt(first), this.#restoreAt(-3 - first), this.#restart(prng));
  }

  /** Takes a checkpoint and revokes a lease while the leader writes an index snapshot, and then undoes the revocation. */
  checkpointInIndexSnapshot(prng: Prng): void {
    const { leader } = this.#context.cluster;
    if (leader === undefined) return;
    const clients = this.#leaseClients;
    let position = 0;
    const grant: Step = done => {
      position = clients.leases.length;
      clients.lease(leader, done);
    };
    const revoke: Step = done => {
      clients.revoke(leader, clients.leases[position]!);
      done();
    };
    const isWriting = (): boolean => leader.disk.isWritingIndexSnapshot;
    const [begun, written] = [this.#waitUntil(isWriting), this.#waitUntil(() => !isWriting())];
    this.#enqueue(this.#holdClients(2_000), grant, begun, this.#take, revoke, written);
    this.#enqueue(this.#restoreAt(-1), this.#restart(prng), this.#holdClients(0));
  }

  /** Advances the clock of leases and tokens in steps, as `cluster.advance()` does. */
  jump(prng: Prng): void {
    const { cluster } = this.#context;
    const durationMs = JUMPS_MS[prng.nextBelow(JUMPS_MS.length)]!;
    this.#enqueue(done => {
      const untilMs = cluster.clockOffset.ms + durationMs;
      // Represents the leases of clients with an open keep-alive stream.
      const held = this.#leaseClients.leases.filter(() => prng.nextBelow(3) === 0).map(({ id }) => id);
      const step = (): void => {
        if (cluster.clockOffset.ms >= untilMs) {
          this.#context.events.count('clock jumps');
          done();
          return;
        }
        const jumped = this.#leaseClients.beginJump();
        this.#send({ pass: { until_ms: untilMs, held } }, response => {
          jumped(response.held, response.expired);
          cluster.time.after(Number(response.wait_ms), step);
        });
      };
      step();
    });
  }

  /** Releases all checkpoints, so that compactions can finish. */
  releaseAll(): void {
    const kept = this.#checkpoints.filter(({ state }) => state !== 'released');
    this.#enqueue(...kept.map(checkpoint => (done: () => void) => this.#releaseOne(checkpoint, done)));
  }

  readonly #take: Step = done => {
    // A restore must not undo a part of the users and roles.
    if (this.#logins.isSettingUp) {
      done();
      return;
    }
    const { caller } = this.#context;
    const seenRevision = caller.revision;
    const leaseTimes = this.#leaseClients.beginCheckpoint();
    const isProvisional = this.#checkpoints.length % 3 === 1;
    this.#propose({ keep: true, is_provisional: isProvisional }, ({ revision, rejection, copy }) => {
      if (rejection !== '') throw new Violation('checkpoints', `cannot take a checkpoint: ${rejection}`);
      if (revision < seenRevision)
        throw new Violation('checkpoints', `a new checkpoint lacks revision ${seenRevision}`);
      const isTwin = this.#checkpoints.some(other => other.state === 'exists' && other.revision === revision);
      this.#context.events.count('checkpoints taken');
      if (isTwin) this.#context.events.count('checkpoints at the revision of another');
      // The response to a retry has no copy after a compaction.
      const state = isProvisional && copy === undefined ? 'unknown' : 'exists';
      this.#checkpoints.push({ number: this.#number, revision, leaseTimes: leaseTimes(), state, copy });
      done();
    });
  };

  #holdClients(forMs: number): Step {
    return done => {
      this.clientsWaitUntilMs = this.#context.cluster.time.nowMs + forMs;
      done();
    };
  }

  /** Waits for a condition, but only as long as the clients wait. */
  #waitUntil(isMet: () => boolean): Step {
    const { time } = this.#context.cluster;
    const poll: Step = done => {
      if (isMet() || time.nowMs >= this.clientsWaitUntilMs) done();
      else time.after(1, () => poll(done));
    };
    return poll;
  }

  /** Restores one of the last three checkpoints, which may have been released. */
  #restore(prng: Prng): Step {
    return done => this.#restoreAt(-1 - prng.nextBelow(Math.min(3, this.#checkpoints.length) || 1))(done);
  }

  #restoreAt(position: number): Step {
    return done => {
      const checkpoint = this.#checkpoints.at(position);
      if (checkpoint === undefined) {
        done();
        return;
      }
      const { timeline } = this.#context.caller;
      const requestedMs = timeline.nowMs;
      timeline.beginRestore(checkpoint.revision);
      this.#proposeRestore(checkpoint, ({ rejection, is_gone: isGone }) => {
        if (checkpoint.state === (isGone ? 'exists' : 'released')) {
          throw new Violation('checkpoints', `checkpoint ${checkpoint.number} is ${isGone ? 'gone' : 'not released'}`);
        }
        checkpoint.state = isGone ? 'released' : 'exists';
        // A restore is also rejected if a member was removed since.
        timeline.endRestore(rejection === '');
        if (rejection === '') this.#restored(checkpoint, requestedMs);
        done();
      });
    };
  }

  #proposeRestore({ number, copy }: Checkpoint, onResponse: (response: HostResponse) => void): void {
    const request = { restore: number, has_copy: copy !== undefined };
    this.#propose(request, response => {
      if (!response.needs_copy) return onResponse(response);
      this.#context.events.count('checkpoints restored from a copy');
      this.#propose({ ...request, copy }, onResponse);
    });
  }

  #restored({ number, revision, leaseTimes }: Checkpoint, requestedMs: number): void {
    this.#context.events.count('checkpoints restored');
    this.#context.caller.restored(revision);
    this.#leaseClients.restored(leaseTimes, requestedMs);
    for (const other of this.#checkpoints) {
      if (other.revision > revision) other.state = 'released';
      else if (other.number > number && other.state === 'exists') other.state = 'unknown';
    }
  }

  #release(prng: Prng): Step {
    return done => {
      const checkpoint = this.#checkpoints[prng.nextBelow(this.#checkpoints.length || 1)];
      if (checkpoint === undefined) done();
      else this.#releaseOne(checkpoint, done);
    };
  }

  #releaseOne(checkpoint: Checkpoint, done: () => void): void {
    this.#propose({ release: checkpoint.number }, () => {
      this.#context.events.count('checkpoints released');
      checkpoint.state = 'released';
      done();
    });
  }

  #compact(prng: Prng): Step {
    return done => {
      const { cluster, caller } = this.#context;
      const { leader } = cluster;
      const revision = caller.revision - BigInt(prng.nextBelow(3));
      if (leader === undefined || revision < 1n) {
        done();
        return;
      }
      if (revision > caller.compaction) caller.compaction = revision;
      const request = encodeMessage('CompactionRequest', { revision, physical: prng.nextBelow(2) === 0 });
      caller.send(leader, Method.KvCompact, request, { onResponse: done, onError: done, timeoutMs: TIMEOUT_MS });
    };
  }

  /** Writes, and waits either briefly or until the members have committed their state. */
  #write(prng: Prng): Step {
    return done => {
      const { leader, time } = this.#context.cluster;
      if (leader !== undefined) this.#context.write(leader, 1 + prng.nextBelow(6));
      time.after(prng.nextBelow(2) === 0 ? 10 : 210, done);
    };
  }

  /** Kills a member and starts it again, before or after its next commit of the state. */
  #restart(prng: Prng): Step {
    return done => {
      const { cluster } = this.#context;
      cluster.time.after(prng.nextBelow(3) === 0 ? 0 : 210, () => {
        const member = cluster.up[prng.nextBelow(cluster.up.length || 1)];
        if (member !== undefined && !member.isRetired) {
          cluster.kill(member);
          cluster.start(member);
        }
        done();
      });
    };
  }

  #enqueue(...steps: Step[]): void {
    const wasIdle = this.isIdle;
    this.#queue.push(...steps);
    if (wasIdle) this.#runNext();
  }

  #runNext(): void {
    this.#queue[0]?.(() => {
      this.#queue.shift();
      this.#runNext();
    });
  }

  /** Sends a request that goes through the log. Its number makes retries idempotent. */
  #propose(action: HostRequest, onResponse: (response: HostResponse) => void): void {
    this.#number += 1;
    this.#context.cluster.log(
      `host request ${this.#number}: ${JSON.stringify({ ...action, copy: action.copy?.length })}`,
    );
    this.#send({ session: SESSION, number: this.#number, ...action }, onResponse);
  }

  #send(request: HostRequest, onResponse: (response: HostResponse) => void): void {
    const { cluster, caller } = this.#context;
    const retry = (): void => void cluster.time.after(RETRY_MS, () => this.#send(request, onResponse));
    const { leader } = cluster;
    if (leader === undefined) {
      retry();
      return;
    }
    caller.send(leader, Method.HostRequest, encode('kvorumpb.HostRequest', request), {
      onResponse: reply => onResponse(decode('kvorumpb.HostResponse', reply)),
      onError: retry,
      timeoutMs: TIMEOUT_MS,
    });
  }
}
