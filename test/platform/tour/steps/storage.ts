/** Steps for files: data directories, snapshots and temporary data. */
import assert from 'node:assert/strict';
import { readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { eventually } from '../../../support/wait.js';
import { get, kvorum, post, put, startServer, withCluster } from '../kvorum.js';
import { startScript } from '../processes.js';

export const STORAGE_STEPS = {
  async 'data-dir'() {
    await withCluster({ dataDir: 'test.data' }, (_, client) => client.put('key', 'kept'));
    await withCluster({ dataDir: 'test.data' }, async (_, client) => {
      assert.equal((await client.get('key'))?.value, 'kept');
    });
  },

  /** More members commit at once than macOS has semaphores for a process. */
  async 'many-clusters'() {
    const writeTo = (dataDir: string) =>
      withCluster({ dataDir, electionTimeoutMs: 5_000 }, async ({ endpoints: [endpoint = ''] }) => {
        for (let at = 0; at < 20; at += 1) await put(endpoint, 'key', `${at}`.padEnd(20_000));
      });
    await Promise.all([1, 2, 3, 4].map(at => writeTo(`many-${at}.data`)));
  },

  async rescue() {
    await withCluster({ dataDir: 'damaged', members: 1 }, async (_, client) => void (await client.put('key', 'saved')));
    for (const name of ['stamp', 'log']) rmSync(`damaged/m1/${name}`, { recursive: true });
    await kvorum(['snapshot', 'save', 'rescue.db', '--data-dir', 'damaged'], 1);
    await kvorum(['snapshot', 'save', 'rescue.db', '--data-dir', 'damaged', '--allow-stale']);
    await withCluster({ fromSnapshot: 'rescue.db', members: 1 }, async (_, client) =>
      assert.equal((await client.get('key'))?.value, 'saved'),
    );
  },

  async snapshot() {
    await withCluster({}, async (cluster, client) => {
      await client.put('key', 'saved');
      await cluster.snapshot('library.db');
      await get(cluster.endpoints[0]!, 'key');
      await kvorum(['snapshot', 'save', 'command.db', '--endpoints', cluster.endpoints[0]!]);
    });
    await kvorum(['snapshot', 'check', 'command.db']);
    await kvorum(['snapshot', 'restore', 'command.db', '--data-dir', 'restored']);
    for (const options of [{ dataDir: 'restored' }, { fromSnapshot: 'library.db' }]) {
      await withCluster(options, async (_, client) => assert.equal((await client.get('key'))?.value, 'saved'));
    }
  },

  async defragment() {
    await withCluster({}, async ({ endpoints: [endpoint = ''], dataDir }, client) => {
      for (let at = 0; at < 100; at += 1) await client.put('key', `${at}`.padEnd(50_000));
      const { revision } = await client.put('key', 'last');
      await post(endpoint, '/v3/kv/compaction', { revision: `${revision}`, physical: true });
      await post(endpoint, '/v3/maintenance/defragment');
      const { dbSize } = await post<{ dbSize: string }>(endpoint, '/v3/maintenance/status');
      assert.ok(Number(dbSize) < 1_000_000, `the store still has ${dbSize} bytes`);
      assert.equal(await get(endpoint, 'key'), 'last');
      assert.equal(readdirSync(join(dataDir, 'm1')).filter(name => name.startsWith('state-')).length, 1);
    });
  },

  /** A follower that is behind the leader's log receives a Raft snapshot. */
  async 'catch-up'() {
    await withCluster({ snapshotCount: 20, snapshotCatchUpEntries: 5 }, async (cluster, client) => {
      const leader = await cluster.waitForLeader();
      const follower = cluster.members.find(member => member !== leader)!;
      await follower.stop();
      for (let at = 0; at < 200; at += 1) await client.put(`key/${at}`, `${at}`);
      await follower.start();
      assert.equal(await get(follower.endpoint, 'key/199'), '199');
      const learner = await cluster.addMember({ learner: true });
      await cluster.removeMember(learner.name);
    });
  },

  async leftovers() {
    await withCluster({}, (_, client) => client.put('key', 'value'));
    assert.deepEqual(listTemporaryData(), [], 'close() left temporary data');
    writeFileSync(
      'open.mjs',
      `import { startCluster } from 'kvorum'; await (await startCluster()).client().put('a', '1');`,
    );
    await startScript(['open.mjs']).finish();
    assert.deepEqual(listTemporaryData(), [], 'a process that did not close its cluster left temporary data');
  },

  /** A start removes the temporary data of a killed process. */
  async sweep() {
    await (await startServer(['--ephemeral'])).server.stop('SIGKILL');
    const abandoned = listTemporaryData();
    const { server } = await startServer(['--ephemeral']);
    await eventually(listTemporaryData, names => !names.some(name => abandoned.includes(name)));
    await server.stop();
  },
};

function listTemporaryData(): string[] {
  return readdirSync(tmpdir()).filter(name => name.startsWith('kvorum-'));
}
