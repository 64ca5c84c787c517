/**
 * `kvorum migrate --live`: despite faults, the target has every acknowledged write and no deleted key at the cutover,
 * and other clients' data is left alone.
 */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { connect, type EtcdClient, startCluster } from 'kvorum';
import { listLeases } from '../../../src/cli/migrate/live/lease-list.js';
import { certificates } from '../../support/certificates.js';
import { startTestCluster } from '../../support/cluster.js';
import { type RunningCommand, startKvorum } from '../../support/command.js';
import { requireEtcd, startEtcd } from '../../support/etcd.js';
import { withDeadline } from '../../support/wait.js';
import { assertSameContent, connectFor, mirrorOnce, startSingle } from './mirror-support.js';

const everything = { prefix: '' } as const;

test('migrate --live loses no concurrent write when it is killed and when the target restarts', async t => {
  if ((await requireEtcd(t)) === undefined) return;
  const cluster = await startTestCluster(t);
  const source = cluster.client();
  const etcd = await startEtcd({ members: 1 });
  t.after(() => etcd.stop());
  const target = connect({ endpoints: etcd.endpoints });
  t.after(() => target.close());
  const kept = await source.lease({ ttlSeconds: 120 });
  await source.put('kept', 'alive', { lease: kept });
  const ended = await source.leaseGrant({ ttlSeconds: 600 });
  await source.put('ended', 'gone soon', { lease: ended.id });

  const writers = new Writers(source);
  let mirror = new Mirror(t, cluster.endpoints, etcd.endpoints);
  await mirror.logs(/^up to date|behind/);
  await writers.waitForWrites(200);
  await mirror.command.stop();
  await writers.waitForWrites(200);
  await source.delete({ prefix: 'range/' });
  mirror = new Mirror(t, cluster.endpoints, etcd.endpoints);
  await mirror.logs(/^up to date|behind/);
  await etcd.kill(0);
  await writers.waitForWrites(200);
  await mirror.logs(/^waiting: /);
  await source.leaseRevoke(ended);
  await etcd.restart(0);
  await writers.waitForWrites(200);
  await writers.end();
  assert.equal((await mirror.command.stop('SIGINT')).code, 0, mirror.command.stderr);

  assert.deepEqual(await contentOf(target), await contentOf(source));
  const { value, lease } = (await target.get('kept')) ?? {};
  assert.deepEqual([value, lease], ['alive', kept.id]);
  assert.deepEqual(await target.leases(), [kept.id]);
  assert.equal((await target.leaseTimeToLive(kept))?.grantedTtlSeconds, 120);
});

test('migrate --live works with TLS on both sides while both histories are compacted', async t => {
  const { ca, of } = await certificates();
  const tls = { certFile: of.server.certFile, keyFile: of.server.keyFile };
  const [old, next] = await Promise.all([
    startCluster({ members: 1, logLevel: 'silent', tls }),
    startCluster({ members: 1, logLevel: 'silent', token: 'next', tls: { ...tls, trustedCaFile: ca.certFile } }),
  ]);
  t.after(() => Promise.all([old.close(), next.close()]));
  const [source, target] = [old.client(), next.client()];
  const writers = new Writers(source);
  await writers.waitForWrites(100);
  const { certFile, keyFile } = of.client;
  const flags = ['--cacert', ca.certFile, '--to-cacert', ca.certFile, '--to-cert', certFile, '--to-key', keyFile];
  const mirror = new Mirror(t, old.endpoints, next.endpoints, flags);
  await mirror.logs(/^up to date|behind/);
  for (let round = 0; round < 5; round += 1) {
    await writers.waitForWrites(200);
    for (const client of [source, target]) await client.compact((await client.getAll('a')).revision);
  }
  // The writes during the pause are compacted before the mirror resumes.
  mirror.command.kill('SIGSTOP');
  await writers.waitForWrites(500);
  await source.compact((await source.getAll('a')).revision);
  mirror.command.kill('SIGCONT');
  await writers.waitForWrites(200);
  await writers.end();
  assert.equal((await mirror.command.stop('SIGINT')).code, 0, mirror.command.stderr);
  assert.deepEqual(await contentOf(target), await contentOf(source));
});

