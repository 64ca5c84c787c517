/** Writes, watches, mirrors and software transactions, and their checks. */

import { CompactedError, type EtcdClient, UnknownOutcomeError, type WatchEvent } from '../../../src/client/client.js';
import { type History, stateAt } from './history.js';
import { NEVER, type World } from './world.js';

/** The namespace of the watched and mirrored keys. */
export const DATA = 'data/';
const KEY_COUNT = 6;

/** The check of a finished workload. */
export type Verify = (history: History) => void;

/** The revisions that a writer has seen acknowledged, oldest first. */
export type Acknowledged = { readonly revision: number; readonly atMs: number }[];

/** Changes the data, and in some runs compacts it. */
export async function write(world: World, history: History, acknowledged: Acknowledged): Promise<void> {
  const client = world.direct.namespace(DATA);
  const compacts = world.between(0, 2) === 0;
  for (let count = 0; world.isRunning; count++) {
    await world.pause(0, 1_500);
    const keys = new Set([1, 2].map(() => `k${world.between(1, KEY_COUNT)}`));
    const success = [...keys].map(key =>
      world.between(0, 2) === 0 ? { delete: key } : { put: key, value: `${count}` },
    );
    const result = await client.txn({ success }, { timeoutMs: 500 }).catch(() => undefined);
    if (result !== undefined) acknowledged.push({ revision: result.revision, atMs: world.clock.wallMs() });
    if (!compacts || count % 5 !== 4) continue;
    world.note('the store was compacted');
    history.compactedRevision = history.revision;
    await client.compact(history.revision, { timeoutMs: 500 }).catch(() => {});
  }
}

const describe = ({ type, kv, revision }: WatchEvent, prefix = ''): string =>
  `${revision} ${type} ${prefix}${kv.key}=${kv.value}`;

/** Watches a key or all keys until `signal` is aborted. `client` is in the namespace `DATA`. */
export async function watch(world: World, client: EtcdClient, signal: AbortSignal): Promise<Verify> {
  const key = world.pick(['', `k${world.between(1, KEY_COUNT)}`, `k${world.between(1, KEY_COUNT)}`]);
  if (world.between(0, 4) === 0) {
    // Its rejection has no watch id, and must not reach another watch.
    const invalid = client.watch({ from: 'b', to: 'a' }, { signal });
    void invalid.created.then(
      () => world.expect('watches', false, () => 'an empty range was watched'),
      () => {},
    );
  }
  const watcher = client.watch(key === '' ? { prefix: '' } : key, { signal });
  const seen: string[] = [];
  let afterRevision: number | undefined;
  let isCompacted = false;
  try {
    afterRevision = await watcher.created;
    for await (const event of watcher) seen.push(describe(event, DATA));
  } catch (error) {
    isCompacted = error instanceof CompactedError;
    world.expect('watches', isCompacted || error === signal.reason, () => `a watch failed with ${error}`);
  }
  return history => {
    world.expect('progress', afterRevision !== undefined, () => 'a watch was never created');
    world.expect('watches', !isCompacted || history.compactedRevision > 0, () => 'a watch failed without a compaction');
    const events = history.under(DATA + key).filter(({ revision }) => revision > afterRevision!);
    const expected = events.slice(0, isCompacted ? seen.length : undefined).map(event => describe(event));
    world.expect(
      'watches',
      String(seen) === String(expected),
      () => `the watch of "${key}" got [${seen}], not [${expected}]`,
    );
  };
}

