/** The cells that describe a member, in `kvorum status` and `kvorum lab state`. */
import type { HealthLink, HealthMember } from '../../lab/health.js';
import type { Cell } from './style.js';

/** Returns the role of a running member, and otherwise its state. */
export function roleCell({ state, role, isDamaged }: Pick<HealthMember, 'state' | 'role' | 'isDamaged'>): Cell {
  if (state !== 'running') return { text: isDamaged === true ? 'damaged' : state, color: 'red' };
  if (role === 'leader') return { text: role, color: 'green' };
  return { text: role ?? '', color: role === 'follower' || role === 'learner' ? undefined : 'yellow' };
}

/** Returns an endpoint as commands accept it, without the default scheme. */
export function shortenEndpoint(url: string): string {
  return url.replace(/^http:\/\//, '');
}

/** Describes the faults of a member's disk and of the messages that it sends. */
export function listFaults(
  { name, disk = {} }: Pick<HealthMember, 'name' | 'disk'>,
  links: readonly HealthLink[],
): string[] {
  const receivers = new Map<string, string[]>();
  for (const { to, cut, delayMs, dropRate } of links.filter(({ from }) => from === name)) {
    const faults = [
      cut && 'cut',
      delayMs > 0 && `${delayMs} ms delay`,
      dropRate > 0 && `${Math.round(dropRate * 1_000) / 10}% loss`,
    ];
    for (const fault of faults) if (fault !== false) receivers.set(fault, [...(receivers.get(fault) ?? []), to]);
  }
  return [
    ...(disk.full === true ? ['disk full'] : []),
    ...((disk.delayMs ?? 0) > 0 ? [`fsync +${disk.delayMs} ms`] : []),
    ...(disk.failNextSync === true ? ['next fsync fails'] : []),
    ...[...receivers].map(([fault, names]) => `${fault} to ${names.join(',')}`),
  ];
}
