/** What befalls a simulated cluster: each fault heals by itself after a while, and all of them in heal(). */
import { Prng } from '../../src/base/prng.js';
import type { SimulatedCluster } from '../../src/simulator/cluster.js';
import type { SimulatedMember } from '../../src/simulator/member.js';
import { Method } from '../../src/wire/methods.js';
import { encodeMessage } from '../support/messages.js';
import { duel, echoes, fork, relay, usurper } from './aimed.js';
import type { Caller } from './caller.js';
import { Broken } from './history.js';
import type { Lab } from './lab.js';
import { type Fault, type FaultKind, faultKinds } from './plan.js';
import { Replacements } from './replacements.js';
import type { Trouble } from './trouble.js';
import { WalDamage } from './wal-damage.js';
import type { Watchers } from './watchers.js';

const lossy = { dropPermille: 50, delayMsMin: 0, delayMsMax: 20, duplicatePermille: 50, reorderPermille: 100 };
/** A majority that is left alone has elected somebody and written by then. */
const goesOnWithinMs = 30_000;
const PAGE_DAMAGES = [
  ['missing entries', 'pages with missing entries'],
  ['unreadable page', 'unreadable pages'],
  ['lost commit', 'lost commits'],
] as const;

export class Faults {
  readonly #cluster: SimulatedCluster;
  readonly #caller: Caller;
  readonly #watchers: Watchers;
  readonly #trouble: Trouble;
  readonly #lab: Lab;
  readonly #replacements: Replacements;
  readonly #walDamage: WalDamage;
  /** A majority is left alone: nothing else happens meanwhile. */
  #isCalm = false;
  /** How many of each have begun. */
  readonly counts = new Map<string, number>();

  constructor(trouble: Trouble, watchers: Watchers, lab: Lab) {
    const { cluster, caller } = trouble;
    this.#lab = lab;
    this.#cluster = cluster;
    this.#caller = caller;
    this.#watchers = watchers;
    this.#trouble = trouble;
    this.#replacements = new Replacements(this.#trouble);
    this.#walDamage = new WalDamage(trouble, this.#replacements);
    cluster.onEnd = member => {
      if (member.isRetired) this.#replacements.replace(member);
      else this.#trouble.restart(member, 3_000);
    };
  }

  /** Nobody has to be replaced any more. */
  get areOver(): boolean {
    return this.#replacements.areDone;
  }

