/**
 * Advances the clock of leases, tokens and auto-compaction, from the expiry of one lease to the next. The leader runs
 * each step (member/calls/lab.ts); the host sends it the leases that the clients of the other members keep alive.
 *
 * Invariant: whether a lease is kept alive depends on everything that its client sent before the call, even if that was
 * still in a socket buffer.
 */
import { nextRound, sleep } from '../../runtime/clock.js';
import { realClock } from '../../runtime/real-clock.js';
import { NUMBER } from '../../runtime/value-rules.js';
import { ClockOffset } from '../../transport/clock-offset.js';
import { checkOptionsArgument, nullableRules } from '../arguments.js';
import type { HostAuth } from '../auth/host-auth.js';
import { invalidOption } from '../start-error.js';
import type { LabRequests, LabResponse } from './lab-requests.js';
import type { MemberSupervisor } from './supervisor.js';

/** Options of {@link Cluster.advance}. */
export interface AdvanceOptions {
  /** The time to advance by, in seconds: above 0, and at most a hundred years. */
  readonly seconds: number;
}

/** The result of {@link Cluster.advance}. */
export interface AdvanceResult {
  /** The ids of the leases that expired, in the order of their expiry. */
  readonly expired: bigint[];
  /** The ids of the leases that were renewed on the way, because a connected client keeps them alive. */
  readonly keptAlive: bigint[];
}

/** @deprecated Use {@link AdvanceResult}. */
export type Advanced = AdvanceResult;

/** A hundred years. */
const SECONDS_MAX = 3_155_760_000;
/** How long a client may take to acknowledge a ping. One that does not still counts as connected. */
const ROUND_TRIP_MS_MAX = 1_000;
/** How long clients are given to reopen their keep-alive streams after a member was lost. */
const RECONNECT_MS = 200;

const ADVANCE_OPTIONS = nullableRules<AdvanceOptions>({ seconds: NUMBER });

export class ClusterClock {
  readonly offset = new ClockOffset();
  readonly #requests: LabRequests;
  readonly #members: readonly MemberSupervisor[];
  readonly #tokens: HostAuth['tokens'];

  constructor(requests: LabRequests, members: readonly MemberSupervisor[], { tokens }: HostAuth) {
    this.#requests = requests;
    this.#members = members;
    this.#tokens = tokens;
  }

  async advance(options: AdvanceOptions): Promise<AdvanceResult> {
    checkOptionsArgument('advance({ seconds: 60 })', options ?? {}, ADVANCE_OPTIONS);
    const { seconds } = options ?? {};
    if (!(seconds > 0 && seconds <= SECONDS_MAX)) {
      throw invalidOption(`seconds must be a number above 0, at most ${SECONDS_MAX}, not ${seconds}`);
    }
    return await this.#requests.enqueue(async () => {
      const fromMs = this.offset.ms;
      try {
        return await this.#advanceTo(fromMs + Math.ceil(seconds * 1_000));
      } finally {
        if (this.#tokens !== undefined) this.#tokens.clockOffsetMs += this.offset.ms - fromMs;
      }
    });
  }

  async #advanceTo(untilMs: number): Promise<AdvanceResult> {
    const expired: bigint[] = [];
    const keptAlive = new Set<bigint>();
    let settledFor: MemberSupervisor | undefined;
    while (this.offset.ms < untilMs) {
      const step = await this.#requests.withLeader(async leader => {
        if (leader !== settledFor) await this.#settleClients(leader);
        settledFor = leader;
        return await this.#step(leader, untilMs);
      });
      for (const id of step.held) keptAlive.add(id);
      for (const id of step.expired) {
        expired.push(id);
        keptAlive.delete(id);
      }
      if (step.wait_ms > 0n) await sleep(realClock, Number(step.wait_ms));
    }
    await this.#requests.catchUp();
    if (expired.length > 0) await this.#reportExpired(expired);
    return { expired, keptAlive: [...keptAlive] };
  }

  /** Without this, a client that was cut off would notice the expiry only at its next renewal, in real time. */
  async #reportExpired(ids: bigint[]): Promise<void> {
    const reports = this.#members.map(async member => {
      const cut = cutStreamsOf(member);
      if (cut.cut_streams.length === 0 || member.paused) return;
      await member.handle.diskFaults.withoutDelay(this.#requests.send(member, { report_expired: { ids }, ...cut }));
    });
    // A member that has stopped meanwhile has ended its streams.
    await Promise.allSettled(reports);
  }

  /** Waits until the keep-alive streams at the members are those that the clients intend to have. */
  async #settleClients(leader: MemberSupervisor): Promise<void> {
    const connected = this.#requests.topology.connectedTo(leader);
    for (const member of this.#members) if (!connected.includes(member)) member.handle.port.failOverStreams();
    const interruptedMs = Math.max(...this.#members.map(({ handle }) => handle.port.interruptedMs));
    const reconnectMs = interruptedMs + RECONNECT_MS - realClock.nowMs();
    if (reconnectMs > 0) await sleep(realClock, reconnectMs);
    // A client in this process may close a stream or its socket only in the next round of the event loop.
    await nextRound(realClock);
    // The first ack can overtake frames that the client had queued.
    const roundTrips = Promise.all(connected.map(member => member.roundTrip().then(() => member.roundTrip())));
    await Promise.race([roundTrips, sleep(realClock, ROUND_TRIP_MS_MAX, { ref: false })]);
  }

  async #step(leader: MemberSupervisor, untilMs: number): Promise<LabResponse> {
    const requests = this.#requests;
    const followers = requests.topology.connectedTo(leader).filter(member => member !== leader);
    // A follower in a delayed sync would not respond for up to a minute.
    const listKeptAlive = (member: MemberSupervisor): Promise<LabResponse> =>
      member.handle.diskFaults.withoutDelay(requests.send(member, { list_held: true, ...silentStreamsOf(member) }));
    const lists = await Promise.all(followers.map(listKeptAlive));
    const pass = { until_ms: untilMs, held: lists.flatMap(({ held }) => held) };
    return await requests.send(leader, { pass, ...silentStreamsOf(leader) });
  }
}

/** Returns the field of a request that lists the member's streams that a proxy has cut off. */
function cutStreamsOf({ handle }: MemberSupervisor): { readonly cut_streams: bigint[] } {
  return { cut_streams: handle.port.cutStreams().map(BigInt) };
}

/** Like `cutStreamsOf`, with the streams whose renewals a rule holds or fails. None of them keeps a lease alive. */
function silentStreamsOf({ handle: { port } }: MemberSupervisor): { readonly cut_streams: bigint[] } {
  return { cut_streams: [...port.cutStreams(), ...port.stalledStreams()].map(BigInt) };
}
