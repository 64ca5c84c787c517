/** The buttons of the `heal` action. */
import { describeProxyFault } from '../../lab/client-faults.js';
import type { ClusterState, MemberState } from '../../lab/responses.js';
import { ActionButton } from './action.js';

/** Heals links, proxies and rules. Its label names everything that it would change. */
export function HealButton(state: ClusterState) {
  return (
    <ActionButton action="heal" disabled={!hasNetworkFaults(state)}>
      Heal all links{hasProxyFaults(state) && ' and proxies'}
      {state.rules.length > 0 && ', end all rules'}
      {state.silentConnections !== undefined && ', close silent connections'}
    </ActionButton>
  );
}

/** Also clears the faults of disks, and resumes and starts the members. */
export function HealAllButton(state: ClusterState) {
  const hasFaults = hasNetworkFaults(state) || state.members.some(hasMemberFaults);
  return (
    <ActionButton action="heal" body={{ all: true }} disabled={!hasFaults}>
      Undo all faults
    </ActionButton>
  );
}

function hasNetworkFaults(state: ClusterState): boolean {
  const hasLinkFaults = state.links.some(({ cut, delayMs, dropRate }) => cut || delayMs > 0 || dropRate > 0);
  return hasLinkFaults || hasProxyFaults(state) || state.rules.length > 0 || state.silentConnections !== undefined;
}

function hasProxyFaults({ proxies }: ClusterState): boolean {
  return proxies.some(proxy => describeProxyFault(proxy) !== '');
}

function hasMemberFaults({ state, disk }: MemberState): boolean {
  return state !== 'running' || disk.delayMs > 0 || disk.failNextSync || disk.full;
}
