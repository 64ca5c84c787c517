/**
 * A complete run: API servers with their writers and caches, additional watches of other shapes, compaction, faults,
 * and a final quiet phase. checker.ts checks the recordings.
 *
 *   populate ─► lists, watches ─► load + faults ─► event leases expire ─► a marker in every kind ─► all have seen it
 *
 * There is one API server per endpoint. Each has one stream with a watcher per kind. On separate streams it also has a
 * cache of everything whose reader pauses for seconds, probes with random ranges and start revisions, and one watch of
 * all keys from revision 1 on. These last watches together form the reference history.
 *
 * The seed determines the operations, but not the timing of the server's responses.
 */
import { setMaxListeners } from 'node:events';
import { Prng } from '../../src/base/prng.js';
import { ApiServer, KINDS, kindRange, REGISTRY } from './api-server.js';
import type { Recording } from './checker.js';
import { EtcdConnection, PairDecoder } from './etcd-client.js';
import { Ledger } from './ledger.js';
import { Probes } from './probes.js';
import { type KeyRange, prefixRange, type WatchEvent, type WatchRequest } from './records.js';
import { Reflector } from './reflector.js';
import { WatchClient } from './watch-client.js';

export interface LoadOptions {
  /** `host:port` of each member. */
  readonly endpoints: readonly string[];
  readonly seed: number;
  readonly durationMs: number;
  /** On a slow machine, the load continues after `durationMs` until this many writes are acknowledged. */
  readonly acknowledgedMin?: number;
  /** The server's known deviations. Clients do not rely on guarantees that it lacks. */
  readonly compactEveryMs?: number;
  /** Also compacts to arbitrary revisions at this interval and starts watches there. */
  readonly compactAnywhereEveryMs?: number;
  /** Deadline per call. The outcome of a call that exceeds it is unknown. */
  readonly callDeadlineMs?: number;
  /** Injects faults until `stop` is aborted, then clears them. */
  readonly faults?: (prng: Prng, stop: AbortSignal) => Promise<void>;
}

/** Makes progress notifications frequent enough to interleave with everything else. */
export const ETCD_FLAGS: readonly string[] = ['--watch-progress-notify-interval', '500ms'];

const EVERYTHING: KeyRange = { key: '\0', rangeEnd: '\0' };
const REFERENCE_REQUEST: WatchRequest = {
  ...EVERYTHING,
  startRevision: 1,
  prevKv: true,
  progressNotify: true,
  fragment: true,
  noPut: false,
  noDelete: false,
  watchId: 0,
};

const WRITERS_PER_SERVER = 2;
const PAUSE_BETWEEN_OPERATIONS_MS = 12;
const COMPACT_EVERY_MS = 3_000;
const PROGRESS_EVERY_MS = 1_000;
const DEFAULT_CALL_DEADLINE_MS = 5_000;
/** A reader that pauses for longer than two compactions is overtaken by compaction. */
const READER_STOPS_MS = { min: 500, max: 7_000 } as const;
const READER_READS_MS = 1_500;
/** Covers the leases' TTL, its extension by a new leader, and an etcd under load. */
const QUIET_MS_MAX = 30_000;

/** Runs the load and returns the recordings to check. */
export async function runLoad(options: LoadOptions): Promise<Recording> {
  const run = new Run(options);
  try {
    return await run.run();
  } finally {
    run.close();
  }
}

/** One API server and its additional watches. */
interface Site {
  readonly server: ApiServer;
  readonly caches: WatchClient;
  readonly reflectors: readonly Reflector[];
  readonly slow: WatchClient;
  readonly slowReflector: Reflector;
  readonly probes: Probes;
  readonly reference: WatchClient;
  readonly seen: WatchEvent[];
}

class Run {
  readonly #options: LoadOptions;
  readonly #ledger = new Ledger();
  readonly #decoder = new PairDecoder();
  readonly #connections: EtcdConnection[] = [];
  readonly #sites: Site[];
  readonly #stop = new AbortController();
  #seeds: number;

