/**
 * The whole cluster as `GET /lab/state` tells it, read from shared memory: no member is asked, so there is an answer also
 * when none can give one.
 */
import type { Cluster } from '../host/cluster/cluster.js';
import { Supervised } from '../host/cluster/supervised.js';
import { sleep } from '../runtime/clock.js';
import { realClock } from '../runtime/real-clock.js';
import { Cell, type RemoteMemberControl, Role } from '../transport/control.js';
import { LinkFaults } from '../transport/faults.js';
import { readLogSummary } from '../transport/log-summary.js';
import { PeerHistogram, Scalar } from '../transport/metric-cells.js';
import type { Checkpoints } from './checkpoints.js';
import { LabError } from './error.js';
import type { Recent } from './recent.js';

/** What is worked on. */
export interface Experiment {
  readonly cluster: Cluster;
  readonly checkpoints: Checkpoints;
  /** How far time was moved. */
  advancedSeconds: number;
}

export type MemberRole = 'follower' | 'pre-candidate' | 'candidate' | 'leader' | 'learner';

export interface MemberState {
  readonly name: string;
  readonly id: string;
  readonly endpoint: string;
  readonly state: 'running' | 'paused' | 'down';
  /** Null: it is down. */
  readonly role: MemberRole | null;
  readonly term: number;
  /** Whom it follows. */
  readonly leader: string | null;
  /** Who has its vote in `voteTerm`. */
  readonly vote: string | null;
  readonly voteTerm: number;
  readonly lastIndex: number;
  readonly commitIndex: number;
  readonly appliedIndex: number;
  /** The end of its log as runs: [first index, term]. */
  readonly terms: readonly (readonly [firstIndex: number, term: number])[];
  /** Entries that a new leader replaced lately. */
  readonly discarded: readonly (readonly [index: number, term: number])[];
}

export interface LinkState {
  readonly from: string;
  readonly to: string;
  readonly cut: boolean;
  readonly delayMs: number;
  readonly dropPermille: number;
  readonly roundTripMs: number | null;
}

export interface ClusterState {
  readonly leader: string | null;
  readonly quorum: number;
  readonly revision: number;
  readonly compactRevision: number;
  readonly keys: number;
  /** The last one that was made. */
  readonly checkpoint: string | null;
  readonly clock: { readonly advancedSeconds: number };
  readonly members: readonly MemberState[];
  readonly links: readonly LinkState[];
}

const roles: ReadonlyMap<number, MemberRole> = new Map([
  [Role.follower, 'follower'],
  [Role.preCandidate, 'pre-candidate'],
  [Role.candidate, 'candidate'],
  [Role.leader, 'leader'],
]);

/** How long a member may take to answer. */
const answerMs = 2_000;

/** How long a replaced entry is told of, and how many at most. */
const discardedMs = 15_000;
const discardedMax = 200;

/** The cluster's members as the host knows them: these are the very objects of `members`. */
export function seatsOf({ members }: Pick<Cluster, 'members'>): readonly Supervised[] {
  return members.filter(member => member instanceof Supervised);
}

/** Whoever leads, as far as one knows. */
export function leadingSeat(cluster: Pick<Cluster, 'members' | 'leader'>): Supervised | undefined {
  const leader = cluster.leader();
  return seatsOf(cluster).find(seat => seat === leader);
}

/** A member by name or hexadecimal id; throws LabError. */
export function seatOf(cluster: Pick<Cluster, 'members'>, nameOrId: string): Supervised {
  const seats = seatsOf(cluster);
  const seat = seats.find(({ name, id }) => name === nameOrId || id === nameOrId);
  if (seat !== undefined) return seat;
  throw new LabError(404, 'member', `no member ${nameOrId}; there are ${seats.map(({ name }) => name).join(', ')}`);
}

/** The leader, or whoever is up. Throws LabError. */
export function servingSeat(cluster: Pick<Cluster, 'members' | 'leader'>): Supervised {
  const seat = leadingSeat(cluster) ?? seatsOf(cluster).find(({ running, paused }) => running && !paused);
  if (seat !== undefined) return seat;
  throw new LabError(503, 'no-member', 'no member is up; start one: POST /lab/start');
}

