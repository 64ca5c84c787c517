/**
 * The members' logs on a common axis: committed, uncommitted and divergent entries.
 *
 *     m1  ████████████████████████▒▒        committed, then uncommitted entries
 *     m2  ███████████████╱╱                 behind, with two entries that are not in the leader's log
 */

import type { ClusterState, MemberState } from '../../lab/responses.js';
import { formatCount } from '../format/numbers.js';
import { findLagging } from '../format/summary.js';
import { settledIndex } from '../lab/store.js';
import { splitLog } from './segments.js';

/** Possible numbers of visible entries. When the logs reach the right edge, the view scrolls by a quarter. */
const WINDOW_SIZES = [60, 120, 240, 360, 1_200, 4_800] as const;

interface Scale {
  readonly start: number;
  readonly size: number;
  readonly last: number;
}

const left = (index: number, { start, size }: Scale): string => `${((index - start) / size) * 100}%`;
const span = (from: number, to: number, scale: Scale) => ({
  left: left(from, scale),
  width: `${((to - from) / scale.size) * 100}%`,
});

function computeScale(members: readonly MemberState[]): Scale {
  const ends = members.map(({ lastIndex }) => lastIndex);
  const last = Math.max(...ends);
  const lag = last - Math.min(...ends);
  const size = WINDOW_SIZES.find(width => width * 0.7 > lag + 4) ?? 4_800;
  return { start: Math.max(0, Math.ceil((last + 1) / (size / 4)) * (size / 4) - size), size, last };
}

export function Lanes(state: ClusterState) {
  const { members, leader } = state;
  const lagging = findLagging(state, settledIndex.value);
  const scale = computeScale(members);
  const { start, size } = scale;
  const leaderState = members.find(({ name }) => name === leader);
  const terms = ((leaderState ?? members[0])?.terms ?? []).filter(
    // If two term labels would overlap, show the later one.
    ([index], at, runs) => index > start && (runs[at + 1]?.[0] ?? Number.POSITIVE_INFINITY) - index > size / 9,
  );
  const step = size / 6;
  const ticks = Array.from({ length: 6 }, (_, at) => (Math.ceil(start / step) + at) * step).filter(
    // A label at the right edge would not fit.
    index => index > 0 && index - start < size * 0.9 && !terms.some(([first]) => Math.abs(first - index) < size / 9),
  );
  return (
    <section
      class="lanes"
      aria-label="Logs"
      data-dense={members.length > 4}
      style={{ '--cell': `${100 / size}%`, '--gap': size > 130 ? '0px' : '1.5px' }}
    >
      <header>
        <h2>Logs</h2>
        <ul class="legend">
          <li>
            <i class="run committed" />
            committed
          </li>
          <li>
            <i class="run pending" />
            uncommitted
          </li>
          <li>
            <i class="run divergent" />
            not in the leader’s log
          </li>
        </ul>
        <a href="#/log">View entries</a>
      </header>
      {members.map(member => (
        <Lane
          key={member.name}
          member={member}
          isLagging={lagging.includes(member)}
          leaderState={leaderState}
          scale={scale}
        />
      ))}
      <div class="axis" aria-hidden="true">
        {ticks.map(index => (
          <span key={index} style={{ left: left(index, scale) }}>
            {formatCount(index)}
          </span>
        ))}
        {terms.map(([index, term]) => (
          <span key={`term ${term}`} class="term" style={{ left: left(index, scale) }}>
            term {term}
          </span>
        ))}
      </div>
    </section>
  );
}

function Lane({
  member,
  isLagging,
  leaderState,
  scale,
}: {
  member: MemberState;
  isLagging: boolean;
  leaderState: MemberState | undefined;
  scale: Scale;
}) {
  const { name, lastIndex, commitIndex, discardedCount } = member;
  const discarded = member.discarded.filter(([index]) => index >= scale.start);
  const uncommitted = lastIndex - commitIndex;
  const behind = scale.last - lastIndex;
  const [first, last] = [discarded[0]?.[0], discarded.at(-1)?.[0]];
  const remark =
    discardedCount > 0
      ? `${formatCount(discardedCount)} discarded`
      : isLagging && behind > 0
        ? `${formatCount(behind)} behind`
        : '';
  const parts = [
    `${formatCount(commitIndex)} committed`,
    uncommitted > 0 && `${uncommitted} uncommitted`,
    remark,
  ].filter(Boolean);
  return (
    <div class="lane" role="img" aria-label={`${name}: ${parts.join(', ')}`}>
      <b>{name}</b>
      <div class="track">
        {splitLog(member, leaderState, scale.start).map(({ from, to, kind }) => (
          <i key={from} class={`run ${kind}`} style={span(from, to, scale)} />
        ))}
      </div>
      {first !== undefined && last !== undefined && (
        <div class="discarded">
          <i class="run" style={span(first, last + 1, scale)} />
        </div>
      )}
      <span class="index">
        {formatCount(lastIndex)} <small>{remark}</small>
      </span>
    </div>
  );
}
