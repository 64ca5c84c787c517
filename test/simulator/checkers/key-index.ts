/** Compares a member's key index and its leased keys with those that a scan of all records produces. */
import { Attachments } from '../../../src/member/lease/attachments.js';
import { Mvcc } from '../../../src/member/mvcc/mvcc.js';
import type { MvccStorage } from '../../../src/member/mvcc/storage.js';
import type { SimulatedMember } from '../../../src/simulator/member.js';
import { latin, Violation } from '../history.js';

/** V4, V10: neither an index snapshot nor a rollback makes the index differ from the records. */
export function checkKeyIndex({ running, disk, identity }: SimulatedMember): void {
  if (running === undefined || disk.isCorrupted) return;
  const { store, applier } = running.state;
  const withoutIndexSnapshot: Partial<MvccStorage> = {
    get: (table, key) => store.get(table, key),
    scanRecords: (from, visit) => store.scanRecords(from, visit),
  };
  const attachments = new Attachments();
  const scanned = describeIndex(new Mvcc(withoutIndexSnapshot as MvccStorage, attachments), attachments);
  const actual = describeIndex(applier.mvcc, applier.lessor.attachments);
  const missing = [...scanned].filter(line => !actual.has(line));
  const extra = [...actual].filter(line => !scanned.has(line));
  if (missing.length + extra.length === 0) return;
  throw new Violation('index', `the index of ${identity.name} lacks [${missing}], and has [${extra}]`);
}

/** Lists everything that a request can observe. Compacted revisions may still await their removal. */
function describeIndex({ index, currentRevision, compactRevision }: Mvcc, { attached }: Attachments): Set<string> {
  const { table } = index;
  const keyOf = (slot: number): string => latin(table.key(slot));
  const firstKey = new Uint8Array();
  const lines = new Set([`revision ${currentRevision} with ${index.count(firstKey, null, currentRevision)} keys`]);
  const { slots, mains, subs } = index.select(firstKey, null, Math.max(1, compactRevision), 0);
  for (const [at, slot] of slots.entries()) lines.add(`${keyOf(slot)} put at ${mains[at]}.${subs[at]}`);
  for (const { slot, main, sub, tombstone } of index.since(firstKey, null, compactRevision + 1)) {
    lines.add(`${keyOf(slot)} ${tombstone ? 'deleted' : 'put'} at ${main}.${sub}`);
  }
  for (const slot of index.select(firstKey, null, currentRevision, 0).slots) {
    lines.add(`${keyOf(slot)} in version ${table.version(slot)} since ${table.createdMain(slot)}`);
  }
  for (const [slot, { id }] of attached) lines.add(`${keyOf(slot)} on lease ${id}`);
  return lines;
}
