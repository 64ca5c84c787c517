/**
 * `kvorum migrate --live`: keeps another cluster up to date until its clients have moved.
 *
 *     claim the target -> copy the differences at revision R -> watch from R + 1 -> stop: catch up -> verify -> release
 *          ^                                                          |
 *          +---- history compacted, a lease expired, a server down ---+
 *
 * The bookmark is the only persistent state: after any interruption, the comparison finds the missing changes.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { invalidOption } from '../../../base/start-error.js';
import { CompactedError, type EtcdClient, type WatchBatch } from '../../../client/client.js';
import { hasEtcdMessage } from '../../../client/errors.js';
import { isTransient } from '../../../client/retry/failure.js';
import { realClock } from '../../../runtime/real-clock.js';
import { retry } from '../../../runtime/retry.js';
import { EtcdErrorCode } from '../../../wire/errors.js';
import { ALL_KEYS, type Change, currentRevision, differences, isBookmark } from './comparison.js';
import { migrationError } from './errors.js';
import { LeaseExpiredError, type LeaseTtls, MirroredLeases } from './leases.js';
import type { Origin } from './origin.js';
import { isSameCluster } from './same-cluster.js';
import { type Log, Target, TXN_CHANGES_MAX } from './target.js';

export interface MirrorOptions extends Origin {
  readonly target: EtcdClient;
  /** Aborted to request the end: everything that the source has by then is copied and verified. */
  readonly stop: AbortSignal;
  readonly mayOverwrite: boolean;
  readonly log: Log;
}

interface MirrorResult {
  /** The source's revision at which both clusters were compared and found equal. */
  readonly revision: number;
  /** The source's revision after the comparison. It is higher if the source is still being written to. */
  readonly sourceRevision: number;
}

/** The interval at which leases are copied and the lag is logged. */
const POLL_INTERVAL_MS = 1_000;
/** The longest time until a stop request is noticed. */
const WAKE_INTERVAL_MS = 100;
const VERIFICATIONS_MAX = 5;

/** Resolves after `stop`, when a comparison has found both clusters equal. Rejects with StartError or EtcdError. */
export async function mirror(options: MirrorOptions): Promise<MirrorResult> {
  const { source, target, log } = options;
  const { clusterId } = await source.status();
  if ((await target.status()).clusterId === clusterId && (await isSameCluster(source, target))) {
    throw invalidOption('--to and --endpoints are the same cluster; give the client URLs of the new etcd with --to');
  }
  const migration = new Migration(options, clusterId);
  const shouldRetry = (error: unknown): boolean => {
    if (!needsNewComparison(error)) return false;
    log(`comparing again: ${(error as Error).message}`);
    return true;
  };
  try {
    return await retry(realClock, () => migration.run(), { delayMs: POLL_INTERVAL_MS, shouldRetry });
  } finally {
    migration.close();
  }
}

function needsNewComparison(error: unknown): boolean {
  if (error instanceof LeaseExpiredError || error instanceof CompactedError || isTransient(error)) return true;
  return hasEtcdMessage(error, EtcdErrorCode.Compacted) || hasEtcdMessage(error, EtcdErrorCode.LeaseNotFound);
}

class Migration {
  readonly #options: MirrorOptions;
  readonly #sourceId: bigint;
  readonly #target: Target;
  readonly #leases: MirroredLeases;
  /** The source's revision that the target has. */
  #position = 0;
  #lastProgress = '';

  constructor(options: MirrorOptions, sourceId: bigint) {
    this.#options = options;
    this.#sourceId = sourceId;
    this.#target = new Target(options.target, sourceId, options.mayOverwrite, options.log);
    this.#leases = new MirroredLeases(options.source, options.target);
  }

