/** The outcome of a restore or release that the cluster stops serving, in virtual time. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { EtcdError, GrpcCode } from '../../../src/client/client.js';
import { Checkpoints } from '../../../src/host/cluster/checkpoints.js';
import { HostRequests } from '../../../src/host/cluster/host-requests.js';
import { decode } from '../../../src/wire/schema.js';
import { createVirtualClock } from '../../client/virtual-clock.js';

const TIMEOUT = new EtcdError(GrpcCode.Unavailable, 'etcdserver: request timed out');

type Failure = 'no leader' | 'no response' | 'no catch-up' | 'no removal';

/** Runs `operation` on a checkpoint after which a member was added, first with `failure` and then without. */
async function failThenRepeat(operation: 'restore' | 'release', failure: Failure) {
  const { clock, advance } = createVirtualClock();
  let current: Failure | undefined;
  const failAt = async (step: Failure): Promise<void> => {
    if (current === step) throw TIMEOUT;
  };
  const topology = {
    timeoutMs: 100,
    waitForLeader: async () => (current === 'no leader' ? undefined : {}),
    keepingUpWith: () => [{ name: 'm1', running: true }],
    describeRemedy: () => '',
  };
  const requests = new HostRequests(topology as never, { clock, awaited: (work: unknown) => work } as never);
  const response = decode('kvorumpb.HostResponse', new Uint8Array());
  requests.send = () => failAt('no response').then(() => response);
  requests.confirmApplied = () => failAt('no catch-up');
  const members = [{ id: '1' }];
  const membership = { members, remove: () => failAt('no removal').then(() => members.pop()) };
  const resources = { auth: {}, bootstrap: { session: 1n } };
  const interceptor = { skipRevision() {} };
  const checkpoints = new Checkpoints(
    resources as never,
    requests as never,
    membership as never,
    interceptor as never,
    new Set(),
  );
  const checkpoint = await checkpoints.create();
  members.push({ id: '2' });
  current = failure;
  const [code] = await Promise.all([checkpoint[operation]().catch(error => error.code), advance(1_000)]);
  current = undefined;
  await checkpoint[operation]();
  return { code, members: members.length };
}

for (const operation of ['restore', 'release'] as const) {
  test(`${operation} rejects with KVORUM_NO_LEADER only if it has sent no request`, async () => {
    assert.equal((await failThenRepeat(operation, 'no leader')).code, 'KVORUM_NO_LEADER');
    assert.equal((await failThenRepeat(operation, 'no response')).code, 'KVORUM_OUTCOME_UNKNOWN');
  });
}

for (const failure of ['no catch-up', 'no removal'] as const) {
  test(`a restore with ${failure} rejects with KVORUM_OUTCOME_UNKNOWN, and a second one completes it`, async () => {
    assert.deepEqual(await failThenRepeat('restore', failure), { code: 'KVORUM_OUTCOME_UNKNOWN', members: 1 });
  });
}
