/**
 * Toggles auth, roles, permissions and users and changes passwords on three members under load, while one member is
 * killed and restarted. No unauthorized call may be served and no authorized call denied, watches must be canceled, and
 * all members must end with the same data, users and roles.
 */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import type { Cluster } from 'kvorum';
import { Prng } from '../../src/base/prng.js';
import type { CallName } from '../support/calls.js';
import { startTestCluster } from '../support/cluster.js';
import type { Message } from '../support/messages.js';
import { requireEvents } from '../support/required-events.js';
import { singleSeed } from '../support/seeds.js';
import { withDeadline } from '../support/wait.js';
import { PermissionOracle, type State } from './permission-oracle.js';
import { PASSWORD_USER, Principal, passwordOf, publishNews, runWatcher, runWorker, Workload } from './workload.js';

const ROUNDS = 1;
const USERS = ['steady', 'member', 'permitted', 'deleted', PASSWORD_USER];
/** The index of the member that is killed and restarted. */
const RESTARTED_MEMBER = 2;
const ATTEMPTS_MAX = 100;
const CALLS_BETWEEN_CHANGES = 80;

test('authorization stays correct while permissions change under load and a member restarts', async t => {
  const cluster = await startTestCluster(t, { bcryptCost: 4 });
  // No election follows the kill of a follower.
  await cluster.moveLeader(cluster.members[0]!);
  const prng = new Prng(singleSeed(t));
  const endpoints = cluster.endpoints.map(url => url.replace('http://', ''));
  const oracle = new PermissionOracle({ enabled: false, allowed: new Set(USERS), password: 0 });
  const workload = new Workload(oracle, prng, endpoints);
  t.after(() => workload.stop());
  const administrator = new Administrator(workload, endpoints);
  await administrator.build();
  const working = USERS.flatMap(user => [0, 1].map(number => runWorker(workload, user, number)));
  const publishing = publishNews(workload);
  const watching = ['member', 'permitted', 'deleted', 'nobody'].map(user => runWatcher(workload, user));
  const changes = await change(workload, administrator, cluster);
  await administrator.end();
  workload.stop();
  await Promise.all([...working, publishing]);
  // Check before awaiting the watchers, which would hang if their watches were not canceled.
  assert.deepEqual(workload.violations.slice(0, 20), []);
  const seen = await withDeadline(Promise.all(watching), 'the server to cancel the watches');
  t.diagnostic(`${changes} changes; news seen: ${seen}; responses: ${JSON.stringify([...workload.responses])}`);
  assert.deepEqual(workload.violations.slice(0, 20), []);
  for (const [i, count] of seen.entries()) assert.ok(count > 0, `watcher ${i} received events`);
  await verify(t, workload, administrator);
});

/** Changes permissions in random order and returns the number of changes. */
async function change(workload: Workload, administrator: Administrator, cluster: Cluster): Promise<number> {
  const kinds = [
    () => administrator.toggleRole(),
    () => administrator.togglePermission(),
    () => replaceUser(workload, administrator),
    () => administrator.changePassword(),
    () => administrator.toggleAuth(),
  ];
  let changes = 0;
  for (let round = 0; round < ROUNDS; round++) {
    for (const kind of shuffled(kinds, workload.prng)) {
      await kind();
      await workload.waitForCalls(CALLS_BETWEEN_CHANGES);
      changes++;
    }
    await cluster.members[RESTARTED_MEMBER]!.kill();
    await administrator.toggleRole();
    await replaceUser(workload, administrator);
    await cluster.members[RESTARTED_MEMBER]!.start();
    await workload.waitForCalls(CALLS_BETWEEN_CHANGES);
    changes += 2;
  }
  return changes;
}

/** Deletes a user and creates it again. The old tokens must not be valid for the new user. */
async function replaceUser(workload: Workload, administrator: Administrator): Promise<void> {
  await administrator.toggleUser();
  await workload.waitForCalls(CALLS_BETWEEN_CHANGES);
  await administrator.toggleUser();
  await workload.waitForCalls(CALLS_BETWEEN_CHANGES);
}

function shuffled<T>(items: readonly T[], prng: Prng): T[] {
  const keyed = items.map(item => [prng.nextUint32(), item] as const);
  return keyed.sort(([a], [b]) => a - b).map(([, item]) => item);
}

/** Applies changes one at a time through members that are not restarted, and retries each until it is acknowledged. */
class Administrator {
  readonly #oracle: PermissionOracle;
  readonly #principals: readonly Principal[];

