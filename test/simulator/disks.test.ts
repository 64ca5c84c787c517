/** The contract of a disk (member/store/disk.ts). The real and the simulated disk pass the same tests. */
import assert from 'node:assert/strict';
import * as path from 'node:path';
import { normalize } from 'node:path';
import { describe, type TestContext, test } from 'node:test';
import { Prng } from '../../src/base/prng.js';
import type { Disk, Environment } from '../../src/member/store/disk.js';
import { writeFileDurably } from '../../src/member/store/files.js';
import { lmdbDisk, lmdbDiskUnsynced } from '../../src/member/store/lmdb-disk.js';
import { StorageError } from '../../src/member/store/storage-error.js';
import { SimulatedDisk } from '../../src/simulator/disk/disk.js';
import { temporaryDirectory } from '../support/directory.js';

interface Place {
  readonly disk: Disk;
  readonly directory: string;
}

const disks: Record<string, (t: TestContext) => Promise<Place>> = {
  'file system and LMDB': async t => ({ disk: lmdbDisk, directory: temporaryDirectory(t) }),
  simulated: async () => ({ disk: new SimulatedDisk(new Prng(1)), directory: normalize('/data') }),
};

const bytes = (text: string): Uint8Array => new Uint8Array(Buffer.from(text));
const textOf = (value: Uint8Array | undefined): string | undefined =>
  value === undefined ? undefined : Buffer.from(value).toString();
const fails = (kind: string) => (error: unknown) => error instanceof StorageError && error.kind === kind;
const everything = [new Uint8Array([0]), new Uint8Array([255])] as const;

function open({ disk, directory }: Place, name = 'state'): Environment {
  return disk.open({ what: 'state', directory: path.join(directory, name), mapSizeBytes: 64 << 20 });
}

function contentOf(environment: Pick<Environment, 'scan'>): string[] {
  const found: string[] = [];
  environment.scan(...everything, (key, value) => found.push(`${textOf(key)}=${textOf(value)}`) > 0);
  return found;
}

for (const [name, make] of Object.entries(disks)) {
  describe(name, () => {
    test('files can be overwritten, renamed, listed and removed', async t => {
      const { disk, directory } = await make(t);
      const { files } = disk;
      const [file, other] = [path.join(directory, 'a'), path.join(directory, 'b')];
      assert.equal(files.read(file), undefined);
      assert.deepEqual(files.list(path.join(directory, 'nowhere')), []);
      assert.throws(() => files.open(file, false), /ENOENT/);
      const handle = files.open(file, true);
      assert.equal(files.write(handle, bytes('end...'), 3, 7), 3);
      files.write(handle, bytes('cut'), 3, 10);
      files.truncate(handle, 10);
      files.write(handle, bytes('begin'), 5, 0);
      files.datasync(handle);
      files.close(handle);
      assert.equal(textOf(files.read(file)), 'begin\0\0end');
      files.rename(file, other);
      files.syncDirectory(directory);
      assert.deepEqual(files.list(directory), ['b']);
      writeFileDurably(files, file, bytes('whole'));
      assert.equal(textOf(files.read(file)), 'whole');
      files.remove(other);
      files.remove(other);
      assert.deepEqual(files.list(directory), ['a']);
    });

    test('an environment orders keys, scans ranges and allows one commit at a time', async t => {
      const place = await make(t);
      const environment = open(place);
      environment.commit(100, writer => {
        for (const key of ['c', 'a', 'd']) writer.put(bytes(key), bytes(`1${key}`));
        writer.append(bytes('e'), bytes('1e'));
      });
      assert.deepEqual(contentOf(environment), ['a=1a', 'c=1c', 'd=1d', 'e=1e']);
      const view = environment.holdView();
      environment.commit(100, writer => {
        assert.equal(writer.remove(bytes('c')), true);
        assert.equal(writer.remove(bytes('x')), false);
        writer.put(bytes('a'), bytes('2a'));
      });
      assert.equal(environment.entries(), 3);
      assert.equal(textOf(environment.getCopy(bytes('a'))), '2a');
      assert.equal(environment.get(bytes('c')), undefined);
      assert.equal(textOf(environment.lastKey(bytes('a'), bytes('e'))), 'd');
      assert.equal(environment.lastKey(bytes('b'), bytes('d')), undefined);
      const keys: (string | undefined)[] = [];
      environment.scanKeys(bytes('a'), bytes('e'), 1, key => keys.push(textOf(key)));
      assert.deepEqual(keys, ['a']);
      assert.deepEqual(contentOf(view), ['a=1a', 'c=1c', 'd=1d', 'e=1e'], 'a view does not see later commits');
      assert.equal(environment.heldViews, 1);
      view.done();
      environment.commitSync.sync();
      environment.commit(100, writer => writer.put(bytes('unsynced'), bytes('lost')));
      await environment.close();
      assert.throws(() => environment.entries() + environment.heldViews + (environment.get(bytes('a'))?.length ?? 0));
      const again = open(place);
      assert.deepEqual(contentOf(again), ['a=2a', 'd=1d', 'e=1e']);
      again.discard();
      assert.deepEqual(contentOf(open(place)), []);
    });

    test('a commit that throws changes nothing and blocks later ones; an oversized commit never starts', async t => {
      const place = await make(t);
      const environment = open(place);
      environment.commit(10, writer => writer.put(bytes('a'), bytes('1')));
      environment.commitSync.sync();
      assert.throws(() => environment.commit(1 << 30, () => assert.fail('it began')), fails('mapFull'));
      const failing = (): void =>
        environment.commit(10, writer => {
          writer.put(bytes('b'), bytes('1'));
          throw new Error('EIO');
        });
      assert.throws(failing, fails('io'));
      assert.equal(environment.failed, true);
      assert.throws(() => environment.get(bytes('a')), fails('unusable'));
      await environment.close();
      assert.deepEqual(contentOf(open(place)), ['a=1']);
    });
  });
}

