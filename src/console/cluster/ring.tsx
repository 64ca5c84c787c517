/**
 * The members on a circle, with their links. Clicking a member shows its actions; clicking a link cuts or reconnects
 * it.
 */
import { useSignal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import type { ClusterState, MemberState } from '../../lab/responses.js';
import { formatMs } from '../format/numbers.js';
import { findFollowers } from '../format/summary.js';
import { runAction, selected, votes } from '../lab/store.js';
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

export function Ring(state: ClusterState) {
  const { members, links, leader, quorum } = state;
  const positions = layOutMembers(members);
  const pairs = pairLinks(links, members, leader);
  const leaderState = members.find(({ name }) => name === leader);
  const following = leaderState === undefined ? [] : findFollowers(leaderState, members, links);
  return (
    <section class="ring" aria-label="Members and links">
      <svg viewBox="0 0 1000 800" aria-hidden="true">
        {pairs.map(({ from, to, isCut, isLeaderLink, isActive }) => {
          const [a, b] = [positionOf(positions, from), positionOf(positions, to)];
          const className = isCut ? 'cut' : isLeaderLink ? 'leader' : isActive ? '' : 'idle';
          return <line key={`${from} ${to}`} x1={a.x} y1={a.y} x2={b.x} y2={b.y} class={className} />;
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
      {pairs.map(pair => (
        <LinkButton
          key={`${pair.from} ${pair.to}`}
          pair={pair}
          position={labelPosition(pair.from, pair.to, positions)}
        />
      ))}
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

function MemberButton({ member: { name, state, role, term }, position, follows, isSelected }: MemberButtonProps) {
  const status = state === 'running' ? role : state;
  return (
    <button
      type="button"
      class="member"
      data-role={status === 'leader' && !follows ? 'stale' : status}
      data-follows={follows}
      aria-pressed={isSelected}
      aria-label={`${name}, ${status}, term ${term}`}
      style={toPercent(position)}
      onClick={() => {
        selected.value = name;
      }}
    >
      <b>{name}</b>
      <span>{status}</span>
      <span class="term">term {term}</span>
    </button>
  );
}

function LinkButton({ pair, position }: { pair: LinkPair; position: Position }) {
  const { from, to, isCut, isActive, delayMs, dropRate, roundTripMs } = pair;
  const faults = [delayMs > 0 && `+${delayMs} ms`, dropRate > 0 && `${Math.round(dropRate * 1000) / 10}% dropped`]
    .filter(Boolean)
    .join(', ');
  const text = isCut ? 'cut' : faults || (isActive ? formatMs(roundTripMs) : 'idle');
  const action = isCut ? 'reconnect' : 'cut';
  return (
    <button
      type="button"
      class="link"
      data-state={isCut ? 'cut' : faults ? 'faulty' : 'healthy'}
      aria-label={`Link between ${from} and ${to}, ${text}: ${action} it`}
      style={toPercent(position)}
      onClick={() => {
        selected.value = [from, to];
        void runAction(action, { from, to });
      }}
    >
      <span class="now">{text}</span>
      <span class="hint" aria-hidden="true">
        {action}
      </span>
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
