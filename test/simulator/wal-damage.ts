/**
 * Faults that make the last WAL record unreadable. The damaged member keeps its place in the cluster, and no
 * acknowledged write may be lost (src/member/raft/uncertain-log.ts). A sole member must refuse to start instead.
 */

import { join } from 'node:path';
import type { Prng } from '../../src/base/prng.js';
import { readWalFile, WAL_RECORD_HEADER_BYTES, type WalContent } from '../../src/member/log/wal-file.js';
import { inspectStamp } from '../../src/member/store/stamp.js';
import type { SimulatedMember } from '../../src/simulator/member.js';
import type { FaultContext } from './fault-context.js';
import type { Replacements } from './replacements.js';
import { raceCandidates, shuffled } from './targeted-faults.js';

/** Two parts of a record header identify it: the previous record's checksum, and the generation with the sequence. */
const LINK_END = 12;
const GENERATION_START = 16;

export class WalDamage {
  readonly #context: FaultContext;
  readonly #replacements: Replacements;

  constructor(context: FaultContext, replacements: Replacements) {
    this.#context = context;
    this.#replacements = replacements;
  }

  /** Damages the last record of any member. */
  anyMember(prng: Prng): void {
    const member = this.#context.pickMember();
    if (member === undefined) return;
    if (this.#replacements.mayLoseMember) this.#restartDamaged(member, prng);
    else if (this.#context.cluster.members.length === 1) this.#restartSoleMember(member, prng);
  }

  /**
   * A bare majority acknowledges a write. One of its members then loses the record, the others go down, and the members
   * without the write campaign.
   */
  lastHolder(prng: Prng): void {
    const context = this.#context;
    const { cluster } = context;
    const { leader, present } = cluster;
    if (leader === undefined || !this.#replacements.mayLoseMember) return;
    const followers = present.filter(member => member !== leader);
    const stale = shuffled(followers, prng).slice(0, Math.floor((present.length - 1) / 2));
    const [damaged, ...others] = shuffled(
      present.filter(member => !stale.includes(member)),
      prng,
    );
    const isStale = (position: number): boolean => stale.some(member => member.position === position);
    context.links(1_000, (from, to) => ({ cut: isStale(from) !== isStale(to) }));
    context.put(leader, () => {
      if (damaged?.isUp !== true || context.isOver || !this.#replacements.mayLoseMember) return;
      for (const member of others) cluster.kill(member);
      this.#restartDamaged(damaged, prng);
      // The member must still know of the loss after another restart.
      if (prng.nextBelow(2) === 0) {
        cluster.cutPower(damaged);
        cluster.start(damaged);
      }
      cluster.setLinkFaults(() => ({}));
      const candidates = [...stale, damaged];
      for (const delayMs of [100, 300, 500]) {
        context.later(delayMs, () => context.campaign(candidates[prng.nextBelow(candidates.length)]!));
      }
      context.later(600 + prng.nextBelow(1_500), () => others.forEach(member => void cluster.start(member)));
    });
  }

  /** A member that has missed a term votes for one of two candidates, and its last record is then damaged. */
  vote(prng: Prng): void {
    const context = this.#context;
    const { cluster } = context;
    const [first, second, voter, fourth] = shuffled(cluster.present, prng);
    if (first === undefined || second === undefined || voter === undefined || fourth !== undefined) return;
    for (const member of cluster.present) cluster.kill(member);
    for (const member of [first, second]) cluster.start(member);
    context.later(100, () => context.campaign(first));
    context.later(200, () =>
      raceCandidates(context, [first, second, voter], () => {
        if (this.#replacements.mayLoseMember) this.#restartDamaged(voter, prng);
      }),
    );
  }

  /** The power of all members fails while they write their next record. */
  tearAll(): void {
    const { leader, up } = this.#context.cluster;
    if (leader === undefined) return;
    for (const { disk } of up) disk.tearNextRecord();
    this.#context.write(leader, 1);
  }

  #restartDamaged(member: SimulatedMember, prng: Prng): void {
    const { cluster } = this.#context;
    const { disk } = member;
    cluster.kill(member);
    // Only the damage may keep the member from starting.
    disk.heal();
    disk.isCorrupted = this.#damageLastRecord(member, prng) !== undefined;
    if (cluster.start(member)) {
      disk.isCorrupted = false;
      return;
    }
    // The state had applied the lost entries, so the member refuses to start.
    this.#context.events.count('starts refused after damage');
    this.#replacements.markUnreliable(member);
    member.isRetired = true;
    this.#replacements.replace(member);
  }

  /** If the member refuses to start, the damage is undone. If it starts, the checkers find any write that it lacks. */
  #restartSoleMember(member: SimulatedMember, prng: Prng): void {
    const { cluster, events } = this.#context;
    const { disk } = member;
    if (disk.isCorrupted || disk.ignoresSyncs) return;
    cluster.kill(member);
    disk.heal();
    const undo = this.#damageLastRecord(member, prng);
    disk.isCorrupted = undo !== undefined;
    const hasStarted = cluster.start(member);
    disk.isCorrupted = false;
    if (hasStarted) return;
    events.count('starts of a sole member refused');
    undo?.();
    cluster.start(member);
  }

  /** Flips one bit or changes several bytes. Returns a function that undoes it; undefined if the file has no record. */
  #damageLastRecord(member: SimulatedMember, prng: Prng): (() => void) | undefined {
    const { disk } = member;
    const { file, records, last } = readNewerFile(member);
    const record = records.at(-1);
    if (record === undefined) return undefined;
    const length = WAL_RECORD_HEADER_BYTES + record.payload.length;
    const start = prng.nextBelow(prng.nextBelow(2) === 0 ? WAL_RECORD_HEADER_BYTES : length);
    const isOneBit = prng.nextBelow(2) === 0;
    // A record without any of the fields that identify it cannot be told from unwritten space.
    const endMax = start < LINK_END ? GENERATION_START : length;
    const end = isOneBit ? start + 1 : Math.min(start + 2 + prng.nextBelow(64), endMax);
    const masks = Array.from({ length: end - start }, () =>
      isOneBit ? 1 << prng.nextBelow(8) : 1 + prng.nextBelow(255),
    );
    const flip = (): void => masks.forEach((mask, at) => void disk.flipBits(file, last.position + start + at, mask));
    flip();
    this.#context.cluster.log(`bytes ${start} to ${end - 1} of the last record of ${file} are damaged`);
    this.#context.events.count(isOneBit ? 'last records with a flipped bit' : 'last records with damaged bytes');
    return flip;
  }
}

/** Returns whether the member's next start would find an unreadable last record. */
export function hasUnreadableRecord(member: SimulatedMember): boolean {
  return readNewerFile(member).tail === 'unreadable';
}

function readNewerFile({ disk, directory }: SimulatedMember): WalContent & { readonly file: string } {
  const stamp = inspectStamp(disk.files, directory)!;
  return [join(directory, 'wal-0'), join(directory, 'wal-1')]
    .map(file => ({ file, ...readWalFile(disk.files, file, stamp) }))
    .sort((a, b) => b.header.generation - a.header.generation)[0]!;
}
