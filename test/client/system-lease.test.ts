import assert from 'node:assert/strict';
import { EtcdError, LeaseLostError } from 'kvorum';
import { GrpcCode } from '../../src/wire/errors.js';
import { eventually } from '../support/wait.js';
import { aborted, againstEveryTarget, take } from './targets.js';

againstEveryTarget({
  'a lease lists its attached keys, and revoking it deletes them in one revision': async target => {
    const client = target.client();
    const lease = await client.lease({ ttlSeconds: 30 });
    const { revision } = await client.put('l/1', 'x', { lease });
    await client.txn({ success: [{ put: 'l/2', value: 'y', lease: lease.id }] });
    assert.equal((await client.get('l/1'))?.lease, lease.id);
    const left = await lease.timeToLive({ keys: true });
    assert.deepEqual([left?.grantedTtlSeconds, [...(left?.keys ?? [])].sort()], [30, ['l/1', 'l/2']]);
    assert.ok(left!.ttlSeconds <= 30);
    assert.ok((await client.leases()).includes(lease.id));
    const watch = client.watch({ prefix: 'l/' }, { startRevision: revision + 2 });
    await lease.revoke();
    const events = await take(watch[Symbol.asyncIterator](), 2);
    assert.deepEqual(
      events.map(event => [event.type, event.kv.key]),
      [
        ['delete', 'l/1'],
        ['delete', 'l/2'],
      ],
    );
    assert.equal(events[0]?.revision, events[1]?.revision);
    watch.cancel();
    assert.equal(await lease.timeToLive(), undefined);
    assert.ok(lease.lost.reason instanceof LeaseLostError);
    await lease.revoke();
    await assert.rejects(client.leaseRevoke(lease), {
      code: GrpcCode.NotFound,
      message: 'etcdserver: requested lease not found',
    });
  },

  'a lease id chosen by the caller cannot be granted twice': async target => {
    const client = target.client();
    const { id } = await client.leaseGrant({ ttlSeconds: 20, id: 4711n });
    assert.equal(id, 4711n);
    await assert.rejects(client.lease({ ttlSeconds: 20, id: 4711n }), {
      code: GrpcCode.FailedPrecondition,
      message: 'etcdserver: lease already exists',
    });
    assert.equal((await client.leaseTimeToLive(4711n))?.grantedTtlSeconds, 20);
    await client.leaseRevoke(4711n);
    assert.equal(await client.leaseTimeToLive(4711n), undefined);
  },

  'a lease is kept alive beyond its TTL and expires after release': async target => {
    const client = target.client();
    // A renewal may then be more than two seconds late.
    const ttlSeconds = 4;
    const lease = await client.lease({ ttlSeconds });
    await client.put('k', 'x', { lease });
    const watch = client.watch('k');
    await watch.created;
    // A second lease with the same TTL, which is not renewed, shows when the TTL has elapsed.
    const clock = await client.leaseGrant({ ttlSeconds });
    await eventually(
      () => client.leases(),
      leases => !leases.includes(clock.id),
    );
    assert.equal((await client.get('k'))?.value, 'x');
    assert.equal(lease.lost.aborted, false);
    // This keeps the stream open, so the release is sent on it.
    const other = await client.lease({ ttlSeconds });
    lease.release();
    const [event] = await take(watch[Symbol.asyncIterator](), 1);
    assert.equal(event?.type, 'delete');
    await other.revoke();
    watch.cancel();
  },

  'revoke deletes the attached keys, and release keeps them until the TTL expires': async target => {
    const client = target.client();
    for (const [method, expected] of [
      ['release', 'x'],
      ['revoke', undefined],
    ] as const) {
      const lease = await client.lease({ ttlSeconds: 600 });
      await client.put('attached', 'x', { lease });
      await lease[method]();
      assert.equal((await client.get('attached'))?.value, expected, method);
    }
  },

  'a lease that another client revokes is reported as lost at the next renewal': async target => {
    const lease = await target.client().lease({ ttlSeconds: 2 });
    await target.client().leaseRevoke(lease.id);
    const reason = await aborted(lease.lost);
    assert.ok(reason instanceof LeaseLostError);
    assert.equal(reason.lease, lease.id);
  },

  'a lease is lost if the server is down for its entire TTL, and survives a shorter outage': async target => {
    const client = target.client();
    const short = await client.lease({ ttlSeconds: 2 });
    const long = await client.lease({ ttlSeconds: 60 });
    await target.down();
    const reason = await aborted(short.lost);
    assert.match(String(reason), /could not be renewed in time/);
    await assert.rejects(target.client().put('k', 'v', { timeoutMs: 50 }), EtcdError);
    await target.up();
    assert.equal(long.lost.aborted, false);
    assert.notEqual(await long.timeToLive(), undefined);
    await long.revoke();
  },
});
