/**
 * The faults of a simulation run. Each one ends after a while, and `heal()` ends all of them. Some are targeted at
 * known bugs, and some start at a protocol event instead of a call count (probes.ts).
 *
 * After a period with several faults at once, the simulator stops disturbing a majority of the members, which must then
 * make progress. That majority must also recover from a kill or a follower's power cut during a write. A member that
 * dies of a full disk fails the run.
 */
import { Prng } from '../../src/base/prng.js';
import type { SimulatedCluster } from '../../src/simulator/cluster.js';
import { type FullDiskKind, ProcessKill } from '../../src/simulator/disk/disk.js';
import type { SimulatedMember } from '../../src/simulator/member.js';
import { Method } from '../../src/wire/methods.js';
import { encodeMessage } from '../support/messages.js';
import { EventCounts } from '../support/required-events.js';
import type { Caller } from './caller.js';
import type { FaultContext } from './fault-context.js';
import { Violation } from './history.js';
import type { HostRequests } from './host-requests.js';
import { MajorityProgress, type WriteFault } from './majority-progress.js';
import { FAULT_KINDS, type Fault, type FaultKind } from './plan.js';
import { Replacements } from './replacements.js';
import { campaignStaleMember, churnLeaders, delayHeartbeats, divergeLogs, raceCandidates } from './targeted-faults.js';
import { changeLeaderAfterSnapshot, PROVOCATIONS, updateMember } from './transitions.js';
import { hasUnreadableRecord, WalDamage } from './wal-damage.js';
import type { Watchers } from './watchers.js';

