/** Steps with small requests that produce much, and with canceled calls. Sizes are relative to small-messages.ts. */
import assert from 'node:assert/strict';
import { GrpcCode } from '../../src/wire/errors.js';
import type { CallName } from '../support/calls.js';
import type { GrpcStream } from '../support/grpc-client.js';
import { decodeMessage, type Message } from '../support/messages.js';
import { eventually, withDeadline } from '../support/wait.js';
import { LONG_TTL } from './fields.js';
import { QUOTA_BYTES, type Subject } from './subject.js';
import { times, type Values } from './values.js';

const LARGE_KEYS = { key: 'large/', range_end: 'large0' };
const NOSPACE = 1;

/** Makes a call that succeeds or exceeds a limit. */
async function callWithinLimits(subject: Subject, name: CallName, request: Message): Promise<void> {
  const { status, text } = await subject.attempt(name, request);
  assert.ok(status === GrpcCode.Ok || status === GrpcCode.ResourceExhausted, `${name}: ${text}`);
}

/** Deletes the large keys, and frees their space for the next step. */
async function reclaimSpace(subject: Subject): Promise<void> {
  await subject.call('DeleteRange', LARGE_KEYS);
  await subject.call('Compact', { revision: await subject.revision(), physical: true });
  await subject.callAll('AuthStatus');
  await subject.callAll('Defragment');
  await subject.callAll('AuthStatus');
  const { alarms } = await subject.call('Alarm', { alarm: NOSPACE });
  for (const alarm of alarms as Message[]) await subject.call('Alarm', { ...alarm, action: 2 });
}

/** Stores values again until they would take three times the quota. */
export async function copyValues(subject: Subject, values: Values): Promise<void> {
  const keys = times(1 + values.below(3), at => `large/${at}`);
  const value = values.bytes(values.pick([300_000, 1_200_000]));
  const copies = keys.map(key => ({ key, ignore_value: true, prev_kv: values.oneIn(4) }));
  const txn = { success: [{ request_txn: { success: copies.map(request_put => ({ request_put })) } }] };
  await Promise.all(keys.map(key => subject.call('Put', { key, value })));
  const count = Math.ceil((3 * QUOTA_BYTES) / value.length);
  await Promise.all(
    times(count, () =>
      values.oneIn(2) ? callWithinLimits(subject, 'Txn', txn) : callWithinLimits(subject, 'Put', values.pick(copies)),
    ),
  );
  await eventually(async () => ((await subject.call('Alarm', { alarm: NOSPACE })).alarms as Message[]).length > 0);
  // As for any put, the quota does not count the writes of the next commit.
  for (const { dbSize } of await subject.callAll('Status'))
    assert.ok(Number(dbSize) < QUOTA_BYTES + (10 << 20), `${dbSize} bytes`);
  await reclaimSpace(subject);
}

/** Reads and deletes about as much as a message holds, in one revision and with several watchers. */
export async function deleteLargeKeys(subject: Subject, values: Values): Promise<void> {
  const { ID: lease } = await subject.call('LeaseGrant', { TTL: LONG_TTL });
  const count = values.pick([7, 8, 9, 12]);
  const large = values.bytes(490_000 + values.below(40_000));
  const hasLargeKeys = values.oneIn(2);
  for (let at = 0; at < count; at += 1) {
    const key = Buffer.from(`large/${at}/`);
    await subject.call(
      'Put',
      hasLargeKeys ? { key: Buffer.concat([key, large]), lease } : { key, value: large, lease },
    );
  }
  const ranges = { success: times(values.pick([1, 60]), () => ({ request_range: LARGE_KEYS })) };
  await callWithinLimits(subject, 'Txn', ranges);
  await callWithinLimits(subject, 'Txn', { success: times(60, () => ({ request_txn: ranges })) });
  await callWithinLimits(subject, 'LeaseTimeToLive', { ID: lease, keys: true });

  const start_revision = (await subject.revision()) + 1n;
  const watch = async (): Promise<GrpcStream> => {
    const options = { start_revision, prev_kv: !values.oneIn(4), fragment: values.oneIn(3) };
    const stream = subject.open('Watch', { create_request: { ...LARGE_KEYS, ...options } });
    await stream.next();
    return stream;
  };
  const live = await withDeadline(Promise.all(times(3, watch)), 'the creation of the watches');
  if (values.oneIn(2)) await subject.call('LeaseRevoke', { ID: lease });
  else await callWithinLimits(subject, 'DeleteRange', { ...LARGE_KEYS, prev_kv: true });
  assert.equal((await subject.call('Range', LARGE_KEYS)).count, 0n);
  const reads = [...live, ...times(3, watch)].map(async stream => readEvents(await stream, count));
  await withDeadline(Promise.all(reads), 'the events of the deletion');
  await subject.call('Put', { key: LARGE_KEYS.key });
  await reclaimSpace(subject);
}

/** Asserts that a watcher gets all events of a revision, or is canceled before the first. */
async function readEvents(stream: GrpcStream, count: number): Promise<void> {
  let received = 0;
  for await (const bytes of stream) {
    const { events, canceled, fragment } = decodeMessage('WatchResponse', bytes);
    received += (events as Message[]).length;
    if (fragment) continue;
    assert.equal(received, canceled ? 0 : count);
    return stream.cancel();
  }
  assert.fail(`the watch stream has ended: ${(await stream.status).grpcMessage}`);
}

/** Grants permissions until the role would not fit into a message. */
export async function growRole(subject: Subject, values: Values): Promise<void> {
  await subject.call('RoleAdd', { name: 'large' });
  for (let at = 0; at < 4; at += 1) {
    await callWithinLimits(subject, 'RoleGrantPermission', {
      name: 'large',
      perm: { key: values.bytes(1_400_000 + at) },
    });
  }
}

/** Cancels calls after a few round trips, while a compaction is in progress. */
export async function cancelCalls(subject: Subject, values: Values): Promise<void> {
  const putMany = (batch: number) => ({
    success: times(128, at => ({ request_put: { key: `large/${batch}/${at}` } })),
  });
  // A defragmentation needs more than one turn to search this many keys.
  await Promise.all(times(160, batch => subject.call('Txn', putMany(batch))));
  const nextRevision = async () => ((await subject.call('Put', { key: 'canceled' })).header as Message).revision;
  for (const trips of [values.below(4), 1]) {
    const compaction = subject.open('Compact', { revision: await nextRevision(), physical: true });
    await subject.call('AuthStatus');
    const others = values.shuffle<CallName>(['Snapshot', 'Hash', 'HashKV', 'Status', 'Txn']).slice(2);
    for (const name of ['Defragment' as const, ...others]) {
      const stream = subject.open(name, name === 'Txn' ? putMany(0) : {});
      for (let trip = 0; trip < trips; trip += 1) await subject.call('MemberList');
      stream.cancel();
    }
    compaction.cancel();
    await subject.call('Compact', { revision: await nextRevision(), physical: true });
  }
  await reclaimSpace(subject);
}
