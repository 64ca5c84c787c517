/** Makes the dry run of an import fail where its writes would. It sends none, because a write can raise an alarm. */
import { EMPTY_BYTES, utf8Encode } from '../base/bytes.js';
import { quoteKey } from '../base/escape.js';
import { KeyRanges } from '../base/key-ranges.js';
import type { Reader } from '../host/auth/read-access.js';
import { createEtcdError } from '../host/member/call.js';
import { checkEntrySizes, type ImportPlan } from '../key-file/index.js';
import { EtcdErrorCode, etcdError } from '../wire/errors.js';
import { costOfPut } from '../wire/quota.js';
import { LabError } from './error.js';
import type { ClusterState } from './responses.js';
import { formatSize, measureQuotaUsage } from './space.js';

/** The most that the log entry of a put has besides its key and value, and that its user adds besides the name. */
const PUT_ENTRY_BYTES = 25;
const USER_BYTES = 6;

/** Throws if the user's permissions, the limit of a request or the quota would stop the import. */
export function checkImport(plan: ImportPlan, reader: Reader, state: ClusterState, requestBytesMax: number): void {
  const writable = new KeyRanges(reader.writable);
  const denied = plan.changes.find(({ key }) => !writable.covers(key, EMPTY_BYTES));
  if (denied !== undefined) {
    const { message } = etcdError(EtcdErrorCode.PermissionDenied);
    throw new LabError(403, 'permission', `${message}: ${reader.user} may not write ${quoteKey(denied.key)}`);
  }
  const puts = plan.changes.filter(({ kind }) => kind !== 'delete');
  if (puts.length === 0) return;
  const userBytes = reader.user === undefined ? 0 : USER_BYTES + utf8Encode(reader.user).length;
  checkEntrySizes({ name: plan.name, entries: puts }, requestBytesMax - PUT_ENTRY_BYTES - userBytes);
  if (state.alarms.includes('NOSPACE')) throw createEtcdError(EtcdErrorCode.NoSpace);
  const usage = measureQuotaUsage(state);
  const neededBytes = puts.reduce((sum, put) => sum + costOfPut(put), 0);
  if (usage === undefined || usage.sizeBytes + neededBytes < usage.quotaBytes) return;
  const left = formatSize(Math.max(0, usage.quotaBytes - usage.sizeBytes));
  const remedy = 'run kvorum reclaim, or raise --quota-backend-bytes';
  throw new LabError(
    409,
    'quota',
    `the changes need ${formatSize(neededBytes)}, but the quota leaves ${left}; ${remedy}`,
  );
}
