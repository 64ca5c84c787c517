import assert from 'node:assert/strict';
import { type EtcdClient, LeaseLostError, OwnershipLostError } from 'kvorum';
import { createClient } from '../../src/client/client.js';
import { realClock } from '../../src/runtime/real-clock.js';
import { GrpcCode } from '../../src/wire/errors.js';
import { Method } from '../../src/wire/methods.js';
import { eventually } from '../support/wait.js';
import { createDisconnectableClient } from './disconnectable-client.js';
import { withChannel } from './servers.js';
import { aborted, againstEveryTarget, take } from './targets.js';

/** Waits until the queue `name` has exactly `count` participants, and returns their keys. */
async function waitForParticipants(client: EtcdClient, name: string, count: number): Promise<string[]> {
  const readKeys = async () =>
    (await client.getAll({ prefix: `${name}/` }, { sortBy: 'createRevision' })).kvs.map(kv => kv.key);
  return await eventually(readKeys, keys => keys.length === count);
}

/** Returns a client on the channel of `inner`, and a function that tells whether a lease renewal has been answered. */
function observeRenewals(inner: EtcdClient): { client: EtcdClient; isRenewed: () => boolean } {
  const { channel } = inner;
  let isRenewed = false;
  const client = withChannel(inner, {
    unary: channel.unary.bind(channel),
    stream: (method, listener, options) => {
      const message = (bytes: Uint8Array): void => {
        isRenewed ||= method === Method.LeaseKeepAlive;
        listener.message(bytes);
      };
      return channel.stream(method, { message, end: error => listener.end(error) }, options);
    },
  });
  return { client, isRenewed: () => isRenewed };
}

