/**
 * Advances the clock of leases, tokens and auto-compaction, from the expiry of one lease to the next. The leader runs
 * each step (member/calls/host-requests.ts); the host sends it the leases that the clients of the other members keep alive.
 * Before the first step, third-party clients have to show which leases they keep alive (renewal-check.ts).
 *
 * Invariants: whether a lease is kept alive depends on everything that its client sent before the call, even if that was
 * still in a socket buffer. Leases do not age while the call waits for that evidence.
 */

import { invalidOption } from '../../base/start-error.js';
import type { LeaseHolder } from '../../client/channel.js';
import { ClosedError } from '../../client/client.js';
import { nextRound, sleep } from '../../runtime/clock.js';
import { anyOf, arrayOf, BOOLEAN, BYTES, ID, NUMBER } from '../../runtime/value-rules.js';
import { checkOptionsArgument, nullableRules } from '../arguments.js';
import { ExpiryReports } from './expiry-reports.js';
import type { HostRequest, HostRequests, HostResponse } from './host-requests.js';
import type { HostedCluster, HostedMember } from './hosted-cluster.js';
import { createUndecidedError, findNamedLeases, type LeaseNames, type NamedLeases } from './named-leases.js';
import { RenewalCheck } from './renewal-check.js';
import type { AdvanceOptions, AdvanceResult } from './test-cluster.js';
import { toUnknownOutcome } from './unknown-outcome.js';

/** One call of `advance`, from one clock offset to another. */
interface Jump extends NamedLeases {
  readonly fromMs: number;
  readonly untilMs: number;
  /** Set once the clients have settled. */
  renewals?: RenewalCheck;
  hasMovedClients?: boolean;
}

/** A hundred years. */
const SECONDS_MAX = 3_155_760_000;
/** How long a client may take to acknowledge a ping. One that does not still counts as connected. */
const ROUND_TRIP_MS_MAX = 1_000;
/** How long clients are given to reopen their keep-alive streams after a member was lost. */
const RECONNECT_MS = 200;

const LEASE_NAMES = arrayOf('keys or lease ids (bigints)', anyOf('a key or a lease id', BYTES, ID));
const ADVANCE_OPTIONS = nullableRules<AdvanceOptions>({
  seconds: NUMBER,
  clients: BOOLEAN,
  keep: LEASE_NAMES,
  expire: LEASE_NAMES,
});

const NO_NAMED_LEASES: NamedLeases = { keep: new Set(), expire: new Set() };

/** Throws StartError for invalid options of `advance`. */
export function checkAdvanceOptions(options: AdvanceOptions): void {
  checkOptionsArgument('advance({ seconds: 60 })', options, ADVANCE_OPTIONS);
  const { seconds } = options;
  if (!(seconds > 0 && seconds <= SECONDS_MAX)) {
    throw invalidOption(`seconds must be a number above 0, at most ${SECONDS_MAX}, not ${seconds}`);
  }
}

export class ClusterClock<Member extends HostedMember> {
  /** The cluster's own clients that keep a lease alive. */
  readonly leaseHolders = new Set<LeaseHolder>();
  readonly #requests: HostRequests<Member>;
  readonly #cluster: HostedCluster<Member>;
  readonly #reports: ExpiryReports;
  /** Whether a fault may have kept a lease holder from learning what the last `advance` did. */
  #isReportPending = false;

  constructor(requests: HostRequests<Member>, cluster: HostedCluster<Member>) {
    this.#requests = requests;
    this.#cluster = cluster;
    this.#reports = new ExpiryReports(cluster.interceptor.renewals.leases, () => requests.topology.listReachable());
  }

