/**
 * `kvorum migrate --live`: keeps another cluster up to date until its clients have moved.
 *
 *     claim the target -> copy the differences at revision R -> watch from R + 1 -> stop: catch up -> verify -> release
 *          ^                                                          |
 *          +---- history compacted, a lease expired, a server down ---+
 *
 * The bookmark is the only persistent state: after any interruption, the comparison finds the missing changes.
 *
 * The target is released only if the users and roles are equal too, and if nothing but the expiry of a lease has changed
 * the source since the stop. Otherwise the bookmark stays, so that the next run needs no `--overwrite`.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { invalidOption } from '../../../base/start-error.js';
import { CompactedError, type EtcdClient, type WatchEvent } from '../../../client/client.js';
import { hasEtcdMessage } from '../../../client/errors.js';
import { isTransient } from '../../../client/retry/failure.js';
import { realClock } from '../../../runtime/real-clock.js';
import { retry } from '../../../runtime/retry.js';
import { EtcdErrorCode } from '../../../wire/errors.js';
import { findAuthDifference } from './auth.js';
import { sizeOf } from './batch.js';
import { type Change, currentRevision, differences } from './comparison.js';
import { migrationError } from './errors.js';
import { ChangeFeed } from './feed.js';
import { checkNoLateWrite } from './late-writes.js';
import { LeaseExpiredError, MirroredLeases, type SourceLeases } from './leases.js';
import type { Origin } from './origin.js';
import { isSameCluster } from './same-cluster.js';
import { type Log, Target } from './target.js';

export interface MirrorOptions extends Origin {
  readonly target: EtcdClient;
  /** Aborted to request the end: everything that the source has by then is copied and verified. */
  readonly stop: AbortSignal;
  /** How long the source must have no write after the stop, however short the comparison is. */
  readonly quietMs: number;
  readonly mayOverwrite: boolean;
  readonly comparesAuth: boolean;
  readonly log: Log;
}

/** The interval at which leases are copied and the lag is logged. */
const POLL_INTERVAL_MS = 1_000;
/** The size of the differences that are collected before they are written. */
const DIFFERENCES_BYTES_MAX = 4 * 1024 * 1024;
const VERIFICATIONS_MAX = 5;
const AUTH_OPT_OUT = 'if a difference is intended, add --skip-auth-check';

/**
 * Resolves after `stop` with the source's revision, at which both clusters are equal. Rejects with StartError or
 * EtcdError.
 */
export async function mirror(options: MirrorOptions): Promise<number> {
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
  async run(): Promise<number> {
    const { source, stop, quietMs, log } = this.#options;
    await this.#target.claim(this.#options);
    await this.#leases.sync(await this.#leases.readSource());
    this.#position = await currentRevision(source);
    log(`comparing at revision ${this.#position}`);
    await this.#syncKeys(await this.#target.fence());
    // The operator can correct this while the clients still run.
    const early = stop.aborted ? undefined : await this.#findAuthDifference();
    if (early !== undefined) log(`before you stop the clients: ${early}`);
    const leases = await this.#follow();
    await delay(quietMs);
    await this.#verify(leases);
    const difference = await this.#findAuthDifference();
    await this.#checkNoLateWrite(leases);
    if (difference !== undefined) throw migrationError(`${difference}, and run this command again; ${AUTH_OPT_OUT}`);
    await this.#target.release();
    return this.#position;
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
    let bytes = 0;
    for await (const change of differences(source, target)) {
      count += 1;
      changes.push(change);
      bytes += sizeOf(change);
      if (bytes < DIFFERENCES_BYTES_MAX) continue;
      await this.#write(changes.splice(0), 0);
      bytes = 0;
    }
    await this.#write(changes, this.#position);
    return count;
  }

  /** Copies the source's changes until the stop is requested and the target has caught up. Returns the last leases. */
  async #follow(): Promise<SourceLeases> {
    const { source, stop } = this.#options;
    using feed = this.#openFeed(false);
    const copyWhile = async (condition: () => boolean): Promise<void> => {
      while (condition()) await this.#apply(await feed.take(), feed.revision);
    };
    this.#lastProgress = '';
    while (!stop.aborted) {
      await this.#leases.follow();
      const revision = await currentRevision(source);
      const nextPollMs = performance.now() + POLL_INTERVAL_MS;
      const hasTime = (): boolean => !stop.aborted && performance.now() < nextPollMs;
      // A busy source is always a round trip ahead, so the target is up to date if it catches up within the interval.
      await copyWhile(() => hasTime() && this.#position < revision);
      this.#logProgress(revision);
      await copyWhile(hasTime);
    }
    // Leases have no revisions. They are read first, so that one that has ended has no keys at the last revision.
    const leases = await this.#leases.readSource();
    const lastRevision = await currentRevision(source);
    await copyWhile(() => this.#position < lastRevision);
    return leases;
  }

  /** Compares all keys and leases, and corrects the target, until one whole comparison finds no difference. */
  async #verify(leases: SourceLeases): Promise<void> {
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

  async #checkNoLateWrite(copied: SourceLeases): Promise<void> {
    const lastRevision = await currentRevision(this.#options.source);
    using feed = this.#openFeed(true);
    await checkNoLateWrite({ feed, lastRevision, copied, readLeases: () => this.#leases.readSource() });
  }

  async #findAuthDifference(): Promise<string | undefined> {
    const { source, target, comparesAuth } = this.#options;
    return comparesAuth ? await findAuthDifference(source, target) : undefined;
  }

  #openFeed(previous: boolean): ChangeFeed {
    return new ChangeFeed(this.#options.source, { sourceId: this.#sourceId, revision: this.#position, previous });
  }

  async #apply(events: readonly WatchEvent[], position: number): Promise<void> {
    const changes = events.map(
      ({ type, kv, revision }): Change => (type === 'put' ? { put: kv, revision } : { delete: kv.keyBytes, revision }),
    );
    await this.#write(changes, position);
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
