/**
 * A run in which a checkpoint is restored again and again, so that revisions repeat with other contents. A client that
 * is disconnected meanwhile sees the same as after its cluster was created again.
 */
import { CompactedError, type EtcdClient, type KeyValue } from '../../../src/client/client.js';
import { scan, TABLE, writeTable } from './call-workload.js';
import { type Application, NEVER, type World } from './world.js';

/** The time after the faults in which a mirror must become right without `sync()`. */
const SETTLE_MS = 30_000;

interface Store {
  /** The value of the table. Undefined during a change. */
  value: string | undefined;
}

export async function runRestores(world: World, faults: () => Promise<void>): Promise<void> {
  const restore = await world.checkpoint();
  const store: Store = { value: undefined };
  const mirrors = world.applications.map(application => world.spawn(mirrorTable(world, application, store)));
  const scans = world.applications.map(({ client }) => world.spawn(scan(world, client, () => true)));
  for (const { client } of world.applications) void world.spawn(watchTable(world, client));
  void world.spawn(faults());
  for (let count = 1; world.isRunning; count++) {
    store.value = undefined;
    if (world.between(0, 2) > 0) await restore().then(() => world.note('a checkpoint was restored'));
    await writeTable(world, String(count));
    store.value = String(count);
    await world.pause(0, 8_000);
  }
  await Promise.all([...mirrors, ...scans]);
}

function listValues(pairs: Iterable<KeyValue | undefined>): string {
  return String([...new Set(Array.from(pairs, kv => kv?.value))]);
}

async function mirrorTable(world: World, { client, settings }: Application, store: Store): Promise<void> {
  using mirror = await client.mirror(TABLE, { signal: NEVER });
  let reported = listValues(mirror.values());
  mirror.onChange(changes => {
    reported = listValues(changes.map(({ current }) => current));
    world.expect('mirror', !listValues(mirror.values()).includes(','), () => 'the map mixes two states');
  });
  const check = (): void => {
    const mirrored = listValues(mirror.values());
    const isRight = mirrored === store.value && reported === store.value;
    world.expect('mirror', isRight, () => `the map has ${mirrored} and reported ${reported}, not ${store.value}`);
  };
  // Only the watch tells a connected mirror about a restore, so `sync()` cannot know of one before a late watch does.
  const syncs = world.between(0, 1) === 0 && !settings.hasLateWatches;
  for (; world.isRunning; await world.pause(0, 3_000)) {
    const { value } = store;
    if (syncs) await mirror.sync({ signal: NEVER });
    if (syncs && value !== undefined && value === store.value) check();
  }
  await world.pause(SETTLE_MS);
  check();
}

/** Watches until the client is closed. A restore may end a watch, but must not make it deliver a revision twice. */
async function watchTable(world: World, client: EtcdClient): Promise<void> {
  for (;;) {
    let last = 0;
    try {
      for await (const { revision } of client.watch(`${TABLE.prefix}a`)) {
        world.expect('watches', revision > last, () => `revision ${revision} followed ${last}`);
        last = revision;
      }
    } catch (error) {
      if (!(error instanceof CompactedError))
        return world.expect('watches', false, () => `a watch failed with ${error}`);
    }
  }
}
