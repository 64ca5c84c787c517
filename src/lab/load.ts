/**
 * Background writes for the `load` action: a fixed rate of small puts, through every member in turn.
 *
 * Each run overwrites a few keys under a prefix of its own. The keys are attached to a lease, so that they disappear
 * even if the process is killed. Their history remains until the user compacts, so a run ends at half of the quota.
 */

import { formatLeaseId } from '../base/lease-id.js';
import { ClosedError, type EtcdClient, EtcdError, GrpcCode } from '../client/client.js';
import type { Cluster } from '../host/cluster/cluster.js';
import { SerialQueue } from '../host/cluster/serial-queue.js';
import type { MemberSupervisor } from '../host/cluster/supervisor.js';
import type { Timer } from '../runtime/clock.js';
import { realClock } from '../runtime/real-clock.js';
import { Scalar } from '../transport/metric-cells.js';
import { QUOTA_BYTES_DEFAULT } from '../wire/quota.js';
import { type ActionBody, LOAD_LIMITS } from './actions.js';
import { LabError } from './error.js';
import { createClient } from './requester.js';
import type { LoadState } from './responses.js';

const KEYS = 50;
const TICK_MS = 20;
/** After a stall, at most this many seconds of missed puts are sent. */
const BURST_SECONDS_MAX = 0.25;
/** Bounds the memory for a member that does not respond. */
const IN_FLIGHT_PER_MEMBER_MAX = 200;
const PUT_TIMEOUT_MS = 3_000;
const REVOKE_ATTEMPTS = 30;
const REVOKE_RETRY_MS = 1_000;
/** The lease outlives the run by this much. */
const LEASE_MARGIN_SECONDS = 30;
/** Upper bound on the growth of the store by one put. The published size lags behind the puts. */
const PUT_BYTES_MAX = 256;

/** Errors that retrying does not resolve. Others are expected while faults are injected. */
const FINAL_CODES: readonly number[] = [
  GrpcCode.NotFound,
  GrpcCode.PermissionDenied,
  GrpcCode.Unauthenticated,
  GrpcCode.InvalidArgument,
  GrpcCode.DataLoss,
];

interface Run {
  readonly state: LoadState;
  readonly etcdToken: string | undefined;
  readonly client: EtcdClient;
  readonly lease: bigint;
  readonly startedMs: number;
  readonly seconds: number;
  readonly initialBytes: number;
  readonly timer: Timer;
  readonly writers: Map<MemberSupervisor, { readonly client: Promise<EtcdClient>; inFlight: number }>;
  /** The number of puts that were due so far, and of those that were sent. */
  due: number;
  sent: number;
}

export class LoadGenerator {
  readonly #cluster: Cluster;
  readonly #members: () => readonly MemberSupervisor[];
  #run: Run | undefined;
  #failure: string | null = null;
  /** The starts and stops that were requested. */
  readonly #transitions = new SerialQueue();

  constructor(cluster: Cluster, members: () => readonly MemberSupervisor[]) {
    this.#members = members;
    this.#cluster = cluster;
  }

  /** The current run, or null if there is none. */
  get state(): LoadState | null {
    return this.#run?.state ?? null;
  }

  /** Why the last run ended early, or null. */
  get failure(): string | null {
    return this.#failure;
  }

  /** Replaces the current run, and resolves when the first put has succeeded. Rejects with LabError or EtcdError. */
  start(body: ActionBody<'load'>, etcdToken: string | undefined): Promise<{ prefix: string }> {
    const { rate = LOAD_LIMITS.rate.default, seconds = LOAD_LIMITS.seconds.default } = body;
    if (rate < 1 || rate > LOAD_LIMITS.rate.max) {
      const remedy = 'for higher rates, use kvorum bench --running';
      throw new LabError(400, 'value', `load: rate must be from 1 to ${LOAD_LIMITS.rate.max}, got ${rate}; ${remedy}`);
    }
    if (seconds > LOAD_LIMITS.seconds.max) {
      throw new LabError(400, 'value', `load: seconds must be at most ${LOAD_LIMITS.seconds.max}, got ${seconds}`);
    }
    return this.#transitions.run(() => this.#start(rate, seconds, etcdToken));
  }