/** What a member tells of its insides; undefined: it is down, paused, or busy for longer than anybody waits. */
export function answerOf<Answer>(
  { handle }: Supervised,
  question: (control: RemoteMemberControl) => Promise<Answer>,
): Promise<Answer | undefined> {
  return Promise.race([handle.ask(question), sleep(realClock, answerMs, { ref: false })]);
}

export function readState({ cluster, checkpoints, advancedSeconds }: Experiment, recent: Recent): ClusterState {
  const seats = seatsOf(cluster);
  const leader = leadingSeat(cluster);
  const members = seats.map(seat => memberState(seat, seats));
  const voters = seats.filter(seat => !isLearner(seat)).length;
  // Whoever leads is ahead; without a leader, who has applied most.
  const appliedBy = ({ handle }: Supervised): number => handle.metrics.get(Scalar.proposalsApplied);
  const source = leader ?? seats.toSorted((a, b) => appliedBy(b) - appliedBy(a))[0];
  const read = (scalar: number): number => Math.max(0, source?.handle.metrics.get(scalar) ?? 0);
  return {
    leader: leader?.name ?? null,
    quorum: Math.floor(voters / 2) + 1,
    revision: read(Scalar.currentRevision),
    compactRevision: read(Scalar.compactRevision),
    keys: read(Scalar.keys),
    checkpoint: checkpoints.last,
    clock: { advancedSeconds },
    members,
    links: seats.flatMap(seat => linksOf(seat, seats, recent)),
  };
}

/** Also of a member that is down: it counts no more than before. */
function isLearner({ handle }: Supervised): boolean {
  return handle.metrics.get(Scalar.isLearner) === 1;
}

function memberState(seat: Supervised, seats: readonly Supervised[]): MemberState {
  const { handle, running, paused } = seat;
  const { cells, metrics } = handle;
  const nameAt = (cell: number): string | null => {
    const position = cells.get(cell);
    return seats.find(other => other.handle.position === position)?.name ?? null;
  };
  const { lastIndex, runs, replaced } = readLogSummary(cells, Cell.logSummary);
  const role = isLearner(seat) ? 'learner' : roles.get(cells.get(Cell.role));
  const since = realClock.wallMs() - discardedMs;
  const discarded = replaced
    .filter(({ atMs }) => atMs > since)
    .flatMap(({ firstIndex, lastIndex: last, term }) =>
      Array.from(
        { length: Math.min(discardedMax, last - firstIndex + 1) },
        (_, at) => [firstIndex + at, term] as const,
      ),
    );
  return {
    name: seat.name,
    id: seat.id,
    endpoint: seat.endpoint,
    state: paused ? 'paused' : running ? 'running' : 'down',
    role: running ? (role ?? null) : null,
    term: cells.get(Cell.term),
    leader: running ? nameAt(Cell.leaderPosition) : null,
    vote: nameAt(Cell.votePosition),
    voteTerm: cells.get(Cell.term),
    lastIndex,
    commitIndex: Math.min(lastIndex, metrics.get(Scalar.proposalsCommitted)),
    appliedIndex: metrics.get(Scalar.proposalsApplied),
    terms: runs.map(({ firstIndex, term }) => [firstIndex, term] as const),
    discarded: discarded.slice(-discardedMax),
  };
}

function linksOf({ name, handle }: Supervised, seats: readonly Supervised[], recent: Recent): LinkState[] {
  const blocks = handle.metrics.peers();
  return handle.recipe.peers().flatMap(({ position, id, toPeer }) => {
    const to = seats.find(other => other.handle.position === position)?.name;
    if (to === undefined) return [];
    const { cut, dropPermille, delayMsMin } = new LinkFaults(toPeer).get();
    const block = blocks.find(peer => peer.id === id);
    const trips = block === undefined ? undefined : handle.metrics.read(PeerHistogram.roundTripFine, block.from);
    const roundTripMs = trips === undefined ? null : (recent.since(`${name} ${to}`, trips)?.meanMs ?? null);
    return [{ from: name, to, cut, delayMs: delayMsMin, dropPermille, roundTripMs }];
  });
}
