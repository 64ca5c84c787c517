import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ProgressState } from '../../../src/member/raft/progress.js';
import type { ProgressStatus } from '../../../src/member/raft/raft-status.js';
import { SnapshotRecipients } from '../../../src/member/transfer/recipients.js';

const FOLLOWER = 2n;
const RETAINED_ENTRIES = 100;

/** A leader whose follower replicates, unless `fields` has another state. */
function leader(committed: number, fields: Partial<ProgressStatus>) {
  const follower = { id: FOLLOWER, state: ProgressState.Replicate, match: 0, next: committed + 1, ...fields };
  return { status: { committed, progress: [follower as ProgressStatus] } };
}

/** At time 0, the follower has installed a snapshot at index 1,000, and the leader has committed 5,000. */
function afterTransfer(): SnapshotRecipients {
  const recipients = new SnapshotRecipients(RETAINED_ENTRIES);
  recipients.add(FOLLOWER);
  assert.equal(recipients.areCatchingUp(leader(5_000, { state: ProgressState.Probe, next: 1_001 }), 0), true);
  return recipients;
}

test('a follower holds back log compaction after a snapshot until it is within the retained entries', () => {
  const recipients = afterTransfer();
  assert.equal(recipients.areCatchingUp(leader(6_000, { match: 1_000 }), 1_000), true);
  assert.equal(recipients.areCatchingUp(leader(9_000, { match: 7_000 }), 5_000), true);
  assert.equal(recipients.areCatchingUp(leader(12_000, { match: 11_000 }), 10_000), true);
  assert.equal(recipients.areCatchingUp(leader(13_000, { match: 12_900 }), 11_000), false);
  assert.equal(recipients.areCatchingUp(leader(20_000, { match: 12_900 }), 12_000), false);
});

test('a follower whose lag does not shrink stops holding back log compaction', () => {
  assert.equal(afterTransfer().areCatchingUp(leader(9_000, { match: 5_000 }), 5_000), false);
});

test('a follower without a recent snapshot, or of a former leader, does not hold back log compaction', () => {
  assert.equal(new SnapshotRecipients(RETAINED_ENTRIES).areCatchingUp(leader(5_000, {}), 0), false);
  assert.equal(afterTransfer().areCatchingUp({ status: { committed: 5_000, progress: [] } }, 1), false);
});
