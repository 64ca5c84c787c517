/** Watches: their creation, new events, and old events. */
import assert from 'node:assert/strict';
import type { EtcdClient, Range, Watch } from 'kvorum';
import { ALL_CLIENTS, BOTH_CLIENTS, collect, type Feature, repeat, type Section } from '../feature.js';
import { ALL_KEYS, readRevision } from '../keys.js';

const FAN_OUT_PUTS = 100;
/** The history for N prefix watches has N times as many revisions, each with `putsPerRevision` events. */
const HISTORY = { revisionsPerWatch: 2, putsPerRevision: 50 } as const;

/** Reads exactly `count` events, and cancels the watch. */
async function readEvents(watch: Watch, count: number): Promise<void> {
  let received = 0;
  for await (const { events } of watch.batches()) {
    received += events.length;
    if (received >= count) break;
  }
  assert.equal(received, count);
}

function openWatches(client: EtcdClient, count: number, rangeOf: (index: number) => Range): Promise<Watch[]> {
  return collect(count, 500, async index => {
    const watch = client.watch(rangeOf(index));
    await watch.created;
    return watch;
  });
}

/** Returns a scenario in which each watch reads the history of its own prefix. */
function resumePrefixWatches(isStaggered: boolean): Feature['run'] {
  return async ({ size, keys, client, server, measure }) => {
    const { revisionsPerWatch, putsPerRevision } = HISTORY;
    const history = await collect(size * revisionsPerWatch, 8, async index => {
      const owners = Array.from({ length: putsPerRevision }, (_, at) => (index * putsPerRevision + at) % size);
      const success = owners.map((owner, at) => ({ put: `${keys.at(owner)}/${at}`, value: keys.value }));
      return { owners, revision: (await server.client.txn({ success })).revision };
    });
    history.sort((left, right) => left.revision - right.revision);
    const starts = Array.from({ length: size }, (_, index) => history[isStaggered ? index : 0]!.revision);
    const expected = starts.map(() => 0);
    for (const { owners, revision } of history) {
      for (const owner of owners) if (revision >= starts[owner]!) expected[owner]! += 1;
    }
    const resume = (index: number) =>
      readEvents(client.watch({ prefix: `${keys.at(index)}/` }, { startRevision: starts[index]! }), expected[index]!);
    await measure(() => repeat(size, size, resume));
  };
}

export const WATCHES: Section = {
  title: 'watches',
  features: [
    {
      name: 'create and cancel N watches',
      size: 3_000,
      interfaces: ALL_CLIENTS,
      async run({ size, keys, client, measure }) {
        await measure(async () => {
          const [first, ...others] = await openWatches(client, size, index => ({ prefix: keys.at(index) }));
          for (const watch of others) watch.cancel();
          // The server reads a stream in order, so it has seen the cancellations once it has created another watch.
          await openWatches(client, 1, () => ALL_KEYS);
          first?.cancel();
        });
      },
    },
    {
      name: '100 puts to each of N watches',
      size: 300,
      interfaces: ALL_CLIENTS,
      async run({ size, keys, client, measure }) {
        const watches = await openWatches(client, size, () => ALL_KEYS);
        const put = () => repeat(FAN_OUT_PUTS, 1, index => client.put(keys.at(index), keys.value));
        await measure(() => Promise.all([put(), ...watches.map(watch => readEvents(watch, FAN_OUT_PUTS))]));
      },
    },
    {
      name: 'one put to each of N prefix watches',
      size: 3_000,
      interfaces: BOTH_CLIENTS,
      async run({ size, keys, client, measure }) {
        const watches = await openWatches(client, size, index => ({ prefix: `${keys.at(index)}/` }));
        const put = () => repeat(size, 50, index => client.put(`${keys.at(index)}/key`, keys.value));
        await measure(() => Promise.all([put(), ...watches.map(watch => readEvents(watch, 1))]));
      },
    },
    {
      name: 'watch the deletion of N keys, with their values',
      size: 10_000,
      startsWith: 'keys',
      interfaces: ['gRPC'],
      async run({ size, client, measure }) {
        const watch = client.watch(ALL_KEYS, { previous: true });
        await watch.created;
        await measure(() => Promise.all([client.delete(ALL_KEYS), readEvents(watch, size)]));
      },
    },
    {
      name: 'watch N old events',
      size: 10_000,
      interfaces: ALL_CLIENTS,
      async run({ size, keys, client, server, measure }) {
        const startRevision = await readRevision(client);
        await keys.fill(server.client, size);
        await measure(() => readEvents(client.watch(ALL_KEYS, { startRevision }), size));
      },
    },
    { name: 'N prefix watches from one revision', size: 200, interfaces: ['gRPC'], run: resumePrefixWatches(false) },
    {
      name: 'N prefix watches from different revisions',
      size: 200,
      interfaces: ['gRPC'],
      run: resumePrefixWatches(true),
    },
    {
      name: 'memory of N watches',
      size: 50_000,
      startsWith: 'new server',
      interfaces: ['gRPC'],
      async run({ size, keys, client, measure }) {
        const watches = await measure(() => openWatches(client, size, index => keys.at(index)));
        await client.put(keys.at(size - 1), '');
        await readEvents(watches.at(-1) as Watch, 1);
      },
    },
  ],
};
