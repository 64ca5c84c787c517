/** The space policy on a model of a disk, with a fake clock (S12). */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CommitSpace, RejectedWriteError, SpacePolicy } from '../../../src/member/store/space-policy.js';
import { RejectedWrites } from '../../../src/transport/rejected-writes.js';

const MIB = 2 ** 20;
const DIRECTORY = 'member';
const NO_SPACE = { kind: 'noSpace' };
const ENOSPC = { code: 'ENOSPC' };

/** A disk on which every write needs free space. */
class ModelDisk {
  readonly rejections: SharedArrayBuffer;
  readonly device: bigint;
  nowMs = 1e12;
  freeBytes = 4096 * MIB;
  /** Whether the disk reports ample space whatever `freeBytes` is. */
  hasQuota = false;

  constructor(rejections = new RejectedWrites().buffer, device = 0n) {
    this.rejections = rejections;
    this.device = device;
  }

  /** Another program uses up the quota. */
  useUpQuota(): void {
    this.hasQuota = true;
    this.freeBytes = 0;
  }

  write(bytes: number): void {
    if (bytes > this.freeBytes) throw Object.assign(new Error('no space left on device'), ENOSPC);
  }
}

class ModelMember {
  readonly policy: SpacePolicy;
  readonly #disk: ModelDisk;
  readonly #commits: CommitSpace;
  spareBytes = 0;
  sleptMs = 0;
  /** The number of commits that have begun, and of those for which blocks were allocated. */
  attempts = 0;
  preallocations = 0;
  hasFullFault = false;

  constructor(disk: ModelDisk, { keepsSpare = true, electionTimeoutMs = 1_000 } = {}) {
    this.#disk = disk;
    this.policy = new SpacePolicy({
      readFreeBytes: () => (disk.hasQuota ? 4096 * MIB : disk.freeBytes),
      hasFullFault: () => this.hasFullFault,
    });
    const resize = (bytes: number): boolean => {
      if (bytes - this.spareBytes > disk.freeBytes) return false;
      disk.freeBytes -= bytes - this.spareBytes;
      this.spareBytes = bytes;
      return true;
    };
    const sleep = (durationMs: number): void => {
      this.sleptMs += durationMs;
      disk.nowMs += Math.ceil(durationMs);
    };
    this.policy.start({
      clock: { wallMs: () => disk.nowMs, sleep },
      electionTimeoutMs,
      rejections: new RejectedWrites(disk.rejections, disk.device),
      spare: { extend: bytes => resize(Math.max(bytes, this.spareBytes)), free: () => void resize(0) },
      keepsSpare,
    });
    this.#commits = new CommitSpace(this.policy, {
      directory: DIRECTORY,
      measureCommit: bytes => bytes,
      preallocate: bytes => {
        disk.write(bytes);
        this.preallocations += 1;
      },
    });
    this.admitsWrites();
  }

  admitsWrites(): boolean {
    return this.policy.admissibleBytes(DIRECTORY) > 0;
  }

  append(bytes: number): void {
    this.policy.writeUrgently(() => this.#disk.write(bytes));
  }

  reserve(bytes: number): void {
    this.#commits.reserve(bytes, 0);
  }

  commit(bytes: number): void {
    this.#commits.commit(bytes, 0, () => {
      this.attempts += 1;
      if (bytes > this.#disk.freeBytes) throw new RejectedWriteError(DIRECTORY);
    });
  }
}

test('as the free space falls, the policy allocates blocks, then rejects clients, then rejects commits', () => {
  const disk = new ModelDisk();
  const member = new ModelMember(disk);
  const commitWith = (freeBytes: number) => {
    disk.freeBytes = freeBytes;
    member.commit(100);
    return [member.preallocations, member.admitsWrites()];
  };
  assert.deepEqual(commitWith(1024 * MIB + 100), [0, true]);
  assert.deepEqual(commitWith(1024 * MIB + 99), [1, true]);
  assert.deepEqual(commitWith(4 * MIB + 1), [2, true]);
  assert.deepEqual(commitWith(4 * MIB), [3, false]);
  assert.deepEqual(commitWith(MIB + 100), [4, false]);
  assert.throws(() => commitWith(MIB + 99), NO_SPACE);
  assert.deepEqual(commitWith(5 * MIB), [5, true], 'no probe is needed, because the system has rejected nothing');
});

test('the spare files of seven members leave space for clients on a small disk, and grow with it', () => {
  const disk = new ModelDisk();
  disk.freeBytes = 6 * MIB;
  const members = Array.from({ length: 7 }, () => new ModelMember(disk));
  assert.ok(members.every(member => member.spareBytes > 0 && member.admitsWrites()));
  disk.freeBytes = 100 * MIB;
  assert.ok(members.every(member => member.admitsWrites() && member.spareBytes === 5 * MIB));
  members[0]!.policy.stop();
  assert.equal(members[0]!.spareBytes, 0);
  assert.equal(new ModelMember(disk, { keepsSpare: false }).spareBytes, 0);
});

test('a rejected WAL record is written in the space of the spare file, without a sleep', () => {
  const disk = new ModelDisk();
  const member = new ModelMember(disk);
  disk.useUpQuota();
  member.append(5 * MIB);
  assert.deepEqual([member.sleptMs, member.admitsWrites(), member.spareBytes], [0, false, 0]);
  assert.equal(member.policy.hasAmpleSpace(DIRECTORY, 0), false);
  assert.throws(() => member.policy.requireSpace(DIRECTORY, 0, 'file'), NO_SPACE);
});