  /** Runs all steps. May be called again after a failure. */
  async run(): Promise<MirrorResult> {
    const { source, log } = this.#options;
    await this.#target.claim(this.#options);
    await this.#leases.sync(await this.#leases.readSource());
    this.#position = await currentRevision(source);
    log(`comparing at revision ${this.#position}`);
    await this.#syncKeys(await this.#target.fence());
    this.#lastProgress = '';
    await this.#verify(await this.#follow());
    const sourceRevision = await currentRevision(source);
    await this.#target.release();
    return { revision: this.#position, sourceRevision };
  }

  close(): void {
    this.#leases.close();
  }

  /** Compares the source at the position with the target at `targetRevision`. Returns the number of keys corrected. */
  async #syncKeys(targetRevision: number): Promise<number> {
    const source = { client: this.#options.source, revision: this.#position };
    const target = { client: this.#options.target, revision: targetRevision };
    const changes: Change[] = [];
    let count = 0;
    for await (const change of differences(source, target)) {
      count += 1;
      if (changes.push(change) === TXN_CHANGES_MAX) await this.#write(changes.splice(0), 0);
    }
    await this.#write(changes, this.#position);
    return count;
  }

  /** Copies the source's changes until the stop is requested and the target has caught up. Returns the last leases. */
  async #follow(): Promise<LeaseTtls> {
    const { source, stop } = this.#options;
    const watch = source.watch(ALL_KEYS, { startRevision: this.#position + 1, fragment: true });
    const batches = watch.batches();
    const nextBatch = (): ReturnType<typeof batches.next> => {
      const next = batches.next();
      // The rejection is handled when the batch is awaited.
      next.catch(() => {});
      return next;
    };
    let next = nextBatch();
    const apply = async (batch: Awaited<typeof next>): Promise<void> => {
      if (batch.done === true) throw new Error('the watch ended');
      next = nextBatch();
      await this.#apply(batch.value);
    };
    try {
      let wake = delay(0, undefined);
      let polledMs = Number.NEGATIVE_INFINITY;
      while (!stop.aborted) {
        const batch = await Promise.race([next, wake]);
        if (batch === undefined) wake = delay(WAKE_INTERVAL_MS, undefined);
        else await apply(batch);
        // By the clock, because a busy source always has a next batch.
        if (performance.now() - polledMs < POLL_INTERVAL_MS) continue;
        await this.#leases.follow();
        this.#logProgress(await currentRevision(source));
        polledMs = performance.now();
      }
      // Leases have no revisions. They are read first, so that one that has ended has no keys at the last revision.
      const leases = await this.#leases.readSource();
      const lastRevision = await currentRevision(source);
      while (this.#position < lastRevision) await apply(await next);
      return leases;
    } finally {
      watch.cancel();
    }
  }

  /** Compares all keys and leases, and corrects the target, until one whole comparison finds no difference. */
  async #verify(leases: LeaseTtls): Promise<void> {
    const { log } = this.#options;
    await this.#target.fence();
    await this.#leases.sync(leases);
    for (let attempt = 0; attempt < VERIFICATIONS_MAX; attempt++) {
      log(`verifying keys and leases at revision ${this.#position}`);
      const before = await this.#target.fence();
      const corrections = (await this.#syncKeys(before)) + (await this.#leases.sync(leases));
      // Any further revision means that the target has changed during the comparison.
      if (corrections === 0 && (await this.#target.fence()) === before + 1) return;
      if (corrections > 0) log(`corrected ${corrections} keys or leases that differed`);
    }
    throw migrationError(
      `--to still differs from the source after ${VERIFICATIONS_MAX} comparisons; ` +
        'stop the clients that delete keys or revoke leases there, and run this command again',
    );
  }

  async #apply({ events, header }: WatchBatch): Promise<void> {
    if (header.clusterId !== this.#sourceId) throw migrationError('a different cluster now responds at --endpoints');
    const changes = new Map<string, Change>();
    for (const { type, kv } of events) {
      if (isBookmark(kv.keyBytes)) continue;
      changes.set(Buffer.from(kv.keyBytes).toString('latin1'), type === 'put' ? { put: kv } : { delete: kv.keyBytes });
    }
    const position = events.at(-1)?.revision;
    if (position === undefined) return;
    await this.#write([...changes.values()], position);
    this.#position = position;
  }

  async #write(changes: readonly Change[], position: number): Promise<void> {
    const leases = changes.flatMap(change => ('put' in change && change.put.lease !== 0n ? [change.put.lease] : []));
    await this.#leases.ensure(new Set(leases));
    await this.#target.write(changes, position);
  }

  #logProgress(revision: number): void {
    const behind = Math.max(0, revision - this.#position);
    const line = behind === 0 ? `up to date at revision ${this.#position}` : `${behind} revisions behind ${revision}`;
    if (line !== this.#lastProgress) this.#options.log(line);
    this.#lastProgress = line;
  }
}
