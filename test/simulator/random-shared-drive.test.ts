/** Members share the flushes of a drive, lose no synced write, and do not block each other. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { requireEvents } from '../support/required-events.js';
import { seeds } from '../support/seeds.js';
import { type Edit, importWithMutant } from './mutant-loader.js';
import type * as SharedDrive from './shared-drive.js';
import { DRIVE_EVENTS, Drive, FLUSH_MS, Machine, runUntilPowerCut, Writer } from './shared-drive.js';

const LOST_WRITE = /survives a power cut/;
const MUTANTS: Readonly<Record<string, Omit<Edit, 'file'> & { readonly message: RegExp }>> = {
  'a member joins a flush in progress': {
    from: 'const previous = Atomics.load(cells, BEGUN);',
    to: `const begun = Atomics.load(cells, BEGUN);
         const previous = Atomics.load(cells, slotOf(begun)) === begun ? begun : begun - 1;`,
    message: LOST_WRITE,
  },
  'a member joins a flush that began during its fsync': {
    from: "yield 'fsync';\n        const previous = Atomics.load(cells, BEGUN);",
    to: "const previous = Atomics.load(cells, BEGUN); yield 'fsync';",
    message: LOST_WRITE,
  },
  'a member skips its fsync': {
    from: "yield 'fsync';\n        const previous",
    to: 'const previous',
    message: LOST_WRITE,
  },
  'a sync in the background joins a flush in progress': {
    from: '(Atomics.load(cells, BEGUN) + 1) | 0',
    to: 'Atomics.load(cells, BEGUN)',
    message: LOST_WRITE,
  },
  'a member joins the flush of another device': {
    from: 'own !== 0n && Atomics.load(this.#device, 0) === own',
    to: 'true',
    message: LOST_WRITE,
  },
  'a failed flush fails only the member that has begun it': {
    from: 'Atomics.add(this.#cells, FAILURES, 1);',
    to: '',
    message: /fails its waiters/,
  },
  'a member waits for a terminated one forever': {
    from: 'RESULT_TIMEOUT_MS = 500',
    to: 'RESULT_TIMEOUT_MS = Infinity',
    message: /blocks another/,
  },
};

/** Returns three members on one drive, which have measured its concurrent flushes. */
function createWriters(isSerial: boolean) {
  const machine = new Machine();
  const drive = new Drive(1, 1n, isSerial);
  const writers = ['a', 'b', 'c'].map(name => new Writer(machine, drive, name)) as [Writer, Writer, Writer];
  machine.warmUp(writers);
  machine.flushes = 0;
  return { machine, writers };
}

test('a power cut loses no synced write, whatever the order of steps, stalls, failures and terminations', t => {
  const events = requireEvents(t, DRIVE_EVENTS);
  for (const seed of seeds(300, 3_000)) events.countAll(runUntilPowerCut(seed));
});

for (const [name, { message, ...edit }] of Object.entries(MUTANTS)) {
  test(`the simulation of a shared drive finds the mutant: ${name}`, async () => {
    const entry = new URL('./shared-drive.js', import.meta.url);
    const mutant = await importWithMutant<typeof SharedDrive>(entry, { file: '../transport/shared-flush', ...edit });
    const search = (): void => {
      for (let seed = 1; seed <= 3_000; seed += 1) mutant.runUntilPowerCut(seed);
    };
    assert.throws(search, { code: 'ERR_ASSERTION', message });
  });
}

test('the announced members share one flush, which begins when the last has arrived', () => {
  const { machine, writers } = createWriters(true);
  machine.flush.announceAppends(2);
  writers[0].append();
  machine.run(3);
  writers[1].append();
  machine.run(100);
  assert.deepEqual([machine.flushes, writers[1].lastSyncMs], [1, FLUSH_MS]);
});

test('a member that does not arrive delays one sync by one flush, and the next one not at all', () => {
  const { machine, writers } = createWriters(true);
  machine.flush.announceAppends(2);
  for (const flushes of [2, 1]) {
    if (flushes === 1) machine.flush.announceAppends(1);
    writers[0].append();
    machine.run(100);
    assert.equal(writers[0].lastSyncMs, flushes * FLUSH_MS);
  }
});

test('a sync in the background uses the next flush of a WAL, and does not count as an announced one', () => {
  const { machine, writers } = createWriters(true);
  machine.flush.announceAppends(2);
  writers[0].append('syncInBackground');
  for (const writer of writers.slice(1)) {
    machine.run(3);
    writer.append();
  }
  machine.run(100);
  assert.deepEqual([machine.flushes, ...writers.map(({ beganMs }) => beganMs)], [1, undefined, undefined, undefined]);
});

test('members that sync at nearly the same time share a flush without an announcement', () => {
  const { machine, writers } = createWriters(true);
  for (const writer of writers) {
    writer.append();
    machine.run(0.5);
  }
  machine.run(100);
  assert.equal(machine.flushes, 1);
});

test('members that arrive during a flush share the next one', () => {
  const { machine, writers } = createWriters(true);
  for (const writer of writers) {
    writer.append();
    machine.run(6);
  }
  machine.run(100);
  assert.equal(machine.flushes, 2);
});

test('no member waits for another on a drive whose flushes overlap', () => {
  const { machine, writers } = createWriters(false);
  machine.flush.announceAppends(2);
  writers[0].append();
  machine.run(3);
  writers[1].append();
  machine.run(100);
  assert.deepEqual([writers[0].lastSyncMs, writers[1].lastSyncMs], [FLUSH_MS, FLUSH_MS]);
});
