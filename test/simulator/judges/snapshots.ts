/** A snapshot is the true history up to one revision, less what a compaction may have removed. */
import { KvModel, type ModelChange } from '../../support/kv-model.js';
import { Broken, type History, isSame, textOf } from '../history.js';
import type { Truth } from './events.js';

export function judgeSnapshots({ snapshots }: History, { changes }: Truth): void {
  for (const { member, revisionMin, compactedMax, records } of snapshots) {
    const revision = records.at(-1)?.main ?? 1n;
    const broken = (what: string): never => {
      throw new Broken('snapshots', `that of ${member} at revision ${revision} ${what}`);
    };
    if (revision < revisionMin) broken(`lacks revision ${revisionMin}, which was read before`);
    // Leases go on ending behind the last revision that counts.
    if (revision > (changes.at(-1)?.main ?? 1n)) continue;
    const model = new KvModel();
    model.changes.push(...changes.filter(({ main }) => main <= revision));
    model.compacted = compactedMax;
    const invented = firstNotIn(model.changes, records);
    if (invented !== undefined) broken(`has ${textOf(invented)}, which never happened`);
    const missing = firstNotIn(records, model.records());
    if (missing !== undefined) broken(`lacks ${textOf(missing)}`);
  }
}

function firstNotIn(all: readonly ModelChange[], some: readonly ModelChange[]): ModelChange | undefined {
  return some.find(change => !all.some(other => other.main === change.main && isSame(other, change)));
}
