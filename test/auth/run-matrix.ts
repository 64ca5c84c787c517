/**
 * The permission matrix: users × ranges × every call (matrix.ts), run against a real etcd and kvorum. Every response
 * must have the same code and message, or be a known difference.
 */
import assert from 'node:assert/strict';
import type { TestContext } from 'node:test';
import { calls } from '../support/calls.js';
import { requireEtcd } from '../support/etcd.js';
import { requireEvents } from '../support/required-events.js';
import { singleSeed } from '../support/seeds.js';
import {
  ACTORS,
  COMPACTION_PROBES,
  createUsersAndRoles,
  DISRUPTIVE_PROBES,
  type Probe,
  probesFor,
  resetData,
} from './matrix.js';
import { type Request, ServerGroup } from './server-group.js';

const ADMINISTRATORS = ['root', 'deputy'];
const REPORTED_DIFFERENCES_MAX = 40;

/** Makes the calls of each of `actors`, and fails with the differences. */
export async function runMatrix(t: TestContext, actors: readonly string[]): Promise<void> {
  const seed = singleSeed(t);
  if ((await requireEtcd(t)) === undefined) return;
  await using servers = await ServerGroup.start();
  await createUsersAndRoles(servers);
  // With auth disabled, no call is checked, even with an invalid token.
  servers.setTokens('anybody', 'XXXXXXXXXXXXXXXX.7');
  for (const [call, request] of probesFor('deleted', await resetData(servers), seed)) {
    if (!isAboutRoot(request)) await servers.send('anybody', call, request);
  }
  await enableAuth(servers);
  const covered = requireEvents(t, [...calls.keys()]);
  for (const name of actors) {
    await servers.login('root');
    const leaderKeys = await resetData(servers);
    await ACTORS[name]!(servers);
    const extraProbes = [...COMPACTION_PROBES, ...(ADMINISTRATORS.includes(name) ? [] : DISRUPTIVE_PROBES)];
    const last: Probe = ['AuthDisable', {}];
    for (const [call, request] of [...probesFor(name, leaderKeys, seed), ...extraProbes, last]) {
      covered.count(call);
      await servers.send(name, call, request);
    }
    await enableAuth(servers);
  }
  t.diagnostic(`${servers.requestCount} calls`);
  for (const [known, count] of servers.known) t.diagnostic(`known difference "${known}": ${count} times`);
  const { length } = servers.differences;
  assert.equal(
    length,
    0,
    `${length} differences:\n${servers.differences.slice(0, REPORTED_DIFFERENCES_MAX).join('\n')}`,
  );
}

/** Enables auth. If it is already enabled, the unauthenticated request is rejected, which is fine. */
async function enableAuth(servers: ServerGroup): Promise<void> {
  for (const { text } of await servers.send('', 'AuthEnable', {})) {
    assert.ok(text === '' || text === 'etcdserver: user name is empty', text);
  }
}

/** With auth disabled, root can be deleted, and auth could then not be enabled again. */
function isAboutRoot(request: Request): boolean {
  return typeof request !== 'function' && (request.name === 'root' || request.role === 'root');
}
