/**
 * Runs unmodified Python programs for etcd (test/interop/python): one uses the package etcd3 (gRPC's C core), the
 * other etcd3gw (the JSON gateway). Their output must be the same for every server. They print no ids, times or sizes.
 */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { readOutput } from '../support/command.js';
import type { Family } from '../support/differential.js';
import { requireEtcd } from '../support/etcd.js';
import { packageRoot } from '../support/package-root.js';
import { requirePython } from '../support/peers.js';
import { startSubject } from '../support/subject.js';

const REFERENCE: Family = 'etcd';
const COMPARED: readonly Family[] = ['kvorum'];

test('Python programs print the same with every server', { concurrency: true }, async t => {
  const python = requirePython(t);
  if (python === undefined) return;
  if ((await requireEtcd(t)) === undefined) return;
  const scripts = ['grpc_client.py', 'gateway_client.py'].map(script =>
    t.test(script, async () => {
      const transcripts = [REFERENCE, ...COMPARED].map(family => transcript(python, script, family));
      const [expected, ...others] = await Promise.all(transcripts);
      for (const [i, lines] of others.entries()) assert.deepEqual(lines, expected, `${COMPARED[i]} and ${REFERENCE}`);
    }),
  );
  await Promise.all(scripts);
});

/** Returns the script's output for a new single-member cluster, in which all servers have the same revisions. */
async function transcript(python: string, script: string, family: Family): Promise<string[]> {
  const subject = await startSubject(family, { members: 1 });
  try {
    const path = join(packageRoot, 'test', 'interop', 'python', script);
    const [host, port] = subject.endpoints[0]!.split(':') as [string, string];
    return (await readOutput(python, ['-B', path, host, port])).split('\n');
  } catch (cause) {
    throw new Error(`${script} failed with ${family}`, { cause });
  } finally {
    await subject.stop();
  }
}
