/** Cancels the host's side of a Snapshot call at each of its steps, with a real member and a real task thread. */
import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import { readlink } from 'node:fs/promises';
import { test } from 'node:test';
import { EMPTY_BYTES } from '../../../src/base/bytes.js';
import { openSnapshot } from '../../../src/host/api/snapshot.js';
import type { MemberSupervisor } from '../../../src/host/cluster/supervisor.js';
import { SERVER_CONTEXT } from '../../../src/host/member/call.js';
import type { MemberPort } from '../../../src/host/member/port.js';
import { GrpcCode } from '../../../src/wire/errors.js';
import { leaderOf, startTestCluster } from '../../support/cluster.js';
import { needsLinux } from '../../support/platform.js';
import { eventually, withDeadline } from '../../support/wait.js';

/** Resolves to the call's status. The steps are the request, each credit for the member, and each response. */
function cancelAfter(port: MemberPort, steps: number): Promise<number> {
  return new Promise(end => {
    let stepsLeft = steps;
    const step = (): void => {
      if (stepsLeft-- === 0) listener.cancel('client');
      else if (stepsLeft >= 0) listener.drain?.();
    };
    const sendMessage = (): boolean => {
      queueMicrotask(step);
      return false;
    };
    const observed: Partial<MemberPort> = {
      directory: port.directory,
      checkDirectory: port.checkDirectory,
      openStream: port.openStream.bind(port),
      cancel: port.cancel.bind(port),
      credit(id, bytes) {
        port.credit(id, bytes);
        queueMicrotask(step);
      },
    };
    const listener = openSnapshot({ sendMessage, end }, observed as MemberPort, SERVER_CONTEXT);
    listener.message(EMPTY_BYTES);
    step();
  });
}

async function findOpenSpools(): Promise<string[]> {
  const links = readdirSync('/proc/self/fd').map(name => readlink(`/proc/self/fd/${name}`).catch(() => ''));
  return (await Promise.all(links)).filter(path => path.includes('.spool'));
}

test('a Snapshot call that is canceled at any step leaves no file or view', needsLinux('reads /proc'), async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  const { port } = (leaderOf(cluster) as MemberSupervisor).handle;
  // More than the member may send without further credit.
  for (let key = 0; key < 16; key += 1) await cluster.client().put(`${key}`, 'x'.repeat(100_000));
  for (let steps = 0; ; steps += 1) {
    const code = await withDeadline(cancelAfter(port, steps), `the call with ${steps} steps`);
    assert.ok(!readdirSync(port.directory).some(name => name.endsWith('.spool')), `a file is left at step ${steps}`);
    if (code === GrpcCode.Ok) break;
    assert.equal(code, GrpcCode.Canceled);
  }
  await eventually(findOpenSpools, paths => paths.length === 0);
  // An open view would keep the replaced state.
  await cluster.client().defragment();
  await eventually(
    () => readdirSync(port.directory),
    names => !names.includes('state-1'),
  );
});