export const LOSSY = { dropRate: 0.05, minDelayMs: 0, maxDelayMs: 20, duplicateRate: 0.05, reorderRate: 0.1 };
/** Members are idle four election timeouts after the last fault, and leases keep the leader awake for longer. */
const IDLE_MS = { min: 5_000, spread: 8_000 } as const;
/** The faults that a storm or an idle time may start. */
const NESTED_KINDS = FAULT_KINDS.filter(kind => kind !== 'storm' && !kind.endsWith('replacement'));
const MEMBERS_MAX = 5;
const FULL_DISK_KINDS = ['reported', 'reported', 'quota', 'copy-on-write'] as const;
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
  readonly #hostRequests: HostRequests;
  readonly #replacements: Replacements;
  readonly #walDamage: WalDamage;
  /** The latest check of a majority's progress. No fault begins while it runs. */
  #progress: MajorityProgress | undefined;
  /** Number of injected faults, by kind. */
  readonly counts = new EventCounts<FaultKind>();

  constructor(context: FaultContext, watchers: Watchers, hostRequests: HostRequests) {
    const { cluster, caller } = context;
    this.#hostRequests = hostRequests;
    this.#cluster = cluster;
    this.#caller = caller;
    this.#watchers = watchers;
    this.#context = context;
    this.#replacements = new Replacements(this.#context);
    this.#walDamage = new WalDamage(context, this.#replacements);
    cluster.onEnd = (member, cause) => {
      if (member.drive !== undefined && 'syscall' in cause) context.events.count('failed calls of slow disks');
      if (member.isRetired) this.#replacements.replace(member);
      else if (cause instanceof ProcessKill) this.#restartKilled(member);
      else this.#context.restart(member, 3_000);
    };
    cluster.onStop = member => {
      context.events.count('graceful stops');
      context.restart(member, 1_000);
    };
  }

  /** Whether no member replacement is pending. */
  get areOver(): boolean {
    return this.#replacements.areDone;
  }

  begin({ kind, seed, at }: Fault): void {
    const context = this.#context;
    if (context.isOver || this.#progress?.isRunning) return;
    context.prng = new Prng(seed);
    if (at !== undefined) {
      context.on(at, member => {
        if (this.#progress?.isRunning) return;
        context.events.count(`faults at ${at}`);
        context.target = member;
        this.begin({ kind, seed, after: 0 });
        context.target = undefined;
      });
      PROVOCATIONS[at](context);
      return;
    }
    this.#cluster.log(`fault: ${kind}`);
    this.counts.count(kind);
    this.#kinds[kind](context.prng);
  }

  /** Stops injecting faults and restarts all members. */
  heal(): void {
    this.#context.isOver = true;
    this.#cluster.time.wallErrorMs = 0;
    this.#cluster.setLinkFaults(() => ({}));
    for (const member of this.#cluster.present) this.#context.heal(member);
    this.#replacements.finish();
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
    hang: prng => {
      const member = this.#context.pickMember();
      if (member !== undefined) this.#cluster.hang(member, prng.nextBelow(6_000));
    },
    suspension: prng => {
      const forMs = prng.nextBelow(6_000);
      for (const member of this.#cluster.up) this.#cluster.hang(member, forMs);
    },
    'idle time': prng => {
      const forMs = IDLE_MS.min + prng.nextBelow(IDLE_MS.spread);
      this.#hostRequests.clientsWaitUntilMs = this.#cluster.time.nowMs + forMs;
      const kinds = prng.nextBelow(3) === 0 ? (['hang'] as const) : NESTED_KINDS;
      this.#context.later(forMs - prng.nextBelow(1_000), () => this.#beginOneOf(kinds, prng));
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
    'power after a failed sync': prng => {
      const context = this.#context;
      const member = context.pickMember();
      if (member === undefined) return;
      // The write of the next record succeeds, so the restart finds it in the page cache.
      member.disk.failAfter(1);
      context.write(member, 1);
      context.later(20, () => this.#cluster.start(member));
      context.later(20 + prng.nextBelow(500), () => context.cutPowerAndRestart(member, 100));
    },
    'full disk': prng => {
      const member = this.#context.pickMember();
      this.#fillDisk(member, prng.nextBelow(2) * prng.nextBelow(300 << 10), FULL_DISK_KINDS[prng.nextBelow(4)]);
    },
    'full disk in a membership change': () => {
      this.#fillDisk(this.#context.pickFollower(), 0);
      updateMember(this.#context);
    },
    'member update': () => updateMember(this.#context),
    'new learner': () => {
      if (this.#isWhole && this.#cluster.present.length < MEMBERS_MAX) this.#replacements.addLearner();
    },
    'graceful stop': () => {
      const member = this.#context.pickMember();
      if (member !== undefined) this.#cluster.stop(member);
    },
    'leader change after a snapshot': () => changeLeaderAfterSnapshot(this.#context),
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
        this.#context.events.count(event);
        // A running member meets an unreadable page at a read.
        if (damage !== 'unreadable page' || prng.nextBelow(3) === 0) this.#restartCorrupted(member);
      }),
    'damaged last record': prng => this.#walDamage.anyMember(prng),
    'damaged last holder': prng => this.#walDamage.lastHolder(prng),
    'damaged vote': prng => this.#walDamage.vote(prng),
    'torn blackout': () => this.#walDamage.tearAll(),
    'torn write in a bare majority': prng =>
      this.#checkMajorityProgress(prng, majority => {
        for (const member of majority) if (member !== this.#cluster.leader) member.disk.tearNextRecord();
      }),
    'killed write in a bare majority': prng =>
      this.#checkMajorityProgress(prng, majority => {
        for (const { disk } of majority.slice(prng.nextBelow(majority.length))) disk.killInLargeRecord();
      }),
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
    'leader transfer': () => this.#context.moveLeader(this.#context.pickMember()),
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
    replacement: () => {
      const old = this.#context.pickFollower();
      if (old !== undefined && this.#cluster.present.length > 1 && this.#isWhole) this.#replacements.replace(old);
    },
    'power in a replacement': prng => {
      this.#kinds.replacement(prng);
      // A configuration change takes a few disk calls on each member.
      for (const { disk } of this.#cluster.up) if (prng.nextBelow(2) === 0) disk.cutAfter(prng.nextBelow(12));
    },
    checkpoints: prng => this.#hostRequests.checkpoints(prng),
    'twin checkpoints': prng => this.#hostRequests.twinCheckpoints(prng),
    'checkpoint in an index snapshot': prng => this.#hostRequests.checkpointInIndexSnapshot(prng),
    'clock jump': prng => this.#hostRequests.jump(prng),
    storm: prng => {
      for (let left = 2 + prng.nextBelow(3); left > 0; left -= 1) this.#beginOneOf(NESTED_KINDS, prng);
      this.#context.later(prng.nextBelow(4_000), () => this.#checkMajorityProgress(prng));
    },
  };

  /** Whether all members run, and none is being added or replaced. */
  get #isWhole(): boolean {
    return this.#cluster.up.length === this.#cluster.present.length && this.areOver;
  }

  #fillDisk(member: SimulatedMember | undefined, freeBytes: number, kind: FullDiskKind = 'reported'): void {
    if (member === undefined) return;
    // Without a whole spare file, a member on a full copy-on-write disk is allowed to fail.
    const hasSpare = member.disk.hasSpare && !member.disk.isFilled;
    member.disk.fill(freeBytes, kind === 'copy-on-write' && !hasSpare ? 'quota' : kind);
    this.#context.later(3_000, () => member.disk.heal());
  }

  #beginOneOf(kinds: readonly FaultKind[], prng: Prng): void {
    this.begin({ kind: kinds[prng.nextBelow(kinds.length)]!, after: 0, seed: prng.nextUint32() });
  }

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
    if (!this.#cluster.start(member)) this.#context.events.count('starts refused after damage');
  }

  /** Picks a member whose disk may lose all data. Returns undefined unless all other members are intact. */
  #pickForDataLoss(): SimulatedMember | undefined {
    if (!this.#replacements.mayLoseMember) return undefined;
    const member = this.#context.pickMember();
    if (member !== undefined) this.#replacements.markUnreliable(member);
    return member;
  }

  #checkMajorityProgress(prng: Prng, fault?: WriteFault): void {
    if (this.areOver && !this.#progress?.isRunning) this.#progress = new MajorityProgress(this.#context, prng, fault);
  }

  /** Restarts a member whose process was killed during a write. Only a power cut may tear a record. */
  #restartKilled(member: SimulatedMember): void {
    this.#context.events.count('kills during a write');
    if (hasUnreadableRecord(member)) throw new Violation('logs', `a kill tore a record of ${member.identity.name}`);
    this.#context.restart(member, 500);
  }
}