  /** Ends the current run, if any, and deletes its keys. */
  stop(): Promise<void> {
    return this.#transitions.run(() => {
      this.#failure = null;
      return this.#end();
    });
  }

  async #start(rate: number, seconds: number, etcdToken: string | undefined): Promise<{ prefix: string }> {
    const initialBytes = this.#readStoreBytes();
    const problem = this.#checkSpace(initialBytes);
    if (problem !== undefined) throw new LabError(409, 'state', `cannot generate load: ${problem}`);
    const client = await createClient(this.#cluster.host, etcdToken);
    const { id: lease } = await client.leaseGrant({ ttlSeconds: Math.ceil(seconds) + LEASE_MARGIN_SECONDS });
    const prefix = `kvorum-load/${formatLeaseId(lease)}/`;
    try {
      await client.put(formatKey(prefix, 0), '0', { lease });
    } catch (error) {
      await revoke(client, lease);
      throw error;
    }
    await this.#end();
    this.#failure = null;
    const run: Run = {
      state: { rate, prefix, endsAt: realClock.wallMs() + Math.round(seconds * 1000) },
      etcdToken,
      client,
      lease,
      startedMs: realClock.nowMs(),
      seconds,
      initialBytes,
      timer: realClock.setInterval(() => this.#tick(run), TICK_MS).unref(),
      writers: new Map(),
      due: 0,
      sent: 0,
    };
    this.#run = run;
    return { prefix };
  }

  async #end(): Promise<void> {
    const run = this.#run;
    if (run === undefined) return;
    run.timer.close();
    await revoke(run.client, run.lease);
    this.#run = undefined;
  }

  /** Ends `run` unless it has been replaced. */
  #finish(run: Run, failure: string | null): void {
    run.timer.close();
    void this.#transitions.run(async () => {
      if (this.#run !== run) return;
      await this.#end();
      this.#failure = failure;
    });
  }

  #tick(run: Run): void {
    const elapsedSeconds = (realClock.nowMs() - run.startedMs) / 1000;
    if (elapsedSeconds >= run.seconds || this.#cluster.closed) return void this.#finish(run, null);
    const problem = this.#checkSpace(Math.max(this.#readStoreBytes(), run.initialBytes + run.sent * PUT_BYTES_MAX));
    if (problem !== undefined) return void this.#finish(run, problem);
    const { rate } = run.state;
    const due = Math.floor(elapsedSeconds * rate);
    const count = Math.min(due - run.due, Math.ceil(rate * BURST_SECONDS_MAX));
    run.due = due;
    const members = this.#members().filter(({ running, paused, role }) => running && !paused && role !== 'learner');
    for (let at = due - count; at < due; at += 1) {
      const member = members[at % members.length];
      if (member !== undefined) void this.#put(run, member);
    }
  }

  async #put(run: Run, member: MemberSupervisor): Promise<void> {
    const writer = run.writers.get(member) ?? {
      client: createClient(this.#cluster.host, run.etcdToken, member),
      inFlight: 0,
    };
    run.writers.set(member, writer);
    if (writer.inFlight >= IN_FLIGHT_PER_MEMBER_MAX) return;
    writer.inFlight += 1;
    run.sent += 1;
    const { lease, sent, state } = run;
    try {
      const client = await writer.client;
      await client.put(formatKey(state.prefix, sent), String(sent), { lease, timeoutMs: PUT_TIMEOUT_MS });
    } catch (error) {
      if (isFinal(error)) this.#finish(run, error.message);
    } finally {
      writer.inFlight -= 1;
    }
  }

  #readStoreBytes(): number {
    return Math.max(...this.#members().map(({ handle }) => handle.metrics.get(Scalar.dbSizeBytes)));
  }

  /** Returns the reason why a store of this size must not grow, or undefined if it may. */
  #checkSpace(bytes: number): string | undefined {
    const configured = this.#members()[0]?.handle.bootConfig.settings.quotaBackendBytes ?? 0;
    const quotaBytes = configured > 0 ? configured : QUOTA_BYTES_DEFAULT;
    if (bytes < quotaBytes / 2) return undefined;
    return `the store may exceed half of its quota of ${quotaBytes} bytes; run kvorum reclaim to free space`;
  }
}

const isFinal = (error: unknown): error is EtcdError => error instanceof EtcdError && FINAL_CODES.includes(error.code);

const formatKey = (prefix: string, count: number): string => `${prefix}${String(count % KEYS).padStart(2, '0')}`;

/**
 * Revokes the lease of a run, and resolves after the first attempt. An election can make that fail, so further attempts
 * follow in the background. If all fail, the lease expires.
 */
async function revoke(client: EtcdClient, lease: bigint, attempts = REVOKE_ATTEMPTS): Promise<void> {
  try {
    await client.leaseRevoke(lease);
  } catch (error) {
    if (attempts === 1 || isFinal(error) || error instanceof ClosedError) return;
    realClock.setTimeout(() => void revoke(client, lease, attempts - 1), REVOKE_RETRY_MS).unref();
  }
}
