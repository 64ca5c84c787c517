/**
 * `kvorum move-out --live`: nothing acknowledged is missing at the switch, nothing deleted is there, whatever breaks in
 * between; and what belongs to others is left alone.
 */
import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { type TestContext, test } from 'node:test';
import { connect, type EtcdClient, startCluster } from 'kvorum';
import { certificates } from '../../support/certificates.js';
import { startTestCluster } from '../../support/cluster.js';
import { requireEtcd, startEtcd } from '../../support/etcd.js';
import { packageRoot } from '../../support/package-root.js';
import { environmentWithout } from '../../support/server-process.js';

const command = join(packageRoot, 'dist', 'lib', 'src', 'cli', 'main.js');
const everything = { prefix: '' } as const;

test('writers go on while the mirror is killed and the target is away; then the switch', async t => {
  if ((await requireEtcd(t, '3.4')) === undefined) return;
  const cluster = await startTestCluster(t);
  const source = cluster.client();
  const etcd = await startEtcd({ members: 1, version: '3.4' });
  t.after(() => etcd.stop());
  const target = connect({ endpoints: etcd.endpoints });
  t.after(() => target.close());
  const kept = await source.lease({ ttlSeconds: 60 });
  await source.put('kept', 'alive', { lease: kept });
  const ended = await source.leaseGrant({ ttlSeconds: 600 });
  await source.put('ended', 'gone soon', { lease: ended.id });

  const writers = new Writers(source);
  let mirror = await Mirror.start(t, cluster.endpoints, etcd.endpoints);
  await mirror.says(/^up to date|behind/);
  await writers.wrote(200);
  await mirror.kill();
  await writers.wrote(200);
  await source.delete({ prefix: 'range/' });
  mirror = await Mirror.start(t, cluster.endpoints, etcd.endpoints);
  await mirror.says(/^up to date|behind/);
  await etcd.kill(0);
  await writers.wrote(200);
  await mirror.says(/^waiting: /);
  await source.leaseRevoke(ended);
  await etcd.restart(0);
  await writers.wrote(200);
  await writers.end();
  assert.equal(await mirror.end(), 0, mirror.lines.join('\n'));

  assert.deepEqual(await contentOf(target), await contentOf(source));
  const { value, lease } = (await target.get('kept')) ?? {};
  assert.deepEqual([value, lease], ['alive', kept.id]);
  assert.deepEqual(await target.leases(), [kept.id]);
  assert.equal((await target.leaseTimeToLive(kept))?.grantedTtlSeconds, 60);
});

test('over TLS on both sides, while both histories are compacted', async t => {
  const { ca, of } = await certificates();
  const tls = { certFile: of.server.certFile, keyFile: of.server.keyFile };
  const [old, next] = await Promise.all([
    startCluster({ members: 1, logLevel: 'silent', tls }),
    startCluster({ members: 1, logLevel: 'silent', token: 'next', tls: { ...tls, trustedCaFile: ca.certFile } }),
  ]);
  t.after(() => Promise.all([old.close(), next.close()]));
  const [source, target] = [old.client(), next.client()];
  const writers = new Writers(source);
  await writers.wrote(100);
  const { certFile, keyFile } = of.client;
  const flags = ['--cacert', ca.certFile, '--to-cacert', ca.certFile, '--to-cert', certFile, '--to-key', keyFile];
  const mirror = await Mirror.start(t, old.endpoints, next.endpoints, flags);
  await mirror.says(/^up to date|behind/);
  for (let round = 0; round < 5; round += 1) {
    await writers.wrote(200);
    for (const client of [source, target]) await client.compact((await client.getAll('a')).revision);
  }
  // What was written while nobody looked is gone from the history when the mirror goes on.
  mirror.pause();
  await writers.wrote(500);
  await source.compact((await source.getAll('a')).revision);
  mirror.resume();
  await writers.wrote(200);
  await writers.end();
  assert.equal(await mirror.end(), 0, mirror.lines.join('\n'));
  assert.deepEqual(await contentOf(target), await contentOf(source));
});