againstEveryTarget({
  'a lock has one holder at a time, in order of arrival': async target => {
    const clients = [target.client(), target.client(), target.client()];
    const order: number[] = [];
    let inside = 0;
    const waiting: Promise<void>[] = [];
    for (const [number, client] of clients.entries()) {
      waiting.push(
        client.lock('fair').then(async lock => {
          inside += 1;
          assert.equal(inside, 1);
          order.push(number);
          assert.equal((await client.get(lock.key))?.createRevision, lock.revision);
          if (number === 0) await waitForParticipants(client, 'fair', 3);
          inside -= 1;
          await lock.unlock();
          assert.equal(lock.lost.aborted, false);
        }),
      );
      if (number < 2) await waitForParticipants(client, 'fair', number + 1);
    }
    await Promise.all(waiting);
    assert.deepEqual(order, [0, 1, 2]);
    assert.deepEqual(await waitForParticipants(clients[0]!, 'fair', 0), []);
    assert.deepEqual(await clients[0]!.leases(), []);
  },

  'a lock key is named after the lease, and callers with the same lease share it': async target => {
    const client = target.client();
    await using lease = await client.lease({ ttlSeconds: 20 });
    const lock = await client.lock('named', { lease });
    assert.equal(lock.key, `named/${lease.id.toString(16)}`);
    const again = await client.lock('named', { lease: lease.id });
    assert.deepEqual([again.key, again.revision], [lock.key, lock.revision]);
    await lock.unlock();
    assert.equal(await client.get(lock.key), undefined);
    assert.ok((await aborted(again.lost)) instanceof OwnershipLostError);
    await again.unlock();
    assert.notEqual(await lease.timeToLive(), undefined);
  },

  'a waiter that is aborted or times out removes its key, with a dedicated or an existing lease': async target => {
    const client = target.client();
    await using holder = await client.lock('given-up');
    await using lease = await client.lease({ ttlSeconds: 20 });
    for (const options of [{}, { lease }]) {
      const controller = new AbortController();
      const reason = new Error('enough');
      const waiting = client.lock('given-up', { ttlSeconds: 600, ...options, signal: controller.signal });
      waiting.catch(() => {});
      await waitForParticipants(client, 'given-up', 2);
      controller.abort(reason);
      await assert.rejects(waiting, reason);
      assert.deepEqual(await waitForParticipants(client, 'given-up', 1), [holder.key]);
      await assert.rejects(client.lock('given-up', { ...options, timeoutMs: 100 }), {
        code: GrpcCode.DeadlineExceeded,
      });
      assert.deepEqual(await waitForParticipants(client, 'given-up', 1), [holder.key]);
    }
    // Cleanup that takes longer than a second continues in the background.
    await eventually(
      () => client.leases(),
      leases => leases.length <= 2,
    );
  },

  'a lock passes to the next waiter when its lease is revoked': async target => {
    const { client, isRenewed } = observeRenewals(target.client());
    const first = await client.lock('handover', { ttlSeconds: 300 });
    // The first renewal is sent at once. If the revocation overtook it, its response could report the loss of the lease
    // before the watch reports the deletion.
    await eventually(isRenewed);
    const second = target.client().lock('handover');
    await waitForParticipants(client, 'handover', 2);
    const lease = (await client.get(first.key))!.lease;
    await client.leaseRevoke(lease);
    assert.ok((await aborted(first.lost)) instanceof OwnershipLostError);
    const lock = await second;
    assert.ok(lock.revision > first.revision);
    await first.unlock();
    assert.equal((await client.get(lock.key))?.createRevision, lock.revision);
    await lock.unlock();
  },

  'a lock is lost when the machine was suspended for longer than the TTL': async target => {
    // During a suspension the wall clock advances, while timers and the monotonic clock do not.
    let suspendedMs = 0;
    const { channel } = target.client();
    const client = createClient({
      clock: { ...realClock, wallMs: () => realClock.wallMs() + suspendedMs },
      unary: channel.unary.bind(channel),
      stream: channel.stream.bind(channel),
    });
    const lock = await client.lock('slept', { ttlSeconds: 300 });
    suspendedMs = 301_000;
    assert.equal(((await aborted(lock.lost)) as Error).name, 'LeaseLostError');
    await lock.unlock();
  },

  "revoking the caller's lease fails a waiting lock and aborts a held one": async target => {
    const client = target.client();
    const lease = await client.lease({ ttlSeconds: 20 });
    const held = await client.lock('with-lease', { lease });
    const other = await client.lease({ ttlSeconds: 20 });
    const waiting = client.lock('with-lease', { lease: other });
    waiting.catch(() => {});
    await waitForParticipants(client, 'with-lease', 2);
    await other.revoke();
    await assert.rejects(waiting, LeaseLostError);
    await lease.revoke();
    assert.ok((await aborted(held.lost)) instanceof LeaseLostError);
    await assert.rejects(client.lock('with-lease', { lease }), LeaseLostError);
    await assert.rejects(client.lock('with-lease', { lease: lease.id }), {
      message: 'etcdserver: requested lease not found',
    });
  },

  'a waiter whose lease has expired fails when it reaches the head of the queue': async target => {
    const client = target.client();
    const holder = await client.lock('expired');
    const { id } = await client.leaseGrant({ ttlSeconds: 20 });
    const waiting = client.lock('expired', { lease: id });
    waiting.catch(() => {});
    await waitForParticipants(client, 'expired', 2);
    await client.leaseRevoke(id);
    await waitForParticipants(client, 'expired', 1);
    await holder.unlock();
    await assert.rejects(waiting, { code: GrpcCode.Unknown, message: 'mutex: session is expired' });
  },

  'an election passes the leadership to the next candidate after proclaim and resign': async target => {
    const client = target.client();
    const election = client.election('e');
    assert.equal(await election.leader(), undefined);
    const first = await election.campaign('one');
    assert.equal((await election.leader())?.value, 'one');
    const second = target.client().election('e').campaign('two');
    await waitForParticipants(client, 'e', 2);
    await first.proclaim('one!');
    assert.equal((await election.leader())?.value, 'one!');
    await first.resign();
    await assert.rejects(first.proclaim('no'), { code: GrpcCode.Unknown, message: 'election: not leader' });
    await first.resign();
    const leadership = await second;
    const leader = await election.leader();
    assert.deepEqual([leader?.value, leader?.createRevision], ['two', leadership.revision]);
    await client.delete(leadership.keyBytes);
    assert.ok((await aborted(leadership.lost)) instanceof OwnershipLostError);
    await leadership.resign();
    assert.equal(await election.leader(), undefined);
  },

  'campaigning again with the same lease replaces the value': async target => {
    const client = target.client();
    await using lease = await client.lease({ ttlSeconds: 20 });
    const election = client.election('again');
    const first = await election.campaign('one', { lease });
    const second = await election.campaign('two', { lease });
    assert.deepEqual([second.key, second.revision], [first.key, first.revision]);
    assert.equal((await election.leader())?.value, 'two');
    await second.resign();
  },

  'observe yields the current leader, then every new value and leader': async target => {
    const client = target.client();
    const election = client.election('seen');
    const early = election.observe();
    const first = early.next();
    const leadership = await election.campaign('one');
    assert.equal((await first).value?.value, 'one');
    const late = election.observe();
    assert.equal((await late.next()).value?.value, 'one');
    await leadership.proclaim('two');
    const next = target.client().election('seen').campaign('three');
    await waitForParticipants(client, 'seen', 2);
    await leadership.resign();
    const other = await next;
    await other.proclaim('four');
    for (const observer of [early, late]) {
      assert.deepEqual(
        (await take(observer, 3)).map(kv => kv.value),
        ['two', 'three', 'four'],
      );
      await observer.return();
    }
    await other.resign();
  },

  'aborting a campaign or an observer rejects with the reason and leaves no key': async target => {
    const client = target.client();
    await using leader = await client.election('quit').campaign('one');
    const controller = new AbortController();
    const reason = new Error('enough');
    const campaign = target.client().election('quit').campaign('two', { signal: controller.signal });
    campaign.catch(() => {});
    await waitForParticipants(client, 'quit', 2);
    const observer = client.election('nobody').observe({ signal: controller.signal });
    const next = observer.next();
    next.catch(() => {});
    controller.abort(reason);
    await assert.rejects(campaign, reason);
    await assert.rejects(next, reason);
    assert.deepEqual(await waitForParticipants(client, 'quit', 1), [leader.key]);
  },

  'waiters, holders and observers recover from a compaction while their streams are disconnected': async target => {
    const client = target.client();
    const { client: disconnectable, disconnect, reconnect } = createDisconnectableClient(client);
    const held = await disconnectable.lock('cut/held', { ttlSeconds: 60 });
    const before = await client.lock('cut/waited', { ttlSeconds: 60 });
    const waiting = disconnectable.lock('cut/waited', { ttlSeconds: 60 });
    await waitForParticipants(client, 'cut/waited', 2);
    const leadership = await client.election('cut/e').campaign('one', { ttlSeconds: 60 });
    const observer = disconnectable.election('cut/e').observe();
    assert.equal((await observer.next()).value?.value, 'one');
    const next = observer.next();
    // Disconnects every stream opened so far, whether or not it has received a response.
    disconnect();
    await leadership.proclaim('two');
    await leadership.proclaim('three');
    await before.unlock();
    await client.compact((await client.put('cut/x', '')).revision);
    reconnect();
    assert.equal((await next).value?.value, 'three');
    const lock = await waiting;
    await observer.return();
    assert.equal(held.lost.aborted, false);
    await client.delete(held.keyBytes);
    assert.ok((await aborted(held.lost)) instanceof OwnershipLostError);
    for (const one of [held, lock]) await one.unlock();
    await leadership.resign();
  },

  'a lock survives a server restart': async target => {
    const client = target.client();
    const lock = await client.lock('restart', { ttlSeconds: 60 });
    const waiting = client.lock('restart', { ttlSeconds: 60 });
    await waitForParticipants(client, 'restart', 2);
    await target.down();
    await target.up();
    assert.equal(lock.lost.aborted, false);
    await lock.unlock();
    await (await waiting).unlock();
    assert.deepEqual(await waitForParticipants(client, 'restart', 0), []);
  },
});