/** Mirrors the data, and records the map after every change and `sync()`. `client` is in the namespace `DATA`. */
export async function mirror(world: World, client: EtcdClient, acknowledged: Acknowledged): Promise<Verify> {
  await world.pause(0, 10_000);
  using map = await client.mirror({ prefix: 'k' }, { signal: NEVER });
  const states: [revision: number, content: string][] = [];
  const fromChanges = new Map([...map].map(([key, { value }]) => [key, value]));
  const record = (): void => {
    const content = String([...map].map(([key, { value }]) => [key, value]));
    world.expect('mirror', content === String([...fromChanges].sort()), () => 'the changes do not add up to the map');
    states.push([map.revision, content]);
  };
  map.onChange(changes => {
    for (const { key, current } of changes) {
      if (current === undefined) fromChanges.delete(key);
      else fromChanges.set(key, current.value);
    }
    record();
  });
  for (; world.isRunning; await world.pause(0, 8_000)) {
    const confirmed = acknowledged.findLast(({ atMs }) => atMs < map.confirmedAt)?.revision ?? 0;
    world.expect('mirror', map.revision >= confirmed, () => `confirmedAt is later than the write of ${confirmed}`);
    const revision = acknowledged.at(-1)?.revision ?? 0;
    await map.sync({ signal: NEVER });
    world.note('a mirror was synced');
    world.expect(
      'mirror',
      map.revision >= revision,
      () => `sync() ended at revision ${map.revision}, before ${revision}`,
    );
    record();
  }
  return history => {
    const events = history.under(DATA);
    for (const [at, [revision, content]] of states.entries()) {
      const expected = String(
        [...stateAt(events, revision)].map(([key, { value }]) => [key.slice(DATA.length), value]).sort(),
      );
      world.expect('mirror', content === expected, () => `the map at ${revision} is ${content}, not ${expected}`);
      world.expect('mirror', revision >= (states[at - 1]?.[0] ?? 0), () => `the revision went back to ${revision}`);
    }
  };
}

/** Increments two counters together, and signs each increment. */
export async function increment(world: World, client: EtcdClient, name: string): Promise<Verify> {
  const outcomes = new Map<string, number | 'unknown' | 'failed'>();
  for (; world.isRunning; await world.pause(0, 4_000)) {
    const id = `${name}-${outcomes.size}`;
    const abort = new AbortController();
    const incrementing = client.stm(
      async tx => {
        const [first, second] = (await Promise.all([tx.get('stm/first'), tx.get('stm/second')])).map(kv =>
          Number(kv?.value ?? 0),
        );
        world.expect('stm', first === second, () => `a transaction read ${first} and ${second}`);
        await world.pause(0, 500);
        // A callback that ignores a failed read must not commit if the cause is a compaction.
        const late = await tx.get('stm/id').catch((error: unknown) => error);
        if (late instanceof CompactedError) tx.put('stm/after-compaction', id);
        for (const key of ['stm/first', 'stm/second']) tx.put(key, String(first! + 1));
        tx.put('stm/id', id);
        // The faults alone leave the outcome of a commit unknown in only one run of fifty.
        if (!world.isRunning) world.clock.setTimeout(() => abort.abort(), 1);
        return first! + 1;
      },
      { timeoutMs: 6_000, signal: abort.signal },
    );
    const outcome = await incrementing.catch(error => (error instanceof UnknownOutcomeError ? 'unknown' : 'failed'));
    world.note(`a transaction ${typeof outcome === 'number' ? 'committed' : `ended as ${outcome}`}`);
    outcomes.set(id, outcome);
  }
  return history => {
    world.expect(
      'stm',
      history.under('stm/after').length === 0,
      () => 'a transaction committed after a compacted read',
    );
    const ids = history.under('stm/id').map(({ kv }) => kv.value);
    const counts = history.under('stm/first').map(({ kv }) => Number(kv.value));
    world.expect(
      'stm',
      counts.every((count, at) => count === at + 1),
      () => `an increment was lost: ${counts}`,
    );
    world.expect('stm', new Set(ids).size === ids.length, () => `a transaction was applied twice: ${ids}`);
    for (const [id, outcome] of outcomes) {
      const applied = ids.indexOf(id) + 1;
      world.expect(
        'stm',
        outcome === 'unknown' || applied === (outcome === 'failed' ? 0 : outcome),
        () => `${id} gave ${outcome}, but is number ${applied}`,
      );
    }
  };
}
