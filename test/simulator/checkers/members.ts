/** Checks state that clients cannot see: the members' logs, and resources that remain after all clients have left. */
import type { SimulatedMember } from '../../../src/simulator/member.js';
import type { LogEntry } from '../../../src/transport/control.js';
import { Scalar } from '../../../src/transport/metric-cells.js';
import { formatValue, isSame, Violation } from '../history.js';

/** Gauges that are 0 in a member without clients. */
const GAUGES = ['proposalsPending', 'dbOpenReads', 'watchStreams', 'watchers', 'hostBacklogBytes'] as const;

/** I5: members that have a committed entry at an index have the same one. */
export function checkLogs(members: readonly SimulatedMember[]): void {
  const known = new Map<number, LogEntry>();
  for (const { running, metrics, identity } of members) {
    for (const entry of running?.entries(1, metrics.get(Scalar.proposalsCommitted) + 1) ?? []) {
      const other = known.get(entry.index) ?? entry;
      known.set(entry.index, other);
      if (!isSame(entry, other))
        throw new Violation('logs', `${identity.name} has ${formatValue(entry)}, not ${formatValue(other)}`);
    }
  }
}

/** Names something that a member holds although no client needs it; undefined if there is nothing. */
export function findLeak(members: readonly SimulatedMember[]): string | undefined {
  for (const { metrics, identity, disk, directory } of members) {
    const gauge = GAUGES.find(name => metrics.get(Scalar[name]) !== 0);
    if (gauge !== undefined) return `${identity.name} has ${metrics.get(Scalar[gauge])} ${gauge}`;
    const states = disk.files.list(directory).filter(name => name.startsWith('state-'));
    if (states.length > 1) return `${identity.name} keeps ${states.join(' and ')}`;
  }
  return undefined;
}
