/**
 * Thousands of calls on one gRPC C core connection wait, time out or are canceled immediately. As with etcd, other
 * calls on the connection must be unaffected.
 */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { readOutput } from '../../support/command.js';
import { requireEtcd } from '../../support/etcd.js';
import { packageRoot } from '../../support/package-root.js';
import { requirePython } from '../../support/peers.js';
import { startSubject } from '../../support/subject.js';
import { SLOW_STEP_TIMEOUT_MS } from '../../support/timeouts.js';

const program = join(packageRoot, 'test', 'host', 'grpc', 'python', 'one_connection.py');

test('calls abandoned by a C core client do not affect its connection', async t => {
  const python = requirePython(t);
  if (python === undefined || (await requireEtcd(t)) === undefined) return;
  const outputs: string[] = [];
  for (const family of ['etcd', 'kvorum'] as const) {
    const subject = await startSubject(family, { members: 1 });
    try {
      outputs.push(
        await readOutput(python, ['-B', program, subject.endpoints[0]!], { timeoutMs: SLOW_STEP_TIMEOUT_MS }),
      );
    } finally {
      await subject.stop();
    }
  }
  assert.equal(outputs[0]!.match(/the watch sees/g)?.length, 3, outputs[0]);
  assert.equal(outputs[1], outputs[0]);
});