test('random changes have the same result on the real and the simulated disk', async t => {
  const real = open({ disk: lmdbDiskUnsynced, directory: temporaryDirectory(t) });
  const simulated = open({ disk: new SimulatedDisk(new Prng(1)), directory: normalize('/data') });
  const prng = new Prng(7);
  const keyOf = (n: number): Uint8Array => bytes(String(n).padStart(5, '0'));
  const held: { views: ReturnType<Environment['holdView']>[] }[] = [];
  for (let round = 0; round < 400; round += 1) {
    const range = prng.nextBelow(4) === 0 ? 100 : 5_000;
    const removals = prng.nextBelow(10);
    const steps = Array.from({ length: 1 + prng.nextBelow(60) }, () => ({
      key: keyOf(prng.nextBelow(range)),
      value: prng.nextBelow(10) < removals ? undefined : bytes('v'.repeat(prng.nextBelow(40)) + round),
    }));
    const [removed, alsoRemoved] = [real, simulated].map(environment => {
      const found: boolean[] = [];
      environment.commit(10_000, writer => {
        for (const { key, value } of steps) {
          if (value === undefined) found.push(writer.remove(key));
          else writer.put(key, value);
        }
      });
      return found;
    });
    assert.deepEqual(alsoRemoved, removed);
    const [from, to] = [keyOf(prng.nextBelow(5_000)), keyOf(prng.nextBelow(5_000))];
    assert.deepEqual(simulated.lastKey(from, to), real.lastKey(from, to));
    assert.equal(simulated.entries(), real.entries());
    if (round % 40 === 0) held.push({ views: [real.holdView(), simulated.holdView()] });
    if (round % 20 === 0) assert.deepEqual(contentOf(simulated), contentOf(real));
  }
  for (const { views } of held) {
    assert.deepEqual(contentOf(views[1]!), contentOf(views[0]!));
    for (const view of views) view.done();
  }
  await real.close();
});

test('a power cut keeps synced data and only some sectors of unsynced data', () => {
  const fates = new Set<string>();
  for (let seed = 0; seed < 60; seed += 1) {
    const disk = new SimulatedDisk(new Prng(seed));
    const { files } = disk;
    const handle = files.open(normalize('/d/a'), true);
    files.write(handle, bytes('s'.repeat(1_024)), 1_024, 0);
    files.datasync(handle);
    files.syncDirectory(normalize('/d'));
    files.write(handle, bytes('u'.repeat(1_024)), 1_024, 0);
    files.open(normalize('/d/b'), true);
    disk.cutPower();
    const sectors = textOf(files.read(normalize('/d/a')))?.match(/.{512}/g) ?? [];
    for (const sector of sectors) assert.match(sector, /^(s{512}|u{512})$/);
    fates.add(`${sectors.map(([first]) => first).join('')} ${files.list(normalize('/d')).length}`);
  }
  assert.deepEqual([...fates].sort(), ['ss 1', 'ss 2', 'su 1', 'su 2', 'us 1', 'us 2', 'uu 1', 'uu 2']);
});

test('a power cut may lose a batched sync, unless a full sync or a first commit has followed it', () => {
  const file = normalize('/d/a');
  const listFates = (follow: (disk: SimulatedDisk) => void) => {
    const fates = new Set<string | undefined>();
    for (let seed = 0; seed < 30; seed += 1) {
      const disk = new SimulatedDisk(new Prng(seed));
      const handle = disk.files.open(file, true);
      disk.files.write(handle, bytes('new'), 3, 0);
      disk.files.datasync(handle, 'batched');
      disk.files.syncDirectory(normalize('/d'), 'batched');
      follow(disk);
      disk.cutPower();
      fates.add(textOf(disk.files.read(file)));
    }
    return [...fates].sort();
  };
  const syncOther = ({ files }: Disk) => files.datasync(files.open(normalize('/e/b'), true));
  const commit = (disk: Disk) => open({ disk, directory: normalize('/e') }).commit(0, () => {});
  assert.deepEqual([() => {}, syncOther, commit].map(listFates), [['', 'new', undefined], ['new'], ['new']]);
});

test('a power cut loses the data of a failed sync unless its page was rewritten', () => {
  for (const again of [false, true]) {
    const disk = new SimulatedDisk(new Prng(1));
    const handle = disk.files.open(normalize('/d/a'), true);
    disk.files.syncDirectory(normalize('/d'));
    disk.files.write(handle, bytes('lost'), 4, 0);
    disk.failAfter(0);
    assert.throws(() => disk.files.datasync(handle), /EIO/);
    assert.equal(textOf(disk.files.read(normalize('/d/a'))), 'lost');
    disk.files.write(handle, bytes('kept'), 4, again ? 10 : 8_192);
    disk.files.datasync(handle);
    disk.cutPower();
    assert.equal(textOf(disk.files.read(normalize('/d/a')))?.slice(0, 4), again ? 'lost' : '\0\0\0\0');
  }
});
