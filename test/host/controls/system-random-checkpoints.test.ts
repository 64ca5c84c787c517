/** Seeded programs of writes, compactions, incidents and restores, with checkpoints of the library, fixtures and lab. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { GrpcCode } from 'kvorum';
import { Prng } from '../../../src/base/prng.js';
import type { Checkpoint, Cluster } from '../../../src/host/cluster/cluster.js';
import { Checkpoints } from '../../../src/lab/checkpoints.js';
import { startTestLab } from '../../lab/lab-fixture.js';
import { requireEvents } from '../../support/required-events.js';
import { seeds } from '../../support/seeds.js';
import { ONE_THREAD } from '../threads.js';
import { readState } from './state.js';

const STEPS = 70;
const BRIEF = { durationMs: 1 };
const RELEASED = { code: 'KVORUM_CHECKPOINT_RELEASED' };

interface Saved {
  readonly checkpoint: Checkpoint;
  readonly state: Awaited<ReturnType<Program['read']>>;
  /** The checkpoints from which its state derives, oldest first. */
  readonly ancestors: readonly Saved[];
  /** Set if the lab owns the checkpoint. */
  readonly name: string | undefined;
  exists: boolean;
}

class Program {
  readonly #cluster: Cluster;
  readonly #client: ReturnType<Cluster['client']>;
  readonly #lab: Checkpoints;
  readonly #prng: Prng;
  readonly #events: ReturnType<typeof requireEvents>;
  readonly #saved: Saved[] = [];
  #ancestors: readonly Saved[] = [];

  constructor(cluster: Cluster, prng: Prng, events: ReturnType<typeof requireEvents>) {
    this.#cluster = cluster;
    this.#client = cluster.client();
    this.#lab = new Checkpoints(cluster);
    this.#prng = prng;
    this.#events = events;
  }

