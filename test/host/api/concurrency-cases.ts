/** Test cases for the Lock and Election services, which kvorum and etcd must both pass. */
import assert from 'node:assert/strict';
import type { EtcdClient, EtcdError } from 'kvorum';
import { bytesToHex, utf8Encode } from '../../../src/base/bytes.js';
import type { CallOptions } from '../../../src/client/channel.js';
import { GrpcCode } from '../../../src/wire/errors.js';
import { Method, methodByNumber } from '../../../src/wire/methods.js';
import { decode, encode, type Message, type MessageInput, type MessageName } from '../../../src/wire/schema.js';
import { eventually } from '../../support/wait.js';

/** Makes a unary call and decodes its response. */
async function call<Request extends MessageName, Response extends MessageName>(
  client: EtcdClient,
  method: Method,
  [requestName, responseName]: readonly [Request, Response],
  request: MessageInput<Request>,
  options?: CallOptions,
): Promise<Message<Response>> {
  assert.equal(methodByNumber(method)?.request, requestName);
  return decode(responseName, await client.channel.unary(method, encode(requestName, request), options));
}

const LOCK_NAMES = ['v3lockpb.LockRequest', 'v3lockpb.LockResponse'] as const;
const UNLOCK_NAMES = ['v3lockpb.UnlockRequest', 'v3lockpb.UnlockResponse'] as const;
const CAMPAIGN_NAMES = ['v3electionpb.CampaignRequest', 'v3electionpb.CampaignResponse'] as const;
const PROCLAIM_NAMES = ['v3electionpb.ProclaimRequest', 'v3electionpb.ProclaimResponse'] as const;
const LEADER_NAMES = ['v3electionpb.LeaderRequest', 'v3electionpb.LeaderResponse'] as const;
const RESIGN_NAMES = ['v3electionpb.ResignRequest', 'v3electionpb.ResignResponse'] as const;

function lock(client: EtcdClient, name: string, lease: bigint, options?: CallOptions) {
  return call(client, Method.Lock, LOCK_NAMES, { name: utf8Encode(name), lease }, options);
}

function campaign(client: EtcdClient, name: string, lease: bigint, value: string, options?: CallOptions) {
  const request = { name: utf8Encode(name), lease, value: utf8Encode(value) };
  return call(client, Method.Campaign, CAMPAIGN_NAMES, request, options);
}

async function grant(client: EtcdClient): Promise<bigint> {
  return (await client.leaseGrant({ ttlSeconds: 100 })).id;
}

function text(bytes: Uint8Array | undefined): string {
  return new TextDecoder().decode(bytes);
}

/** Resolves when `count` keys are below the prefix. */
async function untilKeys(client: EtcdClient, prefix: string, count: number): Promise<void> {
  await eventually(
    () => client.getAll({ prefix }),
    found => found.count === count,
  );
}

const unknown = (message: string) => ({ code: GrpcCode.Unknown, message });

interface Target {
  readonly server: 'kvorum' | 'etcd';
  /** A client with a connection to the server. */
  readonly client: EtcdClient;
}

