/** Runs everything.py, which calls every route in the OpenAPI description. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { Cluster } from '../../src/host/cluster/cluster.js';
import { openLab } from '../../src/lab/server.js';
import { packageRoot } from '../support/package-root.js';
import { requirePython } from '../support/peers.js';

const cluster = await Cluster.start();
const lab = await openLab(cluster);
after(async () => {
  await lab.close();
  await cluster.close();
});

test('every lab route can be used from Python', async t => {
  const python = requirePython(t);
  if (python === undefined) return;
  const script = join(packageRoot, 'test', 'lab', 'everything.py');
  const env = { ...process.env, KVORUM_LAB: lab.variable };
  const output = await new Promise<string>(resolve => {
    execFile(python, [script], { env }, (error, stdout, stderr) => {
      resolve(error === null ? stdout : `${stdout}${stderr}exited with ${error.code}`);
    });
  });
  assert.equal(output, '');
});
