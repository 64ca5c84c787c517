/**
 * Seeded random runs checked against the naive model: changes, incremental compactions, creation and cancellation of
 * all kinds of watchers, clients that read slowly or not at all, and store replacements.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Prng } from '../../../src/base/prng.js';
import { STREAM_CREDIT_BYTES } from '../../../src/transport/stream-credit.js';
import { requireEvents } from '../../support/required-events.js';
import { seeds } from '../../support/seeds.js';
import { bytesOf, FROM_KEY, WatchFixture } from './support.js';
import { WatchModel } from './watch-model.js';

const SEEDS = seeds(15, 300);
const OPERATIONS = 250;
const STREAMS = [1, 2, 3, 4];
const KEYS = ['a', 'b', 'ba', 'c', 'd', 'e\xff'];
const VALUE_BYTES_MAX = 60_000;

class Run {
  readonly #prng: Prng;
  readonly model = new WatchModel();
  readonly fixture: WatchFixture;
  /** Probability, in percent, that the client of each stream reads. */
  readonly #readPercent: readonly number[];
  #value = 0;
  rejected = 0;

  constructor(seed: number) {
    this.#prng = new Prng(seed);
    this.fixture = new WatchFixture({
      progressNotifyIntervalMs: 1_000,
      responseBytesMax: [100_000, 400_000, 2 << 20][this.#below(3)]!,
      observe: (streamId, response) => {
        if (response.created && response.canceled) this.rejected += 1;
        this.model.check(streamId, response);
      },
    });
    this.#readPercent = STREAMS.map(() => [100, 30, 5, 1][this.#below(4)]!);
    this.fixture.open(...STREAMS);
  }

  step(): void {
    const roll = this.#below(100);
    if (roll < 35) this.#change();
    else if (roll < 38) this.#compact();
    else if (roll < 46) this.#create();
    else if (roll < 49) this.#cancel();
    else if (roll < 53) this.fixture.progress(this.#stream());
    else if (roll < 54) this.#reopen();
    else if (roll < 55) this.#replace();
    else if (roll < 70) this.fixture.hub.deliver();
    else if (roll < 85) this.#advance();
    else this.fixture.background.step(1 + this.#below(4));
    this.#read();
  }

  /**
   * Drains all streams, then checks that every active watcher is complete and that progress requests get a response.
   */
  finish(): void {
    for (let previous = -1; previous !== this.fixture.sent; ) {
      previous = this.fixture.sent;
      for (const streamId of STREAMS) this.fixture.take(streamId);
      this.fixture.settle(1 + this.#below(50));
    }
    for (const watcher of this.model.watchers.values()) {
      assert.ok(watcher.created);
      assert.ok(watcher.canceled || this.model.complete(watcher), `${watcher.streamId}/${watcher.id} must be complete`);
    }
    for (const streamId of STREAMS) {
      const watchers = this.model.of(streamId);
      const current = this.model.current;
      const ready = watchers.length > 0 && watchers.every(({ canceled, start }) => !canceled && start <= current);
      const previous = this.fixture.sent;
      this.fixture.progress(streamId);
      assert.equal(this.fixture.sent - previous, ready ? 1 : 0, 'a fully synced stream must get a progress response');
    }
  }

  #below(bound: number): number {
    return this.#prng.nextBelow(bound);
  }

  #stream(): number {
    return STREAMS[this.#below(STREAMS.length)]!;
  }

  #key(): string {
    return KEYS[this.#below(KEYS.length)]!;
  }

  /** Writes one revision with one or more changes, or no revision if it only deletes missing keys. */
  #change(): void {
    const main = this.model.current + 1;
    const used = new Set<string>();
    const changes: (() => void)[] = [];
    for (let count = this.#below(4) === 0 ? 4 : 1; count > 0; count -= 1) {
      const key = this.#key();
      if (used.has(key)) continue;
      used.add(key);
      if (this.#below(4) === 0) {
        const deleted = this.model.liveKeys(key, undefined);
        changes.push(() => void this.fixture.mvcc.deleteRange(bytesOf(key), undefined));
        for (const one of deleted) this.model.change(main, one, undefined);
      } else {
        this.#value += 1;
        const value = `${this.#value}`.padEnd(this.#below(3) === 0 ? this.#below(VALUE_BYTES_MAX) : 0, '.');
        changes.push(() => this.fixture.mvcc.put(bytesOf(key), bytesOf(value), 0n));
        this.model.change(main, key, value);
      }
    }
    this.fixture.write(() => {
      for (const change of changes) change();
    });
    assert.equal(this.fixture.mvcc.currentRevision, this.model.current);
  }

  #compact(): void {
    const { current, compacted } = this.model;
    const revision = Math.max(compacted + 1, current - this.#below(8));
    if (revision > current) return;
    this.fixture.compact(revision, this.#below(2) === 0);
    this.model.compacted = revision;
  }

  #create(): void {
    const streamId = this.#stream();
    const from = this.#key();
    const kind = this.#below(4);
    const to = kind === 0 ? '' : kind === 1 ? `${from[0]}\xff` : kind === 2 ? this.#key() : undefined;
    const starts = [0, 0, this.model.current - this.#below(20), this.model.current + this.#below(12)];
    const start = Math.max(0, starts[this.#below(4)]!);
    const wanted = this.#below(4) === 0 ? BigInt(this.#below(12)) : 0n;
    const filters = [[], [], [], [0], [1], [0, 1]][this.#below(6)]!;
    const [prevKv, fragment, progressNotify] = [this.#below(2) === 0, this.#below(4) === 0, this.#below(3) === 0];
    const taken = wanted !== 0n && this.model.watchers.has(`${streamId}/${wanted}`);
    const rejected = taken || (to !== undefined && to !== '' && from >= to);
    const previous = this.rejected;
    const id = wanted === 0n ? this.#automaticId(streamId, rejected) : wanted;
    if (!rejected) {
      const noPut = filters.includes(0);
      this.model.create({ streamId, id, from, to, noPut, noDelete: filters.includes(1), prevKv, fragment, start });
    }
    this.fixture.create(streamId, from, {
      range_end: to === undefined ? new Uint8Array(0) : to === '' ? FROM_KEY : bytesOf(to),
      start_revision: start,
      watch_id: wanted,
      filters,
      prev_kv: prevKv,
      fragment,
      progress_notify: progressNotify,
    });
    assert.equal(this.rejected - previous, rejected ? 1 : 0);
    if (!rejected)
      assert.ok(this.model.watchers.get(`${streamId}/${id}`)!.created, 'create must get an immediate response');
  }

  readonly #nextIds = new Map<number, bigint>();

  #automaticId(streamId: number, rejected: boolean): bigint {
    let id = this.#nextIds.get(streamId) ?? 0n;
    while (this.model.watchers.has(`${streamId}/${id}`)) id += 1n;
    if (!rejected) this.#nextIds.set(streamId, id + 1n);
    return id;
  }

  #cancel(): void {
    const streamId = this.#stream();
    const watchers = this.model.of(streamId);
    const id = watchers.length === 0 ? 3n : watchers[this.#below(watchers.length)]!.id;
    this.fixture.cancel(streamId, id);
    assert.ok(!this.model.watchers.has(`${streamId}/${id}`), 'cancel must get a response');
  }

  #reopen(): void {
    const streamId = this.#stream();
    this.fixture.hub.close(streamId);
    for (const { id } of this.model.of(streamId)) this.model.watchers.delete(`${streamId}/${id}`);
    this.#nextIds.delete(streamId);
    this.fixture.open(streamId);
  }

  #replace(): void {
    this.fixture.replace(() => {
      for (let count = this.#below(5); count > 0; count -= 1) this.#change();
      if (this.#below(3) === 0) this.#compact();
    });
  }

  #advance(): void {
    this.fixture.nowMs += this.#below(200);
    this.fixture.hub.step(this.fixture.nowMs, 1 + this.#below(20));
  }

  #read(): void {
    const at = this.#below(STREAMS.length);
    const streamId = STREAMS[at]!;
    const outstanding = this.fixture.outstanding.get(streamId)!;
    // The bound allows for one response beyond the credit, plus control responses.
    assert.ok(outstanding < STREAM_CREDIT_BYTES + 6 * VALUE_BYTES_MAX * 5 + 100_000, `V9: ${outstanding} bytes`);
    if (this.#below(100) < this.#readPercent[at]!) this.fixture.take(streamId, this.#below(outstanding + 1));
  }
}

test(`watchers receive exactly the events of the model in ${SEEDS.length} random runs`, t => {
  const often = SEEDS.length + 1;
  const counts = requireEvents(t, { events: 20 * often, cancellations: often, progresses: often });
  for (const seed of SEEDS) {
    const run = new Run(seed);
    let at = 0;
    try {
      for (; at < OPERATIONS; at += 1) run.step();
      run.finish();
    } catch (error) {
      throw new Error(`seed ${seed}, operation ${at}: ${(error as Error).message}`, { cause: error });
    }
    for (const name of ['events', 'cancellations', 'progresses'] as const) counts.count(name, run.model[name]);
  }
});