test("migrate --live leaves other clients' data at the target alone, unless --overwrite is given", async t => {
  const [old, next] = await Promise.all([
    startCluster({ members: 1, logLevel: 'silent' }),
    startCluster({ members: 1, logLevel: 'silent', token: 'next' }),
  ]);
  t.after(() => Promise.all([old.close(), next.close()]));
  await old.client().put('a', 'old');
  await next.client().put('b', 'its own');
  const start = (...flags: string[]) => new Mirror(t, old.endpoints, next.endpoints, flags);

  const rejected = start();
  await rejected.logs(/--to has data that does not come from this cluster; use --overwrite/);
  assert.equal((await rejected.command.waitForExit()).code, 1);
  assert.equal((await next.client().get('b'))?.value, 'its own');

  const taken = start('--overwrite');
  await taken.logs(/^up to date/);
  assert.deepEqual([(await next.client().get('a'))?.value, await next.client().get('b')], ['old', undefined]);
  // Simulate a client that has already moved.
  await next.client().put('a', 'new');
  await old.client().put('a', 'late');
  await taken.logs(/another client has written to --to/);
  assert.equal((await taken.command.waitForExit()).code, 1);
  const again = start();
  await again.logs(/another client has written to --to/);
  assert.equal((await next.client().get('a'))?.value, 'new');

  const itself = new Mirror(t, old.endpoints, old.endpoints);
  await itself.logs(/--to and --endpoints are the same cluster/);
});

test('migrate --live copies between separate clusters that have the same id', async t => {
  const [{ client: source }, { client: target }] = await Promise.all([startSingle(t), startSingle(t)]);
  assert.equal((await source.status()).clusterId, (await target.status()).clusterId);
  await source.put('a', 'v');
  await mirrorOnce({ source, target });
  await assertSameContent(source, target);
});

test('migrate --live rejects two members of one cluster, and leaves no key or lease there', async t => {
  const { endpoints } = await startTestCluster(t);
  const [source, target] = [connectFor(t, endpoints.slice(0, 1)), connectFor(t, endpoints.slice(1))];
  await assert.rejects(mirrorOnce({ source, target, mayOverwrite: true }), { code: 'KVORUM_INVALID_OPTION' });
  assert.equal((await source.getAll(everything)).revision, 1);
  assert.deepEqual([...(await listLeases(source))], []);
});

/** Three concurrent writers that run puts, deletes and two-key transactions on separate prefixes. */
class Writers {
  readonly #client: EtcdClient;
  readonly #done: Promise<unknown>;
  #count = 0;
  #isStopped = false;
  #waiting: { count: number; resolve: () => void }[] = [];

  constructor(client: EtcdClient) {
    this.#client = client;
    this.#done = Promise.all(['a', 'b', 'range'].map(name => this.#write(name)));
  }

  /** Resolves when `count` more writes have been acknowledged. */
  waitForWrites(count: number): Promise<void> {
    const written = new Promise<void>(resolve => this.#waiting.push({ count: this.#count + count, resolve }));
    return withDeadline(written, () => `${count} more writes, with ${this.#count} in total`);
  }

  async end(): Promise<void> {
    this.#isStopped = true;
    await this.#done;
  }

  async #write(name: string): Promise<void> {
    for (let at = 0; !this.#isStopped; at++) {
      const key = `${name}/${at % 97}`;
      if (at % 5 === 4) await this.#client.delete(key);
      else if (at % 5 === 3) {
        const success = [{ put: key, value: `${at}` } as const, { delete: `${name}/${(at + 50) % 97}` } as const];
        await this.#client.txn({ success });
      } else await this.#client.put(key, `${at}`);
      this.#count += 1;
      // Full speed is needed only while the test counts writes.
      if (this.#waiting.length === 0) await delay(20);
      for (const { resolve } of this.#waiting.filter(({ count }) => count <= this.#count)) resolve();
      this.#waiting = this.#waiting.filter(({ count }) => count > this.#count);
    }
  }
}

/** Runs `migrate --live` in a child process. */
class Mirror {
  readonly command: RunningCommand;
  #nextLine = 0;

  constructor(t: TestContext, from: readonly string[], to: readonly string[], flags: readonly string[] = []) {
    this.command = startKvorum(t, ['migrate', '--live', '--endpoints', from.join(), '--to', to.join(), ...flags]);
  }

  /** Resolves at the next log line that matches. */
  async logs(pattern: RegExp): Promise<void> {
    const find = () =>
      this.command.stderr.split('\n').findIndex((line, at) => at >= this.#nextLine && pattern.test(line)) + 1;
    this.#nextLine = await this.command.waitFor(`a line with ${pattern}`, find);
  }
}

/** Returns all keys with their values and leases. */
async function contentOf(client: EtcdClient): Promise<[string, string, bigint][]> {
  const { kvs } = await client.getAll(everything);
  return kvs.map(({ key, value, lease }) => [key, value, lease]);
}
