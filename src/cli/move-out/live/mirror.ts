/**
 * `kvorum move-out --live`: keeps another cluster up to date until its clients have moved.
 *
 *     claim the target -> leases -> compare both at the source's revision R -> watch from R + 1 on -> caught up, the end
 *          ^                                                                        |
 *          +---- history compacted, a lease ended there, a server gone for long ----+
 *
 * Nothing is remembered but the bookmark: after any break the comparison finds what is missing.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { CompactedError, type EtcdClient, EtcdError, GrpcCode, type WatchBatch } from '../../../client/client.js';
import { invalidOption, StartError } from '../../../host/start-error.js';
import { type Change, differences } from './comparison.js';
import { LeaseEnded, MirroredLeases } from './leases.js';
import { isPassing, patiently } from './passing.js';
import { bookmarkKey, everything, Target } from './target.js';

export interface MirrorOptions {
  readonly source: EtcdClient;
  readonly target: EtcdClient;
  /** Aborted when all that the source has by then is to be brought over, and no more. */
  readonly ending: AbortSignal;
  readonly mayOverwrite: boolean;
  readonly tell: (line: string) => void;
}

/** How often leases are compared and the distance is told. */
const lookEveryMs = 1_000;
/** Changes that the comparison collects before it writes. */
const comparedAtOnce = 127;

/** Resolves with the revision of the source that the target has. Rejects with StartError. */
export async function mirror(options: MirrorOptions): Promise<number> {
  const { source, target, tell } = options;
  const { clusterId } = await source.status();
  if ((await target.status()).clusterId === clusterId)
    throw invalidOption('--to is the cluster that --endpoints names');
  const run = new Run(options, clusterId);
  try {
    for (;;) {
      try {
        return await run.once();
      } catch (error) {
        if (!isReasonToCompare(error)) throw error;
        tell(`comparing again: ${(error as Error).message}`);
        await delay(lookEveryMs);
      }
    }
  } finally {
    run.end();
  }
}

function isReasonToCompare(error: unknown): boolean {
  if (error instanceof LeaseEnded || error instanceof CompactedError || isPassing(error)) return true;
  // Compacted under the comparison; a lease that ended under a put.
  return error instanceof EtcdError && (error.code === GrpcCode.OutOfRange || error.code === GrpcCode.NotFound);
}

class Run {
  readonly #options: MirrorOptions;
  readonly #sourceId: bigint;
  readonly #target: Target;
  readonly #leases: MirroredLeases;
  #position = 0;
  #told = '';

  constructor(options: MirrorOptions, sourceId: bigint) {
    this.#options = options;
    this.#sourceId = sourceId;
    this.#target = new Target(options.target, sourceId, options.mayOverwrite, options.tell);
    this.#leases = new MirroredLeases(options.source, options.target);
  }

  async once(): Promise<number> {
    // What is known of the leases there may be wrong after a break.
    this.#leases.release();
    const present = await this.#target.claim(this.#options.source);
    await this.#leases.follow();
    this.#position = await this.#compare(present);
    await this.#follow();
    await patiently(() => this.#target.release(), this.#options.tell);
    return this.#position;
  }

  end(): void {
    this.#leases.release();
  }

  /** Makes the target, whose revision is `present`, what the source is now. Resolves with the source's revision. */
  async #compare(present: number): Promise<number> {
    const { source, target, tell } = this.#options;
    const revision = await this.#sourceRevision();
    tell(`comparing at revision ${revision}`);
    const over = new AbortController();
    const { signal } = over;
    const wanted = source.stream(everything, { revision, signal });
    const found = target.stream(everything, { revision: present, signal });
    try {
      let changes: Change[] = [];
      for await (const change of differences(wanted, found, Buffer.from(bookmarkKey))) {
        changes.push(change);
        if (changes.length < comparedAtOnce) continue;
        await this.#write(changes, 0);
        changes = [];
      }
      await this.#write(changes, revision);
    } finally {
      over.abort();
    }
    return revision;
  }

  /** Writes what changes at the source, until the end has come and everything before it is written. */
  async #follow(): Promise<void> {
    const { source, ending } = this.#options;
    const watch = source.watch(everything, { startRevision: this.#position + 1, fragment: true });
    const batches = watch.batches();
    const nextBatch = (): ReturnType<typeof batches.next> => {
      const next = batches.next();
      // It is heard when its turn comes.
      next.catch(() => {});
      return next;
    };
    let last: number | undefined;
    try {
      let next = nextBatch();
      let look = delay(0, undefined);
      let lookedMs = Number.NEGATIVE_INFINITY;
      while (last === undefined || this.#position < last) {
        const arrived = await Promise.race([next, look]);
        if (arrived !== undefined) {
          if (arrived.done === true) throw new Error('the watch ended');
          next = nextBatch();
          await this.#apply(arrived.value);
        }
        // By the clock: a busy source always has a next batch.
        if (performance.now() - lookedMs < lookEveryMs && !(ending.aborted && last === undefined)) {
          if (arrived === undefined) look = delay(lookEveryMs / 10, undefined);
          continue;
        }
        const isLast = ending.aborted;
        await this.#leases.follow();
        const revision = await this.#sourceRevision();
        this.#tellDistance(revision);
        if (isLast) last ??= revision;
        lookedMs = performance.now();
        look = delay(lookEveryMs / 10, undefined);
      }
    } finally {
      watch.cancel();
    }
  }

  async #apply({ events, header }: WatchBatch): Promise<void> {
    if (header.clusterId !== this.#sourceId)
      throw new StartError('KVORUM_COMMAND_FAILED', 'another cluster answers at --endpoints');
    const changes = new Map<string, Change>();
    for (const { type, kv } of events) {
      const key = Buffer.from(kv.keyBytes).toString('latin1');
      if (key !== bookmarkKey) changes.set(key, type === 'put' ? { put: kv } : { delete: kv.keyBytes });
    }
    const position = events.at(-1)?.revision;
    if (position === undefined) return;
    await this.#write([...changes.values()], position);
    this.#position = position;
  }

  async #write(changes: readonly Change[], position: number): Promise<void> {
    const ready: Change[] = [];
    for (const change of changes) {
      // The deletion of such a key is still to come from the source.
      const isOver = 'put' in change && change.put.lease !== 0n && !(await this.#leases.has(change.put.lease));
      if (!isOver) ready.push(change);
    }
    await this.#target.write(ready, position);
  }

  async #sourceRevision(): Promise<number> {
    return (await this.#options.source.getAll(bookmarkKey, { countOnly: true })).revision;
  }

  #tellDistance(revision: number): void {
    const behind = Math.max(0, revision - this.#position);
    const line = behind === 0 ? `up to date at revision ${this.#position}` : `${behind} revisions behind ${revision}`;
    if (line !== this.#told) this.#options.tell(line);
    this.#told = line;
  }
}