  async run(): Promise<void> {
    for (let step = 0; step < STEPS; step += 1) {
      await this.#pick([
        () => this.#change(step),
        () => this.#change(step).then(() => this.#create()),
        () => this.#change(step).then(() => this.#create()),
        () => this.#restore(this.#pick(this.#saved.slice(-4))),
        () => this.#restore(this.#pick(this.#saved.slice(-4))).then(() => this.#restoreLatestBackup()),
        () => this.#release(this.#pick(this.#saved)),
      ])?.();
      this.#checkLists();
    }
    for (const saved of this.#saved.toReversed()) await this.#restore(saved);
  }

  /** Returns the state, and the keys of every revision that is not compacted. */
  async read() {
    const { revision: current } = await this.#client.getAll({ prefix: '' });
    const history: unknown[] = [];
    for (let revision = current; revision > 0; revision -= 1) {
      const range = await this.#client.getAll({ prefix: '' }, { revision }).catch(ignoreCompacted);
      if (range === undefined) break;
      history.push(range.kvs);
    }
    return { now: await readState(this.#client), history, oldestRevision: current + 1 - history.length };
  }

  async #change(step: number): Promise<void> {
    const client = this.#client;
    const key = `key ${this.#prng.nextBelow(3)}`;
    await this.#pick<() => Promise<unknown>>([
      async () => client.put(key, `${step}`, { lease: await client.leaseGrant({ ttlSeconds: 100_000 }) }),
      () => client.put(key, `${step}`),
      () => client.delete(key),
      () => client.role.add(`role ${step}`),
      () => client.leaseGrant({ ttlSeconds: 100_000 }),
      () => this.#compact(),
      () => this.#compact(),
      () => this.#cluster.incident(this.#prng.nextBelow(2) === 0 ? 'lose-leases' : 'compact-watches'),
    ])?.();
  }

  async #compact(): Promise<void> {
    const { revision } = await this.#client.getAll({ prefix: '' });
    // A compaction at revision 1 cannot be observed.
    if (revision > 1) await this.#client.compact(revision, { physical: true }).catch(ignoreCompacted);
  }

  async #create(): Promise<void> {
    const owner = this.#pick(['library', 'fixture', ...(this.#lab.state.length < 10 ? ['lab'] : [])]);
    const name = owner === 'lab' ? (await this.#lab.take()).checkpoint : undefined;
    const checkpoint = await (name !== undefined
      ? this.#lab.restoreWith(name, async taken => taken as Checkpoint)
      : owner === 'fixture'
        ? this.#cluster.host.checkpoints.create({ isProvisional: true })
        : this.#cluster.checkpoint());
    const saved = { checkpoint, name, state: await this.read(), ancestors: this.#ancestors, exists: true };
    this.#saved.push(saved);
    this.#ancestors = [...saved.ancestors, saved];
  }

  async #release(saved: Saved | undefined): Promise<void> {
    if (saved === undefined) return;
    await (saved.name !== undefined && saved.exists ? this.#lab.release(saved.name) : saved.checkpoint.release());
    saved.exists = false;
  }

  async #restore(saved: Saved | undefined): Promise<void> {
    if (saved === undefined) return;
    const { checkpoint, name } = saved;
    if (!saved.exists) {
      // An incident that began its outage would not end.
      await assert.rejects(this.#cluster.incident('restore-backup', { checkpoint, durationMs: 3_600_000 }), RELEASED);
      return await assert.rejects(checkpoint.restore(), RELEASED);
    }
    if (!this.#ancestors.includes(saved)) this.#events.count('restores of an undone checkpoint');
    await (name === undefined ? checkpoint.restore() : this.#lab.restore(name));
    for (const later of this.#saved.slice(this.#saved.indexOf(saved) + 1))
      if (name !== undefined && later.name !== undefined) later.exists = false;
    await this.#checkRestored(saved);
  }

  async #restoreLatestBackup(): Promise<void> {
    const expected = this.#ancestors.findLast(({ exists }) => exists);
    if (expected === undefined) return;
    if (expected !== this.#saved.findLast(({ exists }) => exists)) this.#events.count('skipped backups');
    await this.#client.put('key 0', 'lost');
    await this.#cluster.incident('restore-backup', BRIEF);
    await this.#checkRestored(expected);
  }

  async #checkRestored(saved: Saved): Promise<void> {
    assert.deepEqual(await this.read(), saved.state);
    this.#ancestors = [...saved.ancestors, saved];
    for (const other of this.#saved.filter(({ exists }) => exists)) {
      const isLater = other.checkpoint.revision > saved.checkpoint.revision;
      other.exists = !isLater && other.state.oldestRevision <= saved.state.oldestRevision;
      if (!other.exists && !isLater) this.#events.count('releases because of a compaction');
      if (!other.exists && other.name !== undefined) this.#events.count('releases outside the lab');
    }
  }

  #checkLists(): void {
    for (const { checkpoint, exists } of this.#saved)
      assert.equal(this.#cluster.host.checkpoints.has(checkpoint), exists);
    assert.deepEqual(
      this.#lab.state.map(({ name }) => name),
      this.#saved.flatMap(({ name, exists }) => (exists && name) || []),
    );
  }

  #pick<Item>(items: readonly Item[]): Item | undefined {
    return items[this.#prng.nextBelow(items.length || 1)];
  }
}

function ignoreCompacted({ code }: { readonly code: number }): undefined {
  assert.equal(code, GrpcCode.OutOfRange);
}

test('each listed checkpoint restores exactly its own state, and no other checkpoint can be restored', async t => {
  const events = requireEvents(t, [
    'restores of an undone checkpoint',
    'skipped backups',
    'releases because of a compaction',
    'releases outside the lab',
  ]);
  for (const seed of seeds(3, 12)) {
    await t.test(`seed ${seed}`, async t => {
      // Three members need an election after each restore-backup, which takes most of the time.
      const { cluster } = await startTestLab(t, { ...ONE_THREAD, members: seed % 12 === 0 ? 3 : 1 });
      await new Program(cluster, new Prng(seed), events).run();
      assert.equal(new Set((await cluster.host.requests.hashes()).values()).size, 1);
    });
  }
});
