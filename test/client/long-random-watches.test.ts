/** Random programs of watches on shared streams, with slow readers, progress requests and disconnects. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Watch } from 'kvorum';
import { Prng } from '../../src/base/prng.js';
import { startTestCluster } from '../support/cluster.js';
import { startRelay } from '../support/relay.js';
import { requireEvents } from '../support/required-events.js';
import { seeds } from '../support/seeds.js';
import { withDeadline } from '../support/wait.js';
import { connectTestClient, startTestEtcd } from './servers.js';

const STEPS = 150;
const KEYS = ['a', 'b'];
const LARGE_VALUE = 'v'.repeat(300_000);

interface Reader {
  readonly watch: Watch;
  readonly key: string;
  /** The revision up to which the reader has checked its events. */
  position: number;
}

for (const name of ['kvorum', 'etcd 3.7']) {
  test(`${name}: each watch receives exactly the puts of its key, and progress never passes one`, async t => {
    const server =
      name === 'kvorum' ? await startTestCluster(t, { members: 1 }) : await startTestEtcd(t, { members: 1 });
    if (server === undefined) return;
    const endpoint = server.endpoints[0]!;
    const writer = connectTestClient(t, endpoint);
    const puts: { readonly key: string; readonly revision: number }[] = [];
    let revision = 1;
    const events = requireEvents(t, ['events received'], ['disconnects']);

    /** Reads until a progress notification has confirmed the current revision. */
    const catchUp = async (reader: Reader): Promise<void> => {
      reader.watch.requestProgress();
      const seen: number[] = [];
      for (const batches = reader.watch.batches(); ; ) {
        const batch =
          (await withDeadline(batches.next(), () => `progress at ${revision}, after ${seen}`)).value ??
          assert.fail('the watch has ended');
        seen.push(...batch.events.map(event => event.revision));
        if (!batch.isProgress) continue;
        assert.equal(batch.revision, revision);
        break;
      }
      const expected = puts.filter(put => put.key === reader.key && put.revision > reader.position);
      assert.deepEqual(
        seen,
        expected.map(put => put.revision),
      );
      events.count('events received', seen.length);
      reader.position = Math.max(reader.position, revision);
    };

    for (const seed of seeds(1, 2)) {
      await t.test(`seed ${seed}`, async t => {
        const random = new Prng(seed);
        const relay = await startRelay(t, endpoint);
        const client = connectTestClient(t, relay.endpoint);
        const readers: Reader[] = [];
        for (let step = 0; step < STEPS; step++) {
          const choice = random.nextBelow(100);
          const key = KEYS[random.nextBelow(KEYS.length)]!;
          if (choice < 60) {
            ({ revision } = await writer.put(key, choice < 35 ? LARGE_VALUE : String(step)));
            puts.push({ key, revision });
          } else if (choice < 75 || readers.length === 0) {
            const startRevision = Math.max(revision - 5 + random.nextBelow(10), 1);
            readers.push({ watch: client.watch(key, { startRevision }), key, position: startRevision - 1 });
          } else if (choice < 85) readers.splice(random.nextBelow(readers.length), 1)[0]?.watch.cancel();
          else if (choice < 89) {
            relay.switchTo(endpoint);
            events.count('disconnects');
          } else await Promise.all(readers.filter(() => random.nextBelow(3) === 0).map(catchUp));
        }
        await Promise.all(readers.map(catchUp));
      });
    }
  });
}