test('a WAL record that never fits fails after a tenth of the election timeout, and at most 100 ms', () => {
  const sleptMs = [200, 1_000, 50_000].map(electionTimeoutMs => {
    const disk = new ModelDisk();
    const member = new ModelMember(disk, { electionTimeoutMs });
    disk.useUpQuota();
    assert.throws(() => member.append(6 * MIB), ENOSPC);
    return member.sleptMs;
  });
  assert.deepEqual(sleptMs, [20, 100, 100]);
});

test('a write that fails for another reason is not repeated, and the disk does not count as full', () => {
  const member = new ModelMember(new ModelDisk());
  const write = (): void => {
    member.attempts += 1;
    throw Object.assign(new Error('i/o error'), { code: 'EIO' });
  };
  assert.throws(() => member.policy.writeUrgently(write), { code: 'EIO' });
  assert.deepEqual([member.attempts, member.admitsWrites()], [1, true]);
});

test('after a rejected commit, no commit begins until a probe fits that also covers its size', () => {
  const disk = new ModelDisk();
  const member = new ModelMember(disk);
  disk.useUpQuota();
  assert.throws(() => member.commit(10 * MIB), NO_SPACE);
  disk.freeBytes = 26 * MIB - 1;
  disk.nowMs += 1_000;
  assert.throws(() => member.commit(1), NO_SPACE);
  assert.throws(() => member.reserve(1), NO_SPACE);
  disk.freeBytes += 1;
  disk.nowMs += 999;
  assert.throws(() => member.commit(1), NO_SPACE, 'the next probe is not due');
  assert.deepEqual([member.attempts, member.sleptMs, member.spareBytes], [1, 0, 0]);
  disk.nowMs += 1;
  member.commit(10 * MIB);
  assert.deepEqual([member.admitsWrites(), member.spareBytes], [true, 5 * MIB]);
});

test('after a large commit was rejected on a disk without a quota, writes resume once 20 MiB are free', () => {
  const disk = new ModelDisk();
  const member = new ModelMember(disk);
  assert.equal(
    member.policy.tryWrite(() => disk.write(Number.POSITIVE_INFINITY), 100 * MIB),
    false,
  );
  const admitting = [20 * MIB - 1, 20 * MIB].map(freeBytes => {
    disk.freeBytes = freeBytes;
    disk.nowMs += 1_000;
    return member.admitsWrites();
  });
  assert.deepEqual(admitting, [false, true]);
});

test('a reserved commit is repeated in the space of the spare file, and the next one waits', () => {
  const disk = new ModelDisk();
  const member = new ModelMember(disk);
  member.reserve(MIB);
  disk.useUpQuota();
  member.commit(MIB);
  assert.throws(() => member.commit(MIB), NO_SPACE);
  assert.deepEqual([member.preallocations, member.attempts], [1, 2]);
});

test('a reservation ends with a commit that is rejected, so the next one neither begins nor sleeps', () => {
  const disk = new ModelDisk();
  const member = new ModelMember(disk);
  member.reserve(6 * MIB);
  disk.useUpQuota();
  assert.throws(() => member.commit(6 * MIB), NO_SPACE);
  const { attempts, sleptMs } = member;
  assert.ok(attempts > 1);
  assert.throws(() => member.commit(1), NO_SPACE);
  assert.deepEqual([member.attempts, member.sleptMs], [attempts, sleptMs]);
});

test('an injected full disk admits only a commit within its reservation, and ends without a probe', () => {
  const member = new ModelMember(new ModelDisk());
  const commitReserved = (bytes: number): void => {
    member.hasFullFault = false;
    member.reserve(100);
    member.hasFullFault = true;
    member.commit(bytes);
  };
  commitReserved(100);
  assert.throws(() => commitReserved(101), NO_SPACE);
  assert.equal(member.admitsWrites(), false);
  member.hasFullFault = false;
  assert.equal(member.admitsWrites(), true);
});

test('a rejection and its end apply to all members on the disk, and the spare files of three do not end it', () => {
  const disk = new ModelDisk();
  const other = new ModelDisk(disk.rejections, 1n);
  const members = [disk, disk, disk, other].map(each => new ModelMember(each));
  const listAdmitting = (): boolean[] => members.map(member => member.admitsWrites());
  disk.useUpQuota();
  members[0]!.append(1);
  assert.deepEqual(listAdmitting(), [false, false, false, true]);
  assert.equal(disk.freeBytes, 15 * MIB);
  other.useUpQuota();
  members[3]!.append(1);
  disk.nowMs += 1_000;
  assert.deepEqual(listAdmitting(), [false, false, false, false]);
  disk.freeBytes = 16 * MIB;
  disk.nowMs += 1_000;
  assert.deepEqual(listAdmitting(), [true, true, true, false]);
});

test('a probe is not delayed when the clock is set back', () => {
  const disk = new ModelDisk();
  const member = new ModelMember(disk);
  disk.useUpQuota();
  member.append(1);
  disk.freeBytes = 16 * MIB;
  disk.nowMs -= 3_600_000;
  assert.equal(member.admitsWrites(), true);
});

test('writes resume after a rejection on a disk that is smaller than the usual probe', () => {
  const disk = new ModelDisk();
  disk.freeBytes = 12 * MIB;
  const member = new ModelMember(disk);
  disk.freeBytes = 0;
  member.append(1);
  disk.freeBytes = 12 * MIB;
  assert.equal(member.admitsWrites(), false);
  disk.nowMs += 1_000;
  assert.equal(member.admitsWrites(), true);
});