  constructor(workload: Workload, endpoints: readonly string[]) {
    this.#oracle = workload.oracle;
    const others = endpoints.filter((_, i) => i !== RESTARTED_MEMBER);
    // Use a separate Workload, so that these calls do not count as load.
    this.#principals = others.map(
      endpoint => new Principal(new Workload(workload.oracle, workload.prng, [endpoint]), 'root'),
    );
  }

  async build(): Promise<void> {
    await this.#sendUntilAcknowledged('UserAdd', { name: 'root', password: passwordOf('root', 0) });
    await this.#sendUntilAcknowledged('UserGrantRole', { user: 'root', role: 'root' });
    for (const user of USERS) {
      await this.#sendUntilAcknowledged('RoleAdd', { name: user });
      for (const prefix of [user, 'news'])
        await this.#sendUntilAcknowledged('RoleGrantPermission', { name: user, perm: range(prefix) });
      await this.#sendUntilAcknowledged('UserAdd', { name: user, password: passwordOf(user, 0) });
      await this.#sendUntilAcknowledged('UserGrantRole', { user, role: user });
    }
    await this.toggleAuth();
  }

  async toggleAuth(): Promise<void> {
    const { enabled } = this.#oracle.latest;
    // Disabling auth drops all tokens, and nothing issued while it is disabled is valid after it is enabled again.
    const done = this.#oracle.change({ ...this.#oracle.latest, enabled: !enabled }, () => enabled);
    await this.#sendUntilAcknowledged(enabled ? 'AuthDisable' : 'AuthEnable', {});
    done();
  }

  toggleRole(): Promise<void> {
    return this.#toggle('member', granted =>
      granted
        ? [['UserRevokeRole', { name: 'member', role: 'member' }]]
        : [['UserGrantRole', { user: 'member', role: 'member' }]],
    );
  }

  togglePermission(): Promise<void> {
    const ranges = ['permitted', 'news'].map(range);
    return this.#toggle('permitted', granted =>
      granted
        ? ranges.map(({ key, range_end }) => ['RoleRevokePermission', { role: 'permitted', key, range_end }])
        : ranges.map(perm => ['RoleGrantPermission', { name: 'permitted', perm }]),
    );
  }

  toggleUser(): Promise<void> {
    const name = 'deleted';
    return this.#toggle(
      name,
      exists =>
        exists
          ? [['UserDelete', { name }]]
          : [
              ['UserAdd', { name, password: passwordOf(name, 0) }],
              ['UserGrantRole', { user: name, role: name }],
            ],
      user => user === name,
    );
  }

  async changePassword(): Promise<void> {
    const password = this.#oracle.latest.password + 1;
    const done = this.#oracle.change({ ...this.#oracle.latest, password }, user => user === PASSWORD_USER);
    await this.#sendUntilAcknowledged('UserChangePassword', {
      name: PASSWORD_USER,
      password: passwordOf(PASSWORD_USER, password),
    });
    done();
  }

  /** Enables auth and revokes the permissions of all watchers. */
  async end(): Promise<void> {
    if (!this.#oracle.latest.enabled) await this.toggleAuth();
    if (this.#oracle.latest.allowed.has('member')) await this.toggleRole();
    if (this.#oracle.latest.allowed.has('permitted')) await this.togglePermission();
    if (this.#oracle.latest.allowed.has('deleted')) await this.toggleUser();
  }

  /** Sends a request as root and retries until it gets a response. */
  async send(call: CallName, request: Message): Promise<Message> {
    return this.#sendUntilAcknowledged(call, request);
  }

  async #toggle(
    user: string,
    callsFor: (allowed: boolean) => readonly (readonly [CallName, Message])[],
    invalidates?: (user: string) => boolean,
  ): Promise<void> {
    const allowed = new Set(this.#oracle.latest.allowed);
    const had = allowed.delete(user);
    if (!had) allowed.add(user);
    const state: State = { ...this.#oracle.latest, allowed };
    const done = this.#oracle.change(state, had ? invalidates : undefined);
    for (const [call, request] of callsFor(had)) await this.#sendUntilAcknowledged(call, request);
    done();
  }

  /**
   * An attempt without a response may have succeeded. Its retry then fails with FailedPrecondition, which is accepted.
   */
  async #sendUntilAcknowledged(call: CallName, request: Message): Promise<Message> {
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      const principal = this.#principals[attempt % this.#principals.length]!;
      const [{ status, text, response }] = await principal.send(call, request);
      if (response !== undefined) return response;
      if (status === 9 && attempt > 0) return {};
      assert.ok([-1, 3, 4, 14, 16].includes(status), `${call}: ${status} ${text}`);
      if (status === 3 || status === 16) await principal.login(0);
    }
    assert.fail(`${call} was not acknowledged in ${ATTEMPTS_MAX} attempts`);
  }
}

function range(prefix: string): Record<'key' | 'range_end', Buffer> & { permType: number } {
  return { permType: 2, key: Buffer.from(`${prefix}/`), range_end: Buffer.from(`${prefix}0`) };
}

/** Asserts that the store has every acknowledged write and no rejected one, and is identical on all members. */
async function verify(t: TestContext, workload: Workload, administrator: Administrator): Promise<void> {
  const everything = { key: Buffer.from([0]), range_end: Buffer.from([0]), keys_only: true };
  const { kvs, header } = await administrator.send('Range', everything);
  const stored = new Set((kvs as readonly Message[]).map(({ key }) => String(key)));
  const events = requireEvents(t, ['writes served', 'writes rejected']);
  for (const [key, expected] of workload.keys) {
    if (expected === undefined) continue;
    assert.equal(stored.has(key), expected, `${key} ${expected ? 'was lost' : 'was rejected but stored'}`);
    events.count(expected ? 'writes served' : 'writes rejected');
  }
  const { revision } = header as Message;
  const hashes: unknown[] = [];
  for (const endpoint of workload.endpoints) {
    const principal = new Principal(new Workload(workload.oracle, workload.prng, [endpoint]), 'root');
    await principal.login(0);
    // A linearizable read ensures that the member has applied everything.
    const [current] = await principal.send('Range', { key: Buffer.from('news/0') });
    assert.equal(current.status, 0, current.text);
    const [hash] = await principal.send('Hash', {});
    const [hashKv] = await principal.send('HashKV', { revision: revision as bigint });
    assert.deepEqual([hash.status, hashKv.status], [0, 0], 'root may request the hashes');
    hashes.push([hash.response?.hash, hashKv.response?.hash]);
    principal.close();
  }

  for (const hash of hashes) assert.deepEqual(hash, hashes[0], 'the same data, users and roles on all members');
}
