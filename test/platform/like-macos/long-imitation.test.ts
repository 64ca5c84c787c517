/** What differs on macOS, tested in its imitation (like-macos.c). */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { runCommand } from '../../support/command.js';
import { temporaryDirectory } from '../../support/directory.js';
import { missingPeer, requirePeer } from '../../support/peers.js';
import { needsLinux } from '../../support/platform.js';
import { buildImitation, NODE_HEADERS } from './build.js';

type Run = (scenario: string, settings?: Readonly<Record<string, string>>) => Promise<void>;

const KEYS_MAX = 4;

/** Defines a test whose `run` executes scenarios in one directory. A scenario must log no error. */
function testInImitation(title: string, body: (run: Run) => Promise<void>): void {
  test(title, needsLinux('preloads a library'), async (t: TestContext) => {
    if (requirePeer(t, 'g++') === undefined) return;
    if (!existsSync(NODE_HEADERS)) return missingPeer(t, "Node's headers");
    const directory = join(temporaryDirectory(t), 'data');
    t.after(removeOwnSets);
    await body(async (scenario, settings) => {
      const env = { ...buildImitation(), ...settings };
      const args = [join(import.meta.dirname, 'scenarios.js'), scenario, directory];
      const { code, signal, stdout, stderr } = await runCommand(process.execPath, args, { env });
      if (signal !== null) throw Object.assign(new Error(`${scenario} was killed: ${stderr}`), { signal });
      assert.deepEqual({ code, stderr }, { code: 0, stderr: '' });
      if (stdout !== '') t.diagnostic(stdout.trim());
    });
  });
}

/** Removes the sets with the keys that LIKE_MACOS_KEYS gives to this process's children. */
async function removeOwnSets(): Promise<void> {
  const first = (0x4d << 24) | ((process.pid & 0xffff) << 8);
  await runCommand('ipcrm', Array.from({ length: KEYS_MAX }, (_, at) => ['-S', `${first + at}`]).flat());
}

testInImitation('five clusters of one thread never ask for an eleventh semaphore', run =>
  run('clusters', { LIKE_MACOS_WRITER_MS: '100' }),
);

testInImitation('two clusters in two worker threads share two semaphores, and no member fails', run =>
  run('threads', { LIKE_MACOS_SEMAPHORES: '2', LIKE_MACOS_WRITER_MS: '50' }),
);

testInImitation('opening, committing and every kind of read wait for a refused semaphore', run => run('refusals'));

testInImitation('stores never share a semaphore set, even if their inodes would give the same key', run =>
  run('collisions', { LIKE_MACOS_KEYS: `${KEYS_MAX}` }),
);

testInImitation('a store reuses the semaphore set that its killed process has left behind', async run => {
  await assert.rejects(run('killed', { LIKE_MACOS_KEYS: '1' }), { signal: 'SIGKILL' });
  await run('reopened', { LIKE_MACOS_KEYS: '1' });
});

for (const call of ['semget', 'semctl']) {
  testInImitation(`a start names semaphores and the sandbox if ${call} is forbidden`, run =>
    run('sandbox', { LIKE_MACOS_FORBID: call, LIKE_MACOS_KEYS: `${KEYS_MAX}` }),
  );
}

testInImitation('a first start makes its batched syncs with the plain fsync', run =>
  run('syncs', { LIKE_MACOS_SYNC_MS: '18' }),
);

testInImitation('a sync in the background needs two flushes, uses those of the WAL, and reports their failure', run =>
  run('backgroundSync'),
);

testInImitation('the members of a quorum share one flush for each put, and a paused follower blocks no put', run =>
  run('sharedFlush', { LIKE_MACOS_SYNC_MS: '40', LIKE_MACOS_SERIAL: '1' }),
);

testInImitation('a shared flush that fails is reported, and does not fail a later sync', run => run('failedFlush'));

testInImitation('the failure of any full sync of a start, a write, a snapshot or a restore is reported', async run => {
  for (const scenario of ['failedFirstStart', 'failedLaterStart', 'failedSnapshot', 'failedRestore'])
    await run(scenario);
});

testInImitation('a host in a worker thread reports the failure of any full sync', run => run('failuresInWorker'));

testInImitation('a commit succeeds if the file system lacks the full sync, or a signal interrupts it', run =>
  run('missingFullSync'),
);

testInImitation('a port that is held on a wildcard address counts as in use, although it could be bound', run =>
  run('ports'),
);