test('what others have written is left alone, unless it is to be written over', async t => {
  const [old, next] = await Promise.all([
    startCluster({ members: 1, logLevel: 'silent' }),
    startCluster({ members: 1, logLevel: 'silent', token: 'next' }),
  ]);
  t.after(() => Promise.all([old.close(), next.close()]));
  await old.client().put('a', 'old');
  await next.client().put('b', 'its own');
  const start = (...flags: string[]) => Mirror.start(t, old.endpoints, next.endpoints, flags);

  const refused = await start();
  await refused.says(/--to has data that do not come from this cluster; --overwrite/);
  assert.equal(await refused.exit, 1);
  assert.equal((await next.client().get('b'))?.value, 'its own');

  const taken = await start('--overwrite');
  await taken.says(/^up to date/);
  assert.deepEqual([(await next.client().get('a'))?.value, await next.client().get('b')], ['old', undefined]);
  // A client that has moved already.
  await next.client().put('a', 'new');
  await old.client().put('a', 'late');
  await taken.says(/somebody else writes to --to/);
  assert.equal(await taken.exit, 1);
  const again = await start();
  await again.says(/somebody else writes to --to/);
  assert.equal((await next.client().get('a'))?.value, 'new');

  const itself = await Mirror.start(t, old.endpoints, old.endpoints);
  await itself.says(/--to is the cluster that --endpoints names/);
});

/** Three that put and delete, each its own keys, and transactions of two keys. */
class Writers {
  readonly #client: EtcdClient;
  readonly #done: Promise<unknown>;
  #count = 0;
  #isOver = false;
  #waiting: { count: number; resolve: () => void }[] = [];

  constructor(client: EtcdClient) {
    this.#client = client;
    this.#done = Promise.all(['a', 'b', 'range'].map(name => this.#write(name)));
  }

  /** Resolves when so many writes more were acknowledged. */
  wrote(count: number): Promise<void> {
    return new Promise(resolve => this.#waiting.push({ count: this.#count + count, resolve }));
  }

  async end(): Promise<void> {
    this.#isOver = true;
    await this.#done;
  }

  async #write(name: string): Promise<void> {
    for (let at = 0; !this.#isOver; at++) {
      const key = `${name}/${at % 97}`;
      if (at % 5 === 4) await this.#client.delete(key);
      else if (at % 5 === 3) {
        const success = [{ put: key, value: `${at}` } as const, { delete: `${name}/${(at + 50) % 97}` } as const];
        await this.#client.txn({ success });
      } else await this.#client.put(key, `${at}`);
      this.#count += 1;
      for (const { resolve } of this.#waiting.filter(({ count }) => count <= this.#count)) resolve();
      this.#waiting = this.#waiting.filter(({ count }) => count > this.#count);
    }
  }
}

/** The command in a process of its own. */
class Mirror {
  readonly lines: string[] = [];
  readonly exit: Promise<number | null>;
  readonly #process: ChildProcess;
  #heard = 0;
  #wake: () => void = () => {};

  private constructor(child: ChildProcess) {
    this.#process = child;
    this.exit = once(child, 'close').then(([code]) => {
      this.#wake();
      return code as number | null;
    });
    createInterface({ input: child.stderr as NodeJS.ReadableStream }).on('line', line => {
      this.lines.push(line);
      this.#wake();
    });
  }

  static async start(
    t: TestContext,
    from: readonly string[],
    to: readonly string[],
    flags: readonly string[] = [],
  ): Promise<Mirror> {
    const args = [command, 'move-out', '--live', '--endpoints', from.join(','), '--to', to.join(','), ...flags];
    const env = environmentWithout('ETCDCTL_');
    const child = spawn(process.execPath, args, { stdio: ['ignore', 'ignore', 'pipe'], env });
    t.after(() => child.kill('SIGKILL'));
    return new Mirror(child);
  }

  /** Resolves at the next line of that kind. */
  async says(words: RegExp): Promise<void> {
    for (;;) {
      const at = this.lines.findIndex((line, index) => index >= this.#heard && words.test(line));
      if (at !== -1) {
        this.#heard = at + 1;
        return;
      }
      assert.equal(this.#process.exitCode, null, `ended without ${words}:\n${this.lines.join('\n')}`);
      await new Promise<void>(resolve => {
        this.#wake = resolve;
      });
    }
  }

  pause(): void {
    this.#process.kill('SIGSTOP');
  }

  resume(): void {
    this.#process.kill('SIGCONT');
  }

  async kill(): Promise<void> {
    this.#process.kill('SIGKILL');
    await this.exit;
  }

  /** Ctrl-C; its exit code. */
  async end(): Promise<number | null> {
    this.#process.kill('SIGINT');
    return await this.exit;
  }
}

/** Keys, values and leases. */
async function contentOf(client: EtcdClient): Promise<[string, string, bigint][]> {
  const { kvs } = await client.getAll(everything);
  return kvs.map(({ key, value, lease }) => [key, value, lease]);
}