/** The cases by title. They use different keys, so they can share a server. */
export const CASES: Readonly<Record<string, (target: Target) => Promise<void>>> = {
  'Lock is exclusive, names its key after the lease and is reentrant': async target => {
    const { client } = target;
    const [first, second] = [await grant(client), await grant(client)];
    const { revision } = await client.put('before', '');
    const held = await lock(client, 'l', first);
    assert.equal(text(held.key), `l/${first.toString(16)}`);
    assert.equal(Number(held.header?.revision), revision + 1);
    assert.notEqual(held.header?.cluster_id, 0n);
    const again = await lock(client, 'l', first);
    assert.deepEqual([text(again.key), Number(again.header?.revision)], [text(held.key), revision + 1]);
    const waiting = lock(client, 'l', second);
    await untilKeys(client, 'l/', 2);
    const unlocked = await call(client, Method.Unlock, UNLOCK_NAMES, { key: held.key });
    assert.equal(Number(unlocked.header?.revision), revision + 3);
    const next = await waiting;
    assert.equal(text(next.key), `l/${second.toString(16)}`);
    assert.equal(Number(next.header?.revision), revision + 3);
    await call(client, Method.Unlock, UNLOCK_NAMES, { key: next.key });
    await call(client, Method.Unlock, UNLOCK_NAMES, { key: next.key });
    assert.equal((await client.getAll({ prefix: 'l/' })).count, 0);
  },

  'Lock grants a 60 s lease by default and accepts a negative lease ID': async target => {
    const { client } = target;
    const { key } = await lock(client, 'own', 0n);
    const lease = (await client.get(key))!.lease;
    assert.equal(text(key), `own/${lease.toString(16)}`);
    assert.equal((await client.leaseTimeToLive(lease))?.grantedTtlSeconds, 60);
    await client.leaseRevoke(lease);
    await client.leaseGrant({ ttlSeconds: 100, id: -255n });
    assert.equal(text((await lock(client, 'own', -255n)).key), 'own/-ff');
    await client.leaseRevoke(-255n);
  },

  'errors have the code Unknown and the text of the inner call': async target => {
    const { client } = target;
    await assert.rejects(lock(client, 'l', 99n), unknown('etcdserver: requested lease not found'));
    await assert.rejects(campaign(client, 'l', 99n, 'v'), unknown('etcdserver: requested lease not found'));
    await assert.rejects(call(client, Method.Unlock, UNLOCK_NAMES, {}), unknown('etcdserver: key is not provided'));
    const nobody = { name: utf8Encode('nobody') };
    await assert.rejects(call(client, Method.Leader, LEADER_NAMES, nobody), unknown('election: no leader'));
    const missing = unknown('"leader" field must be provided');
    await assert.rejects(call(client, Method.Proclaim, PROCLAIM_NAMES, {}), missing);
    await assert.rejects(call(client, Method.Resign, RESIGN_NAMES, {}), missing);
    const leader = { name: utf8Encode('nobody'), key: utf8Encode('nobody/1'), rev: 5, lease: await grant(client) };
    await assert.rejects(call(client, Method.Proclaim, PROCLAIM_NAMES, { leader }), unknown('election: not leader'));
    await call(client, Method.Resign, RESIGN_NAMES, { leader });
  },

  'Lock fails if its lease is revoked while it waits': async target => {
    const { client } = target;
    const [first, second] = [await grant(client), await grant(client)];
    const { key } = await lock(client, 'ended', first);
    const waiting = lock(client, 'ended', second);
    waiting.catch(() => {});
    await untilKeys(client, 'ended/', 2);
    await client.leaseRevoke(second);
    await client.delete(key);
    await assert.rejects(waiting, unknown('mutex: session is expired'));
  },

  'a canceled or timed-out waiter leaves no key': async target => {
    const { client } = target;
    const { key } = await lock(client, 'quit', await grant(client));
    for (const attempt of [
      (lease: bigint, options: CallOptions) => lock(client, 'quit', lease, options),
      (lease: bigint, options: CallOptions) => campaign(client, 'quit', lease, 'v', options),
    ]) {
      const controller = new AbortController();
      const reason = new Error('enough');
      const cancelled = attempt(await grant(client), { signal: controller.signal });
      cancelled.catch(() => {});
      await untilKeys(client, 'quit/', 2);
      controller.abort(reason);
      await assert.rejects(cancelled, reason);
      await untilKeys(client, 'quit/', 1);
      const lease = await grant(client);
      // The client and etcd's handler (whose errors are all Unknown) race to notice the deadline.
      await assert.rejects(attempt(lease, { timeoutMs: 150 }), ({ code, message }: EtcdError) => {
        assert.equal(message, 'context deadline exceeded');
        return code === GrpcCode.DeadlineExceeded || (code === GrpcCode.Unknown && target.server !== 'kvorum');
      });
      // On a busy machine, the deadline can pass during etcd's transaction, which then leaves its key.
      if (target.server !== 'kvorum') await client.leaseRevoke(lease);
      await untilKeys(client, 'quit/', 1);
    }
    assert.notEqual(await client.get(key), undefined);
  },

  'Campaign, Proclaim, Leader and Resign hand over leadership': async target => {
    const { client } = target;
    const [first, second] = [await grant(client), await grant(client)];
    const won = await campaign(client, 'e', first, 'one');
    assert.deepEqual(
      [text(won.leader?.name), text(won.leader?.key), won.leader?.lease, won.leader?.rev],
      ['e', `e/${first.toString(16)}`, first, won.header?.revision],
    );
    const again = await campaign(client, 'e', first, 'one!');
    assert.equal(again.leader?.rev, won.leader?.rev);
    const name = utf8Encode('e');
    const leader = async () => (await call(client, Method.Leader, LEADER_NAMES, { name })).kv;
    assert.deepEqual([text((await leader())?.value), (await leader())?.create_revision], ['one!', won.leader?.rev]);
    const waiting = campaign(client, 'e', second, 'two');
    await untilKeys(client, 'e/', 2);
    await call(client, Method.Proclaim, PROCLAIM_NAMES, { leader: won.leader, value: utf8Encode('uno') });
    assert.equal(text((await leader())?.value), 'uno');
    assert.equal((await leader())?.lease, first);
    await call(client, Method.Resign, RESIGN_NAMES, { leader: won.leader });
    assert.equal(text((await waiting).leader?.key), `e/${second.toString(16)}`);
    assert.equal(text((await leader())?.value), 'two');
    const late = call(client, Method.Proclaim, PROCLAIM_NAMES, { leader: won.leader, value: utf8Encode('no') });
    await assert.rejects(late, unknown('election: not leader'));
  },

  'Observe streams every value and leader until the client cancels': async target => {
    const { client } = target;
    const values: string[] = [];
    const until = (count: number) =>
      eventually(
        () => values,
        ({ length }) => length >= count,
      );
    const listener = {
      message: (bytes: Uint8Array): void => {
        const { header, kv } = decode('v3electionpb.LeaderResponse', bytes);
        assert.notEqual(header?.member_id, 0n);
        assert.ok(header!.revision >= kv!.mod_revision, 'the header is older than its key-value pair');
        values.push(text(kv?.value));
      },
      end: (error: Error | undefined): void => assert.fail(`ended: ${error}`),
    };
    const stream = client.channel.stream(Method.Observe, listener);
    stream.send(encode('v3electionpb.LeaderRequest', { name: utf8Encode('o') }));
    stream.halfClose();
    const { leader } = await campaign(client, 'o', await grant(client), 'one');
    await until(1);
    await call(client, Method.Proclaim, PROCLAIM_NAMES, { leader, value: utf8Encode('two') });
    await until(2);
    await call(client, Method.Resign, RESIGN_NAMES, { leader });
    const other = await campaign(client, 'o', await grant(client), 'three');
    await until(3);
    assert.deepEqual(values, ['one', 'two', 'three']);
    stream.cancel();
    await call(client, Method.Resign, RESIGN_NAMES, { leader: other.leader });
  },

  'Lock shares its queue with client.lock()': async target => {
    const { client } = target;
    const lease = await grant(client);
    const { key } = await lock(client, 'shared', lease);
    const waiting = client.lock('shared');
    await untilKeys(client, 'shared/', 2);
    await call(client, Method.Unlock, UNLOCK_NAMES, { key });
    const held = await waiting;
    const served = lock(client, 'shared', lease);
    await untilKeys(client, 'shared/', 2);
    await held.unlock();
    assert.equal(bytesToHex((await served).key), bytesToHex(key));
  },
};
