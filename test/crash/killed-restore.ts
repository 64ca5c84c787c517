/** Kills a restore or an import before one of its file changes, and checks the data afterward. */
import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import { type ClusterOptions, startCluster } from 'kvorum';
import { withTestDefaults } from '../support/cluster.js';
import { KVORUM, startCommand } from '../support/command.js';
import { READY_MESSAGE } from '../support/server.js';

const preload = new URL('kill-at-file-call.js', import.meta.url).href;

/** Runs kvorum until the given file call kills it. Returns false if it has finished or is ready before that. */
export async function isKilledAt(call: number, args: readonly string[]): Promise<boolean> {
  const env = { KILL_AT_CALL: String(call) };
  const command = startCommand(undefined, process.execPath, ['--import', preload, KVORUM, ...args], { env });
  command.waitForLine(READY_MESSAGE).then(
    () => command.kill('SIGTERM'),
    // A killed process and a restore exit without that line.
    () => {},
  );
  const { code, signal, stderr } = await command.waitForExit();
  assert.ok(code === 0 || signal === 'SIGKILL', stderr);
  return signal === 'SIGKILL';
}

/** Asserts that both members have the saved key, and that the directory has only its usual files and `entries`. */
export async function checkData(options: ClusterOptions, entries: readonly string[]): Promise<void> {
  await using cluster = await startCluster(withTestDefaults({ ...options, members: 2, logLevel: 'silent' }));
  for (const member of cluster.members) assert.equal((await cluster.client({ member }).get('key'))?.value, 'saved');
  // The copy is optional, and is published after cluster.json. Only a start that was not killed adds .gitignore.
  const names = readdirSync(cluster.dataDir).filter(
    name =>
      !['cluster.json.copy', '.kvorum-running', '.kvorum-ports', 'kvorum-directory.id', '.gitignore'].includes(name),
  );
  assert.deepEqual(names.sort(), ['cluster.json', 'lock', ...entries].sort());
}
