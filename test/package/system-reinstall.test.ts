/** Parts of the package load on demand, and `npm ci` or a build may remove them while a cluster runs. */
import assert from 'node:assert/strict';
import { cpSync, renameSync, symlinkSync } from 'node:fs';
import { join, relative } from 'node:path';
import { test } from 'node:test';
import { KVORUM } from '../support/command.js';
import { temporaryDirectory } from '../support/directory.js';
import { packageRoot } from '../support/package-root.js';
import { READY_MESSAGE, type ReadyLine, startServer } from '../support/server.js';

test('the gateway and /metrics respond with 500 while their files are missing, and work once they are back', async t => {
  const root = temporaryDirectory(t);
  cpSync(join(packageRoot, 'dist/lib'), join(root, 'dist/lib'), { recursive: true });
  symlinkSync(join(packageRoot, 'node_modules'), join(root, 'node_modules'), 'junction');
  const args = [join(root, relative(packageRoot, KVORUM)), '--members=1', '--port=0', '--unsafe-no-fsync'];
  const server = await startServer(t, process.execPath, args, READY_MESSAGE, { cwd: root });
  const { members } = JSON.parse(await server.waitForLine(READY_MESSAGE)) as ReadyLine;
  const request = async (path: string): Promise<number> => {
    const response = await fetch(`${members[0]?.endpoint}${path}`, { method: 'POST', body: '{"key":"YQ=="}' });
    await response.arrayBuffer();
    return response.status;
  };
  const requestBoth = () => Promise.all(['/v3/kv/range', '/metrics'].map(request));

  const chunks = join(root, 'dist/lib/src/chunks');
  renameSync(chunks, `${chunks}.removed`);
  assert.deepEqual(await requestBoth(), [500, 500]);
  renameSync(`${chunks}.removed`, chunks);
  assert.deepEqual(await requestBoth(), [200, 200]);
  await server.stop();
});
