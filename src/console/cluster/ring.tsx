/** The members on a circle, with their links. Clicking a member or a link shows its actions. */
import { useSignal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import { findFollowers } from '../../lab/health.js';
import type { ClusterState, MemberState } from '../../lab/responses.js';
import { formatMs } from '../format/numbers.js';
import { selected, votes } from '../lab/store.js';
import {
  type LinkPair,
  labelPosition,
  layOutMembers,
  type Position,
  type Positions,
  pairLinks,
  positionOf,
  toPercent,
} from './layout.js';

/** With more members, the circles are smaller, and only the links of one member have labels. */
const SPARSE_MEMBERS_MAX = 4;

export function Ring(state: ClusterState) {
  const { members, links, leader, quorum } = state;
  const positions = layOutMembers(members);
  const pairs = pairLinks(links, members, leader);
  const leaderState = members.find(({ name }) => name === leader);
  const following = leaderState === undefined ? [] : findFollowers(leaderState, members, links);
  const isDense = members.length > SPARSE_MEMBERS_MAX;
  // A link is selected with the end from which it was reached first.
  const wanted = typeof selected.value === 'string' ? selected.value : (selected.value?.[0] ?? leader);
  const focus = isDense ? (members.find(({ name }) => name === wanted) ?? members[0])?.name : undefined;
  const isLabeled = ({ from, to }: LinkPair): boolean => focus === undefined || from === focus || to === focus;
  return (
    <section class="ring" aria-label="Members and links" data-dense={isDense}>
      <svg viewBox="0 0 1000 800" aria-hidden="true">
        {pairs.map(pair => {
          const { from, to, isCut, isLeaderLink, isActive } = pair;
          const [a, b] = [positionOf(positions, from), positionOf(positions, to)];
          const className = isCut ? 'cut' : isLeaderLink ? 'leader' : isActive ? '' : 'idle';
          return (
            <line
              key={`${from} ${to}`}
              x1={a.x}
              y1={a.y}
              x2={b.x}
              y2={b.y}
              class={className}
              data-labeled={isLabeled(pair)}
            />
          );
        })}
      </svg>
      {members.map(member => (
        <MemberButton
          key={member.name}
          member={member}
          position={positionOf(positions, member.name)}
          follows={following.length >= quorum && following.includes(member)}
          isSelected={selected.value === member.name || (selected.value === null && member.name === leader)}
        />
      ))}
      {pairs.filter(isLabeled).map(pair => {
        const ends = pair.to === focus ? ([pair.to, pair.from] as const) : ([pair.from, pair.to] as const);
        const position = labelPosition(...ends, positions, isDense);
        return <LinkButton key={`${pair.from} ${pair.to}`} pair={pair} ends={ends} position={position} />;
      })}
      {leader !== null && <Heartbeats positions={positions} pairs={pairs} leader={leader} />}
      {votes.value.map(({ id, from, to }) => (
        <Message key={id} from={positionOf(positions, from)} to={positionOf(positions, to)} text="vote" />
      ))}
    </section>
  );
}

interface MemberButtonProps {
  readonly member: MemberState;
  readonly position: Position;
  /** True if the member is connected to a leader that has a quorum. */
  readonly follows: boolean;
  readonly isSelected: boolean;
}

function MemberButton({
  member: { name, state, role, term, disk, isBlocked },
  position,
  follows,
  isSelected,
}: MemberButtonProps) {
  const status = state !== 'running' ? state : isBlocked ? 'blocked' : role;
  const diskFault = disk.full ? 'disk full' : disk.delayMs > 0 ? 'disk slow' : disk.failNextSync ? 'disk faulty' : '';
  return (
    <button
      type="button"
      class="member"
      data-role={status === 'leader' && !follows ? 'stale' : status}
      data-follows={follows}
      aria-pressed={isSelected}
      aria-label={`${name}, ${status}, term ${term}${diskFault && `, ${diskFault}`}`}
      style={toPercent(position)}
      onClick={() => {
        selected.value = name;
      }}
    >
      <b>{name}</b> <span>{status}</span> <span class="term">term {term}</span>{' '}
      {diskFault !== '' && <span class="fault">{diskFault}</span>}
    </button>
  );
}

interface LinkButtonProps {
  readonly pair: LinkPair;
  /** The value of `selected` for this link. */
  readonly ends: readonly [string, string];
  readonly position: Position;
}

function LinkButton({ pair, ends, position }: LinkButtonProps) {
  const { from, to, isCut, isActive, delayMs, dropRate, roundTripMs } = pair;
  const faults = [delayMs > 0 && `+${delayMs} ms`, dropRate > 0 && `${Math.round(dropRate * 1000) / 10}% dropped`]
    .filter(Boolean)
    .join(', ');
  const text = isCut ? 'cut' : faults || (isActive ? formatMs(roundTripMs) : 'idle');
  const selection = selected.value;
  return (
    <button
      type="button"
      class="link"
      data-state={isCut ? 'cut' : faults ? 'faulty' : 'healthy'}
      aria-label={`Link between ${from} and ${to}, ${text}`}
      aria-pressed={Array.isArray(selection) && selection.includes(from) && selection.includes(to)}
      style={toPercent(position)}
      onClick={() => {
        selected.value = ends;
      }}
    >
      {text}
    </button>
  );
}

/** Radius of a member's circle. */
const MEMBER_RADIUS = 125;

/** An animated message between two members. It is a separate element, which the compositor moves without repainting. */
function Message({ from, to, text }: { from: Position; to: Position; text?: string }) {
  const length = Math.hypot(to.x - from.x, to.y - from.y);
  const [x, y] = [((to.x - from.x) / length) * MEMBER_RADIUS, ((to.y - from.y) / length) * MEMBER_RADIUS];
  const path = {
    '--x1': `${(from.x + x) / 10}`,
    '--y1': `${(from.y + y) / 8}`,
    '--x2': `${(to.x - x) / 10}`,
    '--y2': `${(to.y - y) / 8}`,
  };
  return (
    <span class={text === undefined ? 'message' : 'message vote'} style={path} aria-hidden="true">
      {text !== undefined && <b>{text}</b>}
    </span>
  );
}

/** A leader sends ten heartbeats per second. Only one in thirty is drawn, so that it is visible. */
const HEARTBEAT_INTERVAL_MS = 3000;

function Heartbeats({
  positions,
  pairs,
  leader,
}: {
  positions: Positions;
  pairs: readonly LinkPair[];
  leader: string;
}) {
  const beat = useSignal(0);
  useEffect(() => {
    if (matchMedia('(prefers-reduced-motion: reduce)').matches) return undefined;
    const timer = setInterval(() => {
      beat.value += 1;
    }, HEARTBEAT_INTERVAL_MS);
    return () => clearInterval(timer);
  }, [beat]);
  if (beat.value === 0 || votes.value.length > 0) return null;
  return (
    <>
      {pairs
        .filter(({ isLeaderLink }) => isLeaderLink)
        .map(({ from, to }) => {
          const other = from === leader ? to : from;
          return (
            <Message
              key={`${beat.value} ${other}`}
              from={positionOf(positions, leader)}
              to={positionOf(positions, other)}
            />
          );
        })}
    </>
  );
}
