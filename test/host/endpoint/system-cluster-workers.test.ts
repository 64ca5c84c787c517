/** Clusters in the workers of node:cluster, whose servers share an address unless they opt out. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import type { ClusterOptions } from 'kvorum';
import { freePorts } from '../../../src/host/endpoint/ports.js';
import { readOutput } from '../../support/command.js';
import { temporaryDirectory } from '../../support/directory.js';

/** Prints the outcome of each start in its argument, first in one worker and then in another. */
const PROGRAM = `
  import workers from 'node:cluster';
  import { once } from 'node:events';
  if (workers.isPrimary) {
    for (const _ of [1, 2]) console.log((await once(workers.fork(), 'message'))[0].join(' '));
    for (const worker of Object.values(workers.workers)) worker.kill();
  } else {
    const { startCluster } = await import(${JSON.stringify(import.meta.resolve('kvorum'))});
    const starts = JSON.parse(process.argv[2]).map(options => startCluster(options));
    process.send(await Promise.all(starts.map(start => start.then(() => 'started', error => error.code))));
  }`;

test('a second worker of node:cluster cannot listen on a client, extra or metrics port of the first', async t => {
  const cwd = temporaryDirectory(t);
  const [client, extra, metrics] = (await freePorts(3)).map(port => `http://127.0.0.1:${port}`) as [
    string,
    string,
    string,
  ];
  const member = { name: 'a', peerUrls: ['http://127.0.0.1:2380'], listenClientUrls: ['http://127.0.0.1:0', extra] };
  const starts: ClusterOptions[] = [
    { listenClientUrls: [client] },
    { initialMembers: [member] },
    { members: 1, listenMetricsUrls: [metrics] },
  ];
  writeFileSync(join(cwd, 'app.mjs'), PROGRAM);
  // The killed workers leave their temporary directories behind.
  const env = { TMPDIR: cwd, TEMP: cwd };
  const output = await readOutput(process.execPath, ['app.mjs', JSON.stringify(starts)], { cwd, env });
  assert.deepEqual(
    output.trim().split('\n'),
    ['started', 'KVORUM_ADDRESS_IN_USE'].map(outcome => starts.map(() => outcome).join(' ')),
  );
});
