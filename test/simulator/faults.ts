/** The faults of a simulation run. Each one ends after a while, and `heal()` ends all of them. */
import { Prng } from '../../src/base/prng.js';
import type { SimulatedCluster } from '../../src/simulator/cluster.js';
import type { SimulatedMember } from '../../src/simulator/member.js';
import { Method } from '../../src/wire/methods.js';
import { encodeMessage } from '../support/messages.js';
import type { Caller } from './caller.js';
import type { FaultContext } from './fault-context.js';
import { Violation } from './history.js';
import type { Lab } from './lab.js';
import { FAULT_KINDS, type Fault, type FaultKind } from './plan.js';
import { Replacements } from './replacements.js';
import { campaignStaleMember, churnLeaders, delayHeartbeats, divergeLogs, raceCandidates } from './targeted-faults.js';
import { WalDamage } from './wal-damage.js';
import type { Watchers } from './watchers.js';

const LOSSY = { dropPermille: 50, delayMsMin: 0, delayMsMax: 20, duplicatePermille: 50, reorderPermille: 100 };
/** Time within which a healthy majority must elect a leader and commit a write. */
const PROGRESS_TIMEOUT_MS = 30_000;
const PAGE_DAMAGES = [
  ['missing entries', 'pages with missing entries'],
  ['unreadable page', 'unreadable pages'],
  ['lost commit', 'lost commits'],
] as const;

export class Faults {
  readonly #cluster: SimulatedCluster;
  readonly #caller: Caller;
  readonly #watchers: Watchers;
  readonly #context: FaultContext;
  readonly #lab: Lab;
  readonly #replacements: Replacements;
  readonly #walDamage: WalDamage;
  /** Whether a majority is being checked for progress. No fault begins meanwhile. */
  #isCheckingProgress = false;
  /** Number of injected faults, by kind. */
  readonly counts = new Map<string, number>();

  constructor(context: FaultContext, watchers: Watchers, lab: Lab) {
    const { cluster, caller } = context;
    this.#lab = lab;
    this.#cluster = cluster;
    this.#caller = caller;
    this.#watchers = watchers;
    this.#context = context;
    this.#replacements = new Replacements(this.#context);
    this.#walDamage = new WalDamage(context, this.#replacements);
    cluster.onEnd = member => {
      if (member.isRetired) this.#replacements.replace(member);
      else this.#context.restart(member, 3_000);
    };
  }

  /** Whether no member replacement is pending. */
  get areOver(): boolean {
    return this.#replacements.areDone;
  }

