/** The error for an invalid option has the line of the application that has passed it. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { connect, startCluster } from 'kvorum';
import { startKubernetes } from 'kvorum/kubernetes';
import { simulate } from 'kvorum/simulator';
import { startTestCluster } from '../support/cluster.js';
import { temporaryDirectory } from '../support/directory.js';

test("the stack of an invalid option's error reaches the caller, at every entry point", async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  const nest = (depth: number): never =>
    (depth === 0 ? { put: 'a', value: 'b', unknown: 1 } : { txn: { success: [nest(depth - 1)] } }) as never;
  const calls: (() => unknown)[] = [
    () => startCluster({ members: 0 }),
    () => startCluster({ tls: { unknown: 1 } as never }),
    () => startCluster({ initialMembers: [{ unknown: 1 } as never] }),
    () => startCluster({ listenClientUrls: ['x'] }),
    () => startCluster({ dataDir: temporaryDirectory(t), reuse: true, authToken: 'x' }),
    () => startKubernetes({ manifests: [1 as never] }),
    () => simulate({ seed: 1, members: 0 }, () => {}),
    () => connect({ endpoints: ['ftp://x'] }),
    () => cluster.addMember({ name: 1 as never }),
    () => cluster.inject({ method: [1 as never] }),
    () => cluster.client().txn({ success: [nest(3)] }),
  ];
  const { stackTraceLimit } = Error;
  for (const call of calls) {
    const application = async (): Promise<void> => void (await call());
    await assert.rejects(application, { code: 'KVORUM_INVALID_OPTION', stack: /\bapplication \(/ }, String(call));
  }
  assert.equal(Error.stackTraceLimit, stackTraceLimit);
});
