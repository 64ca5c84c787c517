/** Clusters and stores under a limit on virtual memory (`ulimit -v`), which only Linux enforces. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { runCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directory.js';
import { packageRoot } from '../support/package-root.js';
import { needsLinux } from '../support/platform.js';
import { NO_ELECTIONS } from '../support/timeouts.js';

const { skip } = needsLinux('only Linux enforces ulimit -v');

/** Runs a module under a limit, with a new directory as `process.argv[1]`. Returns the JSON that it prints. */
async function runLimited(gibibytes: number, source: string): Promise<unknown> {
  const script = `ulimit -v ${gibibytes * 2 ** 20} && exec "$@"`;
  const args = ['-c', script, 'sh', process.execPath, '--input-type=module', '-e', source, temporaryDirectory()];
  const { code, signal, stdout, stderr } = await runCommand('sh', args, { cwd: packageRoot });
  assert.deepEqual({ code, signal, stderr }, { code: 0, signal: null, stderr: '' });
  return JSON.parse(stdout);
}

test('a default cluster starts, defragments, forks, saves and restores within 16 GiB', { skip }, async () => {
  const source = `
    import { startCluster } from 'kvorum';
    const [dataDir, snapshot] = [process.argv[1] + '/data', process.argv[1] + '/snapshot.db'];
    const lengthIn = async cluster => (await cluster.client().get('key')).value.length;
    const cluster = await startCluster({ dataDir, logLevel: 'error', ...${JSON.stringify(NO_ELECTIONS)} });
    await cluster.client().put('key', 'x'.repeat(5000));
    const grpc = await import('./dist/test/support/grpc-client.js');
    const statuses = await Promise.all(cluster.endpoints.map(async endpoint => {
      const client = await grpc.GrpcClient.connect(endpoint);
      const { grpcStatus } = await client.unary('/etcdserverpb.Maintenance/Defragment', new Uint8Array());
      await client.close();
      return grpcStatus;
    }));
    const fork = await cluster.fork();
    const lengths = [await lengthIn(fork)];
    await fork.close();
    await cluster.snapshot(snapshot);
    const restored = await startCluster({ fromSnapshot: snapshot, logLevel: 'error' });
    lengths.push(await lengthIn(restored));
    await Promise.all([restored.close(), cluster.close()]);
    console.log(JSON.stringify({ statuses, lengths }));`;
  assert.deepEqual(await runLimited(16, source), { statuses: [0, 0, 0], lengths: [5000, 5000] });
});

test('startCluster reports the required limit in one line if the address space is too small', { skip }, async () => {
  const source = `
    import { startCluster } from 'kvorum';
    await startCluster().catch(({ code, message }) => console.log(JSON.stringify({ code, message })));`;
  for (const gibibytes of [2, 4]) {
    const { code, message } = (await runLimited(gibibytes, source)) as Record<string, string>;
    assert.equal(code, 'KVORUM_START_FAILED');
    assert.match(message ?? '', /^.*\(ulimit -v\) to 16 GiB$/);
  }
});

test("a store's map grows under an open view until the address space is exhausted, and then rejects commits", {
  skip,
}, async () => {
  const source = `
    import { lmdbDiskUnsynced } from './dist/src/member/store/lmdb-disk.js';
    const environment = lmdbDiskUnsynced.open({ what: 'state', directory: process.argv[1], mapSizeBytes: 2 ** 36 });
    const value = new Uint8Array(2 ** 22);
    const put = number => environment.commit(value.length, writer => writer.put(Uint8Array.of(number), value.fill(number)));
    put(1);
    const view = environment.holdView();
    let [count, kind] = [1];
    try {
      while (count < 250) put(count + 1), (count += 1);
    } catch (error) {
      kind = error.kind;
    }
    const inView = [];
    view.scan(Uint8Array.of(0), Uint8Array.of(255), (key, bytes) => inView.push([key[0], bytes.at(-1)]) > 0);
    view.done();
    const isLastIntact = environment.get(Uint8Array.of(count)).at(-1) === count;
    const hasGrown = environment.sizeBytes() > 2 ** 28;
    await environment.close();
    console.log(JSON.stringify({ kind, inView, isLastIntact, hasGrown }));`;
  assert.deepEqual(await runLimited(4, source), {
    kind: 'mapFull',
    inView: [[1, 1]],
    isLastIntact: true,
    hasGrown: true,
  });
});