  async advance(options = {} as AdvanceOptions): Promise<AdvanceResult> {
    checkAdvanceOptions(options);
    const { seconds, clients } = options;
    const { clockOffset, tokens } = this.#cluster;
    const names = { keep: [...(options.keep ?? [])], expire: [...(options.expire ?? [])] };
    return await this.#requests.enqueue(async () => {
      const fromMs = clockOffset.ms;
      const untilMs = fromMs + Math.ceil(seconds * 1_000);
      const named = names.keep.length + names.expire.length === 0 ? NO_NAMED_LEASES : await this.#findNamed(names);
      const jump: Jump = { ...named, fromMs, untilMs };
      try {
        return await this.#jump(jump, clients === true);
      } catch (error) {
        if (clockOffset.ms === fromMs && jump.hasMovedClients !== true) throw error;
        const leftMs = untilMs - clockOffset.ms;
        const progress = `advance has stopped after ${(clockOffset.ms - fromMs) / 1_000} of ${seconds} s`;
        const next = leftMs > 0 ? `advance by the remaining ${leftMs / 1_000} s` : 'the leases that are due expire';
        throw toUnknownOutcome(error, progress, next);
      } finally {
        if (tokens !== undefined) tokens.clockOffsetMs += clockOffset.ms - fromMs;
      }
    });
  }

  /** Repeats the report of the last `advance` for the lease holders that a rule had cut off. Does not wait. */
  resendReport(): void {
    if (this.#isReportPending) for (const member of this.#members) this.#requests.post(member, reportRequestOf(member));
    this.#reports.send();
  }

  /** Waits until every lease holder has the report of the last `advance`. The cluster must have no faults. */
  async completeReport(): Promise<void> {
    if (!this.#isReportPending) return;
    await this.#reportEndedLeases();
    // An earlier report, which a proxy has held or a heal has repeated, may still be in a socket.
    await this.#roundTrip(this.#members);
    this.#isReportPending = false;
  }

  get #members(): readonly Member[] {
    return this.#cluster.membership.members;
  }

  #findNamed(names: LeaseNames): Promise<NamedLeases> {
    const requests = this.#requests;
    return requests.withLeader(leader => findNamedLeases(requests.clientOf(leader), names, requests.timeoutOf(leader)));
  }

  async #jump(jump: Jump, movesClients: boolean): Promise<AdvanceResult> {
    const { clock, clockOffset } = this.#cluster;
    const expired: bigint[] = [];
    const keptAlive = new Set<bigint>();
    let settledFor: Member | undefined;
    const settle = async (leader: Member): Promise<void> => {
      if (leader === settledFor) return;
      clockOffset.isPaused = true;
      try {
        await this.#settleClients(leader);
        await this.#awaitRenewals(leader, jump);
      } finally {
        clockOffset.isPaused = false;
      }
      settledFor = leader;
    };
    // The clients first, because in real time a holder also gives up before its lease expires and a successor begins.
    if (movesClients) await this.#advanceClients(jump, settle);
    while (clockOffset.ms < jump.untilMs) {
      const step = await this.#requests.withLeader(async leader => {
        await settle(leader);
        return await this.#step(leader, jump);
      });
      for (const id of step.held) keptAlive.add(id);
      for (const id of step.expired) {
        expired.push(id);
        keptAlive.delete(id);
      }
      this.#reports.add(step.expired);
      if (step.wait_ms > 0n) await sleep(clock, Number(step.wait_ms));
    }
    this.#isReportPending = true;
    await this.#reportEndedLeases();
    return { expired, keptAlive: [...keptAlive] };
  }

  async #advanceClients(jump: Jump, settle: (leader: Member) => Promise<void>): Promise<void> {
    // The members may not list a lease that is granted from now on, but its client is connected.
    const holders = [...this.leaseHolders];
    const unrenewed = new Set(holders.flatMap(({ leaseIds }) => leaseIds));
    const keptAlive = await this.#requests.withLeader(async leader => {
      await settle(leader);
      return await this.#listKeptAlive(this.#requests.topology.connectedTo(leader));
    });
    const renewed = jump.renewals?.listSurvivors().renewed ?? [];
    for (const id of [...keptAlive, ...jump.keep, ...renewed]) unrenewed.delete(id);
    for (const id of jump.expire) unrenewed.add(id);
    for (const holder of holders) holder.advance(jump.untilMs - jump.fromMs, unrenewed);
    jump.hasMovedClients = holders.length > 0;
  }

  /** Without this, a client would notice that its lease has ended only at its next renewal, in real time. */
  async #reportEndedLeases(): Promise<void> {
    const requests = this.#requests;
    const reached = await requests.catchUp(async member => {
      const { expired } = await requests.send(member, reportRequestOf(member), {
        timeoutMs: requests.topology.timeoutMs,
      });
      if (expired.length > 0) await this.#roundTrip([member]);
    });
    for (const member of this.#members) if (!reached.includes(member)) requests.post(member, reportRequestOf(member));
    if (this.#reports.send()) await this.#roundTrip(reached);
  }

  /** Waits until third-party clients have shown which leases they keep alive. Rejects with StartError if they do not. */
  async #awaitRenewals(leader: Member, jump: Jump): Promise<void> {
    const { clock, interceptor } = this.#cluster;
    const requests = this.#requests;
    const { leases } = interceptor.renewals;
    const listConnected = (): string[] => requests.topology.connectedTo(leader).map(({ name }) => name);
    const renewals = new RenewalCheck(clock, interceptor.renewals, listConnected);
    jump.renewals = renewals;
    if (!leases.hasThirdParties && leases.renewers.size === 0) return;
    const due = (await this.#step(leader, jump, true)).expired.filter(id => !jump.expire.has(id));
    if (due.length === 0) return;
    const silent = await renewals.waitForVerdicts(due, () => {
      if (this.#cluster.isClosed()) throw new ClosedError();
      const connected = listConnected();
      // A paused member ends no stream, however much time passes.
      const cutOff = this.#members.flatMap(({ name, paused }) => (paused || connected.includes(name) ? [] : [name]));
      for (const { member, stream } of leases.renewers) if (cutOff.includes(member)) stream?.failOver();
    });
    // A renewal may still be in a socket.
    await this.#roundTrip(requests.topology.connectedTo(leader));
    const renewed = new Set(renewals.listSurvivors().renewed);
    const undecided = silent.filter(id => !renewed.has(id));
    if (undecided.length === 0) return;
    throw await createUndecidedError(requests.clientOf(leader), undecided, requests.timeoutOf(leader));
  }

  /** Waits until the keep-alive streams at the members are those that the clients intend to have. */
  async #settleClients(leader: Member): Promise<void> {
    const { clock } = this.#cluster;
    const connected = this.#requests.topology.connectedTo(leader);
    for (const member of this.#members) if (!connected.includes(member)) member.handle.port.failOverStreams();
    const interruptedMs = Math.max(...this.#members.map(({ handle }) => handle.port.interruptedMs));
    const reconnectMs = interruptedMs + RECONNECT_MS - clock.nowMs();
    if (reconnectMs > 0) await sleep(clock, reconnectMs);
    // A client in this process may close a stream or its socket only in the next round of the event loop.
    await nextRound(clock);
    await this.#roundTrip(connected);
  }

  async #roundTrip(members: readonly Member[]): Promise<void> {
    // The first ack can overtake frames that the client had queued.
    const roundTrips = Promise.all(members.map(member => member.roundTrip().then(() => member.roundTrip())));
    await Promise.race([roundTrips, sleep(this.#cluster.clock, ROUND_TRIP_MS_MAX, { ref: false })]);
  }

  async #step(leader: Member, jump: Jump, isDryRun = false): Promise<HostResponse> {
    const followers = this.#requests.topology.connectedTo(leader).filter(member => member !== leader);
    const held = await this.#listKeptAlive(followers);
    const { renewed = [], deferred = [] } = jump.renewals?.listSurvivors() ?? {};
    const pass = {
      until_ms: jump.untilMs,
      held: [...held, ...jump.keep, ...renewed],
      deferred,
      ...(jump.expire.size > 0 && { unrenewed: [...jump.expire], from_ms: jump.fromMs }),
      is_dry_run: isDryRun,
    };
    return await this.#requests.send(leader, { pass, ...this.#ignoredStreamsOf(leader) });
  }

  async #listKeptAlive(members: readonly Member[]): Promise<bigint[]> {
    // A member in a delayed sync would not respond for up to a minute.
    const list = (member: Member): Promise<HostResponse> =>
      member.handle.diskFaults.withoutDelay(
        this.#requests.send(member, { list_held: true, ...this.#ignoredStreamsOf(member) }),
      );
    return (await Promise.all(members.map(list))).flatMap(({ held }) => held);
  }

  /**
   * Returns the field of a request that lists the streams whose past renewals keep no lease alive: those that a proxy or
   * a rule blocks, and those of third-party clients.
   */
  #ignoredStreamsOf({ handle: { port } }: Member): HostRequest {
    return { cut_streams: [...port.cutStreams(), ...port.stalledStreams(), ...port.thirdPartyStreams()].map(BigInt) };
  }
}

/** A proxy that is cut holds the report by itself, but a rule holds only responses to requests. */
function reportRequestOf({ handle: { port } }: HostedMember): HostRequest {
  return { report_ended: true, cut_streams: port.stalledStreams().map(BigInt) };
}