  begin({ kind, seed }: Fault): void {
    const trouble = this.#trouble;
    if (trouble.isOver || this.#isCalm) return;
    trouble.prng = new Prng(seed);
    this.#cluster.tell(`fault: ${kind}`);
    this.counts.set(kind, (this.counts.get(kind) ?? 0) + 1);
    this.#kinds[kind](trouble.prng);
  }

  /** Nothing happens any more, and everybody comes back. */
  heal(): void {
    this.#trouble.isOver = true;
    this.#cluster.time.wallErrorMs = 0;
    this.#cluster.disturb(() => ({}));
    for (const member of this.#cluster.present) this.#healMember(member);
    this.#replacements.finish();
  }

  #healMember(member: SimulatedMember): void {
    member.disk.heal();
    member.diskCallMs = 1;
    this.#cluster.start(member);
  }

  readonly #kinds: Record<FaultKind, (prng: Prng) => void> = {
    power: prng => this.#trouble.lose(this.#trouble.some(), prng.nextBelow(3_000)),
    'power in a call': prng => this.#trouble.some()?.disk.cutAfter(prng.nextBelow(30)),
    kill: prng => {
      const member = this.#trouble.some();
      if (member === undefined) return;
      this.#cluster.kill(member);
      this.#trouble.restart(member, prng.nextBelow(2_000));
    },
    pause: prng => {
      const member = this.#trouble.some();
      if (member !== undefined) this.#cluster.pause(member, prng.nextBelow(6_000));
    },
    isolated: prng => this.#cut(prng, (from, to, one) => from === one || to === one),
    deaf: prng => this.#cut(prng, (_, to, one) => to === one),
    mute: prng => this.#cut(prng, (from, _, one) => from === one),
    halves: prng => {
      const left = this.#cluster.members.map(() => prng.nextBelow(2));
      this.#cut(prng, (from, to) => left[from] !== left[to]);
    },
    lossy: prng => this.#trouble.links(prng.nextBelow(8_000), () => lossy),
    'slow disk': prng => {
      const member = this.#trouble.some();
      if (member === undefined) return;
      member.diskCallMs = 1 + prng.nextBelow(2_000);
      this.#trouble.later(5_000, () => {
        member.diskCallMs = 1;
      });
    },
    'failing disk': prng => this.#trouble.some()?.disk.failAfter(prng.nextBelow(30)),
    'full disk': prng => {
      const member = this.#trouble.some();
      if (member === undefined) return;
      member.disk.fill(prng.nextBelow(300 << 10));
      this.#trouble.later(3_000, () => member.disk.heal());
    },
    'lying disk': prng => {
      const member = this.#distrusted();
      if (member === undefined) return;
      member.isRetired = true;
      member.disk.lies = true;
      this.#trouble.later(prng.nextBelow(3_000), () => {
        this.#cluster.cutPower(member);
        this.#replacements.replace(member);
      });
    },
    rot: () =>
      this.#corrupt(member => {
        this.#cluster.tell(`a bit changes in ${member.disk.rot()}`);
        this.#restartCorrupted(member);
      }),
    'damaged page': prng =>
      this.#corrupt(member => {
        const [damage, event] = PAGE_DAMAGES[prng.nextBelow(PAGE_DAMAGES.length)]!;
        this.#cluster.tell(`${damage} in ${member.disk.damagePage(damage)}`);
        this.#trouble.count(event);
        // A running member meets an unreadable page at a read.
        if (damage !== 'unreadable page' || prng.nextBelow(3) === 0) this.#restartCorrupted(member);
      }),
    'damaged last record': prng => this.#walDamage.anyMember(prng),
    'damaged last holder': prng => this.#walDamage.lastHolder(prng),
    'damaged vote': prng => this.#walDamage.vote(prng),
    'torn blackout': () => this.#walDamage.tearAll(),
    clock: prng => {
      this.#cluster.time.wallErrorMs = (prng.nextFloat() - 0.5) * 1e11;
    },
    blackout: prng => {
      for (const member of this.#cluster.up) this.#trouble.lose(member, prng.nextBelow(1_000));
    },
    duel: () => duel(this.#trouble),
    relay: () => relay(this.#trouble),
    fork: () => fork(this.#trouble),
    usurper: () => usurper(this.#trouble),
    echoes: () => echoes(this.#trouble),
    'hand-over': () => {
      const { leader } = this.#cluster;
      const heir = this.#trouble.some();
      if (leader === undefined || heir === undefined) return;
      const request = encodeMessage('MoveLeaderRequest', { targetID: heir.identity.id });
      this.#caller.ask(leader, Method.MoveLeader, request);
    },
    defragmentation: prng => {
      const member = this.#trouble.some();
      if (member === undefined) return;
      // What it wrote last is what a restart finds.
      const answered = (): void => {
        if (prng.nextBelow(2) === 0) this.#trouble.lose(member, 0);
      };
      this.#caller.ask(member, Method.Defragment, encodeMessage('DefragmentRequest', {}), { answered });
    },
    compaction: prng => {
      const member = this.#trouble.some();
      if (member === undefined) return;
      const { revision: now, deletion } = this.#caller;
      // What happened at the revision itself stays: a deletion, too.
      const revision = prng.nextBelow(2) === 0 ? deletion : now - BigInt(prng.nextBelow(20));
      const request = { revision: revision > 1n ? revision : 1n, physical: prng.nextBelow(2) === 0 };
      if (request.revision > this.#caller.compaction) this.#caller.compaction = request.revision;
      const answered = (): void => this.#watchers.lookFrom(member, request.revision);
      this.#caller.ask(member, Method.KvCompact, encodeMessage('CompactionRequest', request), { answered });
    },
    replacement: prng => {
      const { leader, present, up } = this.#cluster;
      const others = present.filter(member => member !== leader);
      const old = others[prng.nextBelow(Math.max(1, others.length))];
      if (old !== undefined && up.length === present.length && this.areOver) this.#replacements.replace(old);
    },
    'power in a replacement': prng => {
      this.#kinds.replacement(prng);
      // A change of the configuration takes a few calls of each disk.
      for (const { disk } of this.#cluster.up) if (prng.nextBelow(2) === 0) disk.cutAfter(prng.nextBelow(12));
    },
    checkpoints: prng => this.#lab.checkpoints(prng),
    'twin checkpoints': prng => this.#lab.twinCheckpoints(prng),
    'clock jump': prng => this.#lab.jump(prng),
    storm: prng => {
      const kinds = faultKinds.filter(kind => kind !== 'storm' && !kind.endsWith('replacement'));
      for (let left = 2 + prng.nextBelow(3); left > 0; left -= 1) {
        this.begin({ kind: kinds[prng.nextBelow(kinds.length)]!, after: 0, seed: prng.nextUint32() });
      }
      this.#trouble.later(prng.nextBelow(4_000), () => this.#leaveAlone(prng));
    },
  };

  #cut(prng: Prng, isCut: (from: number, to: number, one: number) => boolean): void {
    const one = this.#trouble.some()?.position ?? 0;
    this.#trouble.links(prng.nextBelow(8_000), (from, to) => ({ cut: isCut(from, to, one) }));
  }

  /** Damages the disk of a member. It may run for a while, must reject all damage that it meets, and is then replaced. */
  #corrupt(damage: (member: SimulatedMember) => void): void {
    const member = this.#distrusted();
    if (member === undefined) return;
    damage(member);
    member.isRetired = true;
    this.#trouble.later(3_000, () => {
      this.#cluster.kill(member);
      this.#replacements.replace(member);
    });
  }

  #restartCorrupted(member: SimulatedMember): void {
    this.#cluster.kill(member);
    if (!this.#cluster.start(member)) this.#trouble.count('starts refused after damage');
  }

  /** One whose disk may lose everything: all the others are whole. */
  #distrusted(): SimulatedMember | undefined {
    if (!this.#replacements.mayLoseMember) return undefined;
    const member = this.#trouble.some();
    if (member !== undefined) this.#replacements.distrust(member);
    return member;
  }

  /**
   * Heals and isolates a majority, which must then accept a write. Members with an uncertain log do not count toward that
   * majority, so the group may grow until it has all members.
   */
  #leaveAlone(prng: Prng): void {
    const cluster = this.#cluster;
    const { present, time } = cluster;
    if (!this.areOver) return;
    this.#isCalm = true;
    const first = prng.nextBelow(present.length);
    const needed = Math.floor(present.length / 2) + 1;
    const left: SimulatedMember[] = [];
    const certain = (): number => left.filter(({ running }) => running?.uncertain === false).length;
    const isLeft = (position: number): boolean => left.some(member => member.position === position);
    const growGroup = (): void => {
      if (certain() >= needed || left.length === present.length) return;
      while (certain() < needed && left.length < present.length) {
        const member = present[(first + left.length) % present.length]!;
        left.push(member);
        this.#healMember(member);
      }
      cluster.tell(`${left.map(({ identity }) => identity.name)} are left alone`);
      cluster.disturb((from, to) => ({ cut: isLeft(from) !== isLeft(to) }));
    };
    const untilMs = time.nowMs + goesOnWithinMs;
    const write = (): void => {
      if (this.#trouble.isOver) return;
      if (time.nowMs > untilMs) throw new Broken('progress', 'a majority that is left alone does not go on');
      // A fault that began earlier may still damage a log.
      if (left.length === 0 || left.some(({ running }) => running?.uncertain)) growGroup();
      const answered = (): void => {
        this.#isCalm = false;
        cluster.disturb(() => ({}));
      };
      const again = (): void => void time.after(100, write);
      const request = { key: Buffer.from('alone'), value: Buffer.from(`${time.nowMs}`) };
      this.#caller.call(left[prng.nextBelow(needed)]!, 'Put', request, { answered, refused: again });
    };
    write();
  }
}
