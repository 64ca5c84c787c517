/** Conditions on what the tiles and alerts show. */
import type { ClusterMember } from 'kvorum';
import { type Panel, readDashboards } from '../support/dashboards.js';
import { type HealthView, SPEED_ALERTS } from '../support/monitoring.js';

export const allPanels = (): Panel[] => [...readDashboards().values()].flatMap(({ panels }) => panels);

export const hostOf = ({ endpoint }: ClusterMember): string => new URL(endpoint).host;

/** Whether all tiles are green and no alert reports a fault. Alerts that count past failures take minutes to end. */
export function isHealthy({ tiles, alerts }: HealthView): boolean {
  const ignored = [...SPEED_ALERTS, 'KvorumCallsFail', 'KvorumProposalsFail', 'KvorumMemberRestarts'];
  const faults = Object.keys(alerts).filter(name => name.startsWith('Kvorum') && !ignored.includes(name));
  return faults.length === 0 && Object.values(tiles).every(({ color }) => color === 'green');
}

/** Returns a condition: the Status tile has this text, and these alerts fire. */
export function shows(status: string, ...firing: string[]): (view: HealthView) => boolean {
  return ({ tiles, alerts }) => tiles.Status?.text === status && firing.every(name => alerts[name] === 'firing');
}

export function lacksQuorum(view: HealthView): boolean {
  const titles = ['Status', 'Leader', 'Failures it can take', 'Unavailable'];
  return view.alerts.KvorumNoQuorum === 'firing' && titles.every(title => view.tiles[title]?.color === 'red');
}