  constructor(options: LoadOptions) {
    this.#options = options;
    this.#seeds = options.seed;
    setMaxListeners(0, this.#stop.signal); // Every loop waits on it.
    this.#sites = options.endpoints.map((_, at) => this.#createSite(at));
  }

  async run(): Promise<Recording> {
    const [first] = this.#sites;
    await first!.server.populate();
    const reflectors = this.#sites.flatMap(site => [...site.reflectors, site.slowReflector]);
    await Promise.all(reflectors.map(reflector => reflector.start()));
    const stop = this.#stop.signal;
    const faults = this.#options.faults?.(this.#prng(), stop);
    const loops = this.#sites.flatMap(site => this.#loops(site));
    await pause(this.#options.durationMs, stop);
    while (this.#ledger.count('acknowledged') < (this.#options.acknowledgedMin ?? 0) && !stop.aborted)
      await pause(100, stop);
    this.#stop.abort();
    this.#ledger.writersStopped();
    await Promise.all([...loops, faults]);
    const { lastRevision, lagging } = await this.#quiesce(reflectors);
    for (const reflector of reflectors) reflector.stop();
    return {
      ledger: this.#ledger,
      reflectors,
      lastRevision,
      lagging,
      sources: this.#sites.map(({ seen }) => seen),
      clients: this.#sites.flatMap(({ caches, slow, probes, reference }) => [caches, slow, probes.client, reference]),
      servers: this.#sites.map(({ server }) => server),
    };
  }

  close(): void {
    this.#stop.abort();
    for (const { caches, slow, probes, reference, reflectors, slowReflector } of this.#sites) {
      for (const client of [caches, slow, probes.client, reference]) client.close();
      for (const reflector of [...reflectors, slowReflector]) reflector.stop();
    }
    for (const connection of this.#connections) connection.close();
  }

  #createSite(at: number): Site {
    const { endpoints, callDeadlineMs: deadlineMs = DEFAULT_CALL_DEADLINE_MS } = this.#options;
    const ledger = this.#ledger;
    const decoder = this.#decoder;
    /** A connection to every endpoint, the server's own first. */
    const connections = () => {
      const created = endpoints.map(
        (_, next) => new EtcdConnection(endpoints[(at + next) % endpoints.length]!, deadlineMs),
      );
      this.#connections.push(...created);
      return created;
    };
    const client = (use: string, requireLeader: boolean) =>
      new WatchClient({
        name: `${use} ${at}`,
        connections: connections(),
        decoder,
        ledger,
        requireLeader,
      });
    const reflectorsByKind = new Map<string, Reflector>();
    const server = new ApiServer({
      name: `server ${at}`,
      connections: connections(),
      decoder,
      ledger,
      prng: this.#prng(),
      cached: (kind, key) => reflectorsByKind.get(kind)?.cache.get(key),
    });
    const caches = client('caches', true);
    for (const kind of KINDS) {
      const range = kindRange(kind);
      const list = () => server.list(range);
      reflectorsByKind.set(kind, new Reflector({ name: `cache ${at} of ${kind}`, range, client: caches, list }));
    }
    const slow = client('slow reader', false);
    const range = prefixRange(REGISTRY);
    const list = () => server.list(range);
    const slowReflector = new Reflector({ name: `slow reader ${at}`, range, client: slow, list });
    const atCompaction = this.#options.compactAnywhereEveryMs !== undefined;
    const probes = new Probes(client('probes', false), this.#prng(), ledger, atCompaction);
    const seen: WatchEvent[] = [];
    const reference = client('reference', true);
    addReference(reference, seen, REFERENCE_REQUEST.startRevision);
    const reflectors = [...reflectorsByKind.values()];
    return { server, caches, reflectors, slow, slowReflector, probes, reference, seen };
  }

  #prng(): Prng {
    return new Prng(this.#seeds++);
  }

  #loops({ server, caches, slow, probes }: Site): Promise<void>[] {
    const stop = this.#stop.signal;
    const prng = this.#prng();
    const writers = Array.from({ length: WRITERS_PER_SERVER }, () =>
      repeat(
        stop,
        () => prng.nextBelow(PAUSE_BETWEEN_OPERATIONS_MS),
        () => server.randomOperation(),
      ),
    );
    const compactions = repeat(
      stop,
      () => this.#options.compactEveryMs ?? COMPACT_EVERY_MS,
      () => server.compact(),
    );
    const { compactAnywhereEveryMs } = this.#options;
    const anywhere =
      compactAnywhereEveryMs === undefined
        ? Promise.resolve()
        : repeat(
            stop,
            () => compactAnywhereEveryMs,
            () => server.compactAnywhere(),
          );
    const progress = repeat(
      stop,
      () => PROGRESS_EVERY_MS,
      async () => {
        for (const client of [caches, slow, probes.client]) client.requestProgress();
      },
    );
    const reader = repeat(
      stop,
      () => prng.nextBelow(READER_READS_MS),
      async () => {
        slow.pause();
        await pause(READER_STOPS_MS.min + prng.nextBelow(READER_STOPS_MS.max - READER_STOPS_MS.min), stop);
        slow.resume();
      },
    );
    return [...writers, compactions, anywhere, progress, reader, probes.run(stop)];
  }

  /** Waits until writes have ceased and all watchers have caught up. `lagging` describes those that have not. */
  async #quiesce(reflectors: readonly Reflector[]): Promise<{ lastRevision: number; lagging: string[] }> {
    const { server } = this.#sites[0]!;
    const deadline = AbortSignal.timeout(QUIET_MS_MAX);
    const lagging: string[] = [];
    const events = kindRange('events');
    while ((await server.list(events))?.pairs.length !== 0) {
      if (deadline.aborted) {
        lagging.push('the event leases have not expired');
        break;
      }
      await pause(100, deadline);
    }
    let lastRevision: number | undefined;
    while (lastRevision === undefined) {
      lastRevision = await server.mark();
      if (lastRevision === undefined && deadline.aborted)
        throw new Error('the store rejects writes at the end of the run');
    }
    const catchUpDeadline = AbortSignal.timeout(QUIET_MS_MAX);
    setMaxListeners(0, catchUpDeadline);
    const watch = async (name: string, sees: () => boolean) => {
      while (!sees() && !catchUpDeadline.aborted) await pause(10, catchUpDeadline);
      if (!sees()) lagging.push(`${name} has not seen revision ${lastRevision}`);
    };
    await Promise.all([
      ...reflectors.map(reflector => watch(reflector.name, () => reflector.seen >= lastRevision)),
      ...this.#sites.map(({ seen }, at) =>
        watch(`reference ${at}`, () => (seen.at(-1)?.kv.modRevision ?? 0) >= lastRevision),
      ),
    ]);
    for (const kind of KINDS) await server.list(kindRange(kind));
    return { lastRevision, lagging };
  }
}

/** Watches all keys. If compaction overtakes it, it resumes there; another reference watch covers the gap. */
function addReference(client: WatchClient, seen: WatchEvent[], startRevision: number): void {
  client.add(
    { ...REFERENCE_REQUEST, startRevision },
    {
      events: events => void seen.push(...events),
      compacted: compactRevision => addReference(client, seen, compactRevision),
    },
  );
}

/** Sleeps for `ms`, or until `stop` is aborted. */
export function pause(ms: number, stop: AbortSignal): Promise<void> {
  if (stop.aborted) return Promise.resolve();
  return new Promise(resolve => {
    const end = () => {
      clearTimeout(timer);
      stop.removeEventListener('abort', end);
      resolve();
    };
    const timer = setTimeout(end, ms);
    stop.addEventListener('abort', end);
  });
}

async function repeat(stop: AbortSignal, waitMs: () => number, action: () => Promise<void>): Promise<void> {
  while (!stop.aborted) {
    await action();
    await pause(waitMs(), stop);
  }
}