  begin({ kind, seed }: Fault): void {
    const context = this.#context;
    if (context.isOver || this.#isCheckingProgress) return;
    context.prng = new Prng(seed);
    this.#cluster.log(`fault: ${kind}`);
    this.counts.set(kind, (this.counts.get(kind) ?? 0) + 1);
    this.#kinds[kind](context.prng);
  }

  /** Stops injecting faults and restarts all members. */
  heal(): void {
    this.#context.isOver = true;
    this.#cluster.time.wallErrorMs = 0;
    this.#cluster.setLinkFaults(() => ({}));
    for (const member of this.#cluster.present) this.#healMember(member);
    this.#replacements.finish();
  }

  #healMember(member: SimulatedMember): void {
    member.disk.heal();
    member.diskCallMs = 1;
    this.#cluster.start(member);
  }

  readonly #kinds: Record<FaultKind, (prng: Prng) => void> = {
    power: prng => this.#context.cutPowerAndRestart(this.#context.pickMember(), prng.nextBelow(3_000)),
    'power in a call': prng => this.#context.pickMember()?.disk.cutAfter(prng.nextBelow(30)),
    kill: prng => {
      const member = this.#context.pickMember();
      if (member === undefined) return;
      this.#cluster.kill(member);
      this.#context.restart(member, prng.nextBelow(2_000));
    },
    pause: prng => {
      const member = this.#context.pickMember();
      if (member !== undefined) this.#cluster.pause(member, prng.nextBelow(6_000));
    },
    isolated: prng => this.#cut(prng, (from, to, one) => from === one || to === one),
    'inbound cut': prng => this.#cut(prng, (_, to, one) => to === one),
    'outbound cut': prng => this.#cut(prng, (from, _, one) => from === one),
    halves: prng => {
      const left = this.#cluster.members.map(() => prng.nextBelow(2));
      this.#cut(prng, (from, to) => left[from] !== left[to]);
    },
    lossy: prng => this.#context.links(prng.nextBelow(8_000), () => LOSSY),
    'slow disk': prng => {
      const member = this.#context.pickMember();
      if (member === undefined) return;
      member.diskCallMs = 1 + prng.nextBelow(2_000);
      this.#context.later(5_000, () => {
        member.diskCallMs = 1;
      });
    },
    'failing disk': prng => this.#context.pickMember()?.disk.failAfter(prng.nextBelow(30)),
    'full disk': prng => {
      const member = this.#context.pickMember();
      if (member === undefined) return;
      member.disk.fill(prng.nextBelow(300 << 10));
      this.#context.later(3_000, () => member.disk.heal());
    },
    'ignored fsync': prng => {
      const member = this.#pickForDataLoss();
      if (member === undefined) return;
      member.isRetired = true;
      member.disk.ignoresSyncs = true;
      this.#context.later(prng.nextBelow(3_000), () => {
        this.#cluster.cutPower(member);
        this.#replacements.replace(member);
      });
    },
    'bit flip': () =>
      this.#corrupt(member => {
        this.#cluster.log(`a bit is flipped in ${member.disk.flipRandomBit()}`);
        this.#restartCorrupted(member);
      }),
    'damaged page': prng =>
      this.#corrupt(member => {
        const [damage, event] = PAGE_DAMAGES[prng.nextBelow(PAGE_DAMAGES.length)]!;
        this.#cluster.log(`${damage} in ${member.disk.damagePage(damage)}`);
        this.#context.count(event);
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
      for (const member of this.#cluster.up) this.#context.cutPowerAndRestart(member, prng.nextBelow(1_000));
    },
    'competing candidates': () => raceCandidates(this.#context),
    'leader churn': () => churnLeaders(this.#context),
    'divergent logs': () => divergeLogs(this.#context),
    'stale candidate': () => campaignStaleMember(this.#context),
    'delayed heartbeats': () => delayHeartbeats(this.#context),
    'leader transfer': () => {
      const { leader } = this.#cluster;
      const transferee = this.#context.pickMember();
      if (leader === undefined || transferee === undefined) return;
      const request = encodeMessage('MoveLeaderRequest', { targetID: transferee.identity.id });
      this.#caller.send(leader, Method.MoveLeader, request);
    },
    defragmentation: prng => {
      const member = this.#context.pickMember();
      if (member === undefined) return;
      // A restart must find what the defragmentation wrote last.
      const onResponse = (): void => {
        if (prng.nextBelow(2) === 0) this.#context.cutPowerAndRestart(member, 0);
      };
      this.#caller.send(member, Method.Defragment, encodeMessage('DefragmentRequest', {}), { onResponse });
    },
    compaction: prng => {
      const member = this.#context.pickMember();
      if (member === undefined) return;
      const { revision: now, deletion } = this.#caller;
      // A compaction retains the changes at its own revision, including a deletion.
      const revision = prng.nextBelow(2) === 0 ? deletion : now - BigInt(prng.nextBelow(20));
      const request = { revision: revision > 1n ? revision : 1n, physical: prng.nextBelow(2) === 0 };
      if (request.revision > this.#caller.compaction) this.#caller.compaction = request.revision;
      const onResponse = (): void => this.#watchers.watchAllFrom(member, request.revision);
      this.#caller.send(member, Method.KvCompact, encodeMessage('CompactionRequest', request), { onResponse });
    },
    replacement: prng => {
      const { leader, present, up } = this.#cluster;
      const others = present.filter(member => member !== leader);
      const old = others[prng.nextBelow(Math.max(1, others.length))];
      if (old !== undefined && up.length === present.length && this.areOver) this.#replacements.replace(old);
    },
    'power in a replacement': prng => {
      this.#kinds.replacement(prng);
      // A configuration change takes a few disk calls on each member.
      for (const { disk } of this.#cluster.up) if (prng.nextBelow(2) === 0) disk.cutAfter(prng.nextBelow(12));
    },
    checkpoints: prng => this.#lab.checkpoints(prng),
    'twin checkpoints': prng => this.#lab.twinCheckpoints(prng),
    'clock jump': prng => this.#lab.jump(prng),
    storm: prng => {
      const kinds = FAULT_KINDS.filter(kind => kind !== 'storm' && !kind.endsWith('replacement'));
      for (let left = 2 + prng.nextBelow(3); left > 0; left -= 1) {
        this.begin({ kind: kinds[prng.nextBelow(kinds.length)]!, after: 0, seed: prng.nextUint32() });
      }
      this.#context.later(prng.nextBelow(4_000), () => this.#checkMajorityProgress(prng));
    },
  };

  #cut(prng: Prng, isCut: (from: number, to: number, one: number) => boolean): void {
    const one = this.#context.pickMember()?.position ?? 0;
    this.#context.links(prng.nextBelow(8_000), (from, to) => ({ cut: isCut(from, to, one) }));
  }

  /**
   * Damages the disk of a member. It may run for a while, must reject all damage that it meets, and is then
   * replaced.
   */
  #corrupt(damage: (member: SimulatedMember) => void): void {
    const member = this.#pickForDataLoss();
    if (member === undefined) return;
    damage(member);
    member.isRetired = true;
    this.#context.later(3_000, () => {
      this.#cluster.kill(member);
      this.#replacements.replace(member);
    });
  }

  #restartCorrupted(member: SimulatedMember): void {
    this.#cluster.kill(member);
    if (!this.#cluster.start(member)) this.#context.count('starts refused after damage');
  }

  /** Picks a member whose disk may lose all data. Returns undefined unless all other members are intact. */
  #pickForDataLoss(): SimulatedMember | undefined {
    if (!this.#replacements.mayLoseMember) return undefined;
    const member = this.#context.pickMember();
    if (member !== undefined) this.#replacements.markUnreliable(member);
    return member;
  }

  /**
   * Heals and isolates a majority, which must then accept a write. Members with an uncertain log do not count
   * toward that
   * majority, so the group may grow until it has all members.
   */
  #checkMajorityProgress(prng: Prng): void {
    const cluster = this.#cluster;
    const { present, time } = cluster;
    if (!this.areOver) return;
    this.#isCheckingProgress = true;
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
      cluster.log(`${left.map(({ identity }) => identity.name)} are healed and isolated from the rest`);
      cluster.setLinkFaults((from, to) => ({ cut: isLeft(from) !== isLeft(to) }));
    };
    const untilMs = time.nowMs + PROGRESS_TIMEOUT_MS;
    const write = (): void => {
      if (this.#context.isOver) return;
      if (time.nowMs > untilMs) throw new Violation('progress', 'a healthy majority makes no progress');
      // A fault that began earlier may still damage a log.
      if (left.length === 0 || left.some(({ running }) => running?.uncertain)) growGroup();
      const onResponse = (): void => {
        this.#isCheckingProgress = false;
        cluster.setLinkFaults(() => ({}));
      };
      const retry = (): void => void time.after(100, write);
      const request = { key: Buffer.from('alone'), value: Buffer.from(`${time.nowMs}`) };
      this.#caller.call(left[prng.nextBelow(needed)]!, 'Put', request, { onResponse, onError: retry });
    };
    write();
  }
}
