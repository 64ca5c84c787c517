/** Checks that a snapshot equals the event log up to one revision, except for what a compaction may have removed. */
import { KvModel, type ModelChange } from '../../support/kv-model.js';
import { formatValue, type History, isSame, Violation } from '../history.js';
import type { EventLog } from './events.js';

export function checkSnapshots({ snapshots }: History, { changes }: EventLog): void {
  for (const { member, revisionMin, compactedMax, records } of snapshots) {
    const revision = records.at(-1)?.main ?? 1n;
    const fail = (what: string): never => {
      throw new Violation('snapshots', `the snapshot of ${member} at revision ${revision} ${what}`);
    };
    if (revision < revisionMin) fail(`lacks revision ${revisionMin}, which was read before`);
    // Leases still expire after the last checked revision.
    if (revision > (changes.at(-1)?.main ?? 1n)) continue;
    const model = new KvModel();
    model.changes.push(...changes.filter(({ main }) => main <= revision));
    model.compacted = compactedMax;
    const invented = firstNotIn(model.changes, records);
    if (invented !== undefined) fail(`has ${formatValue(invented)}, which never happened`);
    const missing = firstNotIn(records, model.records());
    if (missing !== undefined) fail(`lacks ${formatValue(missing)}`);
  }
}

function firstNotIn(all: readonly ModelChange[], some: readonly ModelChange[]): ModelChange | undefined {
  return some.find(change => !all.some(other => other.main === change.main && isSame(other, change)));
}
