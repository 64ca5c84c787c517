import { measureQuotaUsage } from '../../lab/space.js';
import { megabytes } from '../terminal/printer.js';
import type { Paint } from '../terminal/style.js';
import type { StatusReport } from './report.js';

/** Returns a line with the used share of the quota, in the unit of the members' sizes. Empty without a quota. */
export function formatQuota(report: StatusReport, paint: Paint): string[] {
  const usage = measureQuotaUsage(report);
  if (usage === undefined) return [];
  const { sizeBytes, quotaBytes, percent, isNearlyFull } = usage;
  const text = `quota: ${megabytes(sizeBytes)} of ${megabytes(quotaBytes)} (${percent}%)`;
  return [paint(isNearlyFull ? 'yellow' : undefined, text)];
}
