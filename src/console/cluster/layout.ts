/** Positions of the members and links: on a circle, in a 1000 by 800 box. */
import type { LinkState, MemberState } from '../../lab/responses.js';

export interface Position {
  readonly x: number;
  readonly y: number;
}

export type Positions = ReadonlyMap<string, Position>;

export function layOutMembers(members: readonly MemberState[]): Positions {
  const radius = members.length === 1 ? 0 : members.length > 4 ? 325 : 300;
  // The center of a triangle is below the center of its bounding box.
  const middle = members.length === 3 ? 470 : members.length % 2 === 1 && members.length > 1 ? 415 : 400;
  return new Map(
    members.map(({ name }, at) => {
      const angle = (at / members.length) * 2 * Math.PI - Math.PI / 2;
      return [name, { x: 500 + radius * 1.15 * Math.cos(angle), y: middle + radius * Math.sin(angle) }];
    }),
  );
}

export const positionOf = (positions: Positions, name: string): Position => positions.get(name) ?? { x: 500, y: 400 };

export const toPercent = ({ x, y }: Position) => ({ left: `${x / 10}%`, top: `${y / 8}%` });

/**
 * Positions a link's label: at the middle of a side, or on a diagonal before it crosses another diagonal. If only the
 * links of `from` have labels, those of its diagonals are near the other end, where they are far apart.
 */
export function labelPosition(from: string, to: string, positions: Positions, isOneMember: boolean): Position {
  const names = [...positions.keys()];
  const apart = Math.abs(names.indexOf(from) - names.indexOf(to));
  const part = apart === 1 || apart === names.length - 1 ? 0.5 : isOneMember ? 0.66 : 0.34;
  const [a, b] = [positionOf(positions, from), positionOf(positions, to)];
  return { x: a.x + (b.x - a.x) * part, y: a.y + (b.y - a.y) * part };
}

/** The two directed links between two members, combined. */
export interface LinkPair {
  readonly from: string;
  readonly to: string;
  readonly isCut: boolean;
  readonly delayMs: number;
  readonly dropRate: number;
  readonly roundTripMs: number | null;
  /** True if both members are running and the link is not cut. */
  readonly isActive: boolean;
  /** True if the link is active and one of its ends is the leader. */
  readonly isLeaderLink: boolean;
}

export function pairLinks(
  links: readonly LinkState[],
  members: readonly MemberState[],
  leader: string | null,
): readonly LinkPair[] {
  const up = new Set(members.filter(({ state }) => state === 'running').map(({ name }) => name));
  const order = members.map(({ name }) => name);
  return links
    .filter(({ from, to }) => order.indexOf(from) < order.indexOf(to))
    .map(link => {
      const { from, to } = link;
      const back = links.find(other => other.from === to && other.to === from) ?? link;
      const isCut = link.cut || back.cut;
      const isActive = !isCut && up.has(from) && up.has(to);
      return {
        from,
        to,
        isCut,
        isActive,
        isLeaderLink: isActive && (from === leader || to === leader),
        delayMs: Math.max(link.delayMs, back.delayMs),
        dropRate: Math.max(link.dropRate, back.dropRate),
        roundTripMs: link.roundTripMs ?? back.roundTripMs,
      };
    });
}
