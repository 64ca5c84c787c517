/**
 * etcdctl's lease, lock and elect commands print the same with kvorum as with a real etcd, also when a lease expires.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { compareScenarios, type ScenarioRunner } from '../support/etcdctl-scenarios.js';

const scenarios = { leases, expiry, lock, lockOfLostLease, elect };
const GRANTED = /lease ([0-9a-f]+) granted/;
const LOCK_KEY = /mutex\/([0-9a-f]+)\n/;
/** etcdctl writes the key and the empty value separately. A signal between the two would cut the output short. */
const HELD_LOCK = /mutex\/([0-9a-f]+)\n\n/;

test('etcdctl lease, lock, elect print the same with kvorum as with etcd', t => compareScenarios(t, scenarios));

async function leases(runner: ScenarioRunner): Promise<void> {
  const FORMATS = ['simple', 'json', 'fields'];
  const first = await runner.runNaming('LEASE1', GRANTED, 'lease', 'grant', '100');
  await runner.runNaming('LEASE2', /"ID":(\d+)/, 'lease', 'grant', '300', '-w', 'json');
  await runner.runNaming('LEASE3', /"ID" : (\d+)/, 'lease', 'grant', '200', '-w', 'fields');
  for (const format of FORMATS) await runner.run('lease', 'list', '-w', format);
  await runner.run('put', 'leased/b', 'value', `--lease=${first}`);
  await runner.run('put', 'leased/a', 'value', `--lease=${first}`);
  await runner.run('get', 'leased/', '--prefix', '-w', 'json');
  await runner.command({ flags: ['get', 'leased/a'], endpoints: 'follower' });
  for (const format of FORMATS) {
    await runner.command({ flags: ['lease', 'timetolive', first, '--keys', '-w', format], endpoints: 'follower' });
    await runner.run('lease', 'timetolive', first, '-w', format);
    await runner.command({ flags: ['lease', 'keep-alive', first, '--once', '-w', format], endpoints: 'follower' });
  }
  const short = await runner.runNaming('LEASE4', GRANTED, 'lease', 'grant', '6');
  const keepAlive = runner.openOnFollower('lease', 'keep-alive', short);
  await keepAlive.shows(/keepalived with TTL\(6\)/);
  await keepAlive.shows(/keepalived with TTL\(6\)/);
  await runner.run('lease', 'revoke', short);
  await runner.ended(keepAlive);
  await runner.run('put', 'leased/b', 'moved away');
  await runner.run('lease', 'revoke', first, '-w', 'json');
  await runner.run('get', 'leased/', '--prefix');
  for (const format of FORMATS) {
    await runner.run('lease', 'timetolive', first, '-w', format);
    await runner.run('lease', 'keep-alive', first, '-w', format);
  }
  await runner.run('lease', 'keep-alive', first, '--once');
  await runner.run('lease', 'revoke', first);
  await runner.run('put', 'leased/c', 'value', `--lease=${first}`);
  await runner.runNaming('LEASE5', GRANTED, 'lease', 'grant', '0');
  for (const wrong of [['grant'], ['grant', 'abc'], ['revoke', 'xyz'], ['timetolive'], ['grant', '9000000001']]) {
    await runner.run('lease', ...wrong);
  }
}

/** A lease that is no longer renewed expires. Its keys are deleted in one revision, in key order. */
async function expiry(runner: ScenarioRunner): Promise<void> {
  const from = `--rev=${(await runner.revision()) + 1}`;
  const watch = runner.openOnFollower('watch', 'x/', '--prefix', '--prev-kv', '-w', 'json', from);
  const lease = await runner.runNaming('SHORT', GRANTED, 'lease', 'grant', '6');
  const keepAlive = runner.open('lease', 'keep-alive', lease);
  await keepAlive.shows(/keepalived/);
  for (const key of ['x/b', 'x/c', 'x/a']) {
    await runner.run('put', key, `of ${key}`, `--lease=${lease}`);
    await watch.shows(/\n/);
  }
  await keepAlive.end('SIGKILL');
  await watch.shows(/"type":1(.*"type":1){2}/);
  await runner.end(watch);
  await runner.run('get', 'x/', '--prefix', '-w', 'json');
  await runner.run('lease', 'timetolive', lease);
  await runner.run('lease', 'keep-alive', lease, '--once');
}

async function lock(runner: ScenarioRunner): Promise<void> {
  const first = runner.openOnFollower('lock', 'mutex');
  runner.name((await first.shows(HELD_LOCK))[1]!, 'LOCK1');
  await runner.run('get', 'mutex', '--prefix', '-w', 'fields');
  const second = runner.open('lock', 'mutex', '--ttl=6');
  await runner.keysBelow('mutex', 2);
  const third = runner.open('lock', 'mutex');
  await runner.keysBelow('mutex', 3);
  assert.ok(second.silent && third.silent, 'waiters print nothing');
  await runner.end(first, 'SIGINT');
  runner.name((await second.shows(HELD_LOCK))[1]!, 'LOCK2');
  assert.ok(third.silent);
  // This holder is killed, so the lock is released when its lease expires.
  await runner.end(second, 'SIGKILL');
  runner.name((await third.shows(HELD_LOCK))[1]!, 'LOCK3');
  await runner.end(third, 'SIGTERM');
  await runner.keysBelow('mutex', 0);
  const printing = ['sh', '-c', 'echo "$ETCD_LOCK_KEY"; echo "revision $ETCD_LOCK_REV"; exit 3'];
  await runner.runNaming('LOCK4', LOCK_KEY, 'lock', 'mutex', '--', ...printing);
  await runner.run('lock', 'mutex', '--', 'true');
  await runner.run('lock', 'mutex', '--', '/no/such/program');
  await runner.run('lock');
  await runner.keysBelow('mutex', 0);
  await runner.run('get', 'mutex', '--prefix', '-w', 'fields');
}

/** A holder whose lease is revoked loses the lock and reports it. */
async function lockOfLostLease(runner: ScenarioRunner): Promise<void> {
  const holder = runner.openOnFollower('lock', 'mutex', '--ttl=6');
  const id = (await holder.shows(HELD_LOCK))[1]!;
  runner.name(id, 'LOST');
  const next = runner.open('lock', 'mutex');
  await runner.keysBelow('mutex', 2);
  await runner.run('lease', 'revoke', id);
  runner.name((await next.shows(HELD_LOCK))[1]!, 'NEXT');
  await runner.ended(holder);
  await runner.end(next);
}

async function elect(runner: ScenarioRunner): Promise<void> {
  const leaderKey = /office\/([0-9a-f]+)\n\w+\n/;
  const listener = runner.openOnFollower('elect', '-l', 'office');
  const first = runner.openOnFollower('elect', 'office', 'alice');
  runner.name((await first.shows(leaderKey))[1]!, 'CAMPAIGN1');
  await listener.shows(/alice\n/);
  const second = runner.open('elect', 'office', 'bob');
  await runner.keysBelow('office', 2);
  const third = runner.open('elect', 'office', 'carol');
  await runner.keysBelow('office', 3);
  assert.ok(second.silent && third.silent, 'waiters print nothing');
  await runner.end(first, 'SIGINT');
  runner.name((await second.shows(leaderKey))[1]!, 'CAMPAIGN2');
  await listener.shows(/bob\n/);
  await runner.end(second, 'SIGTERM');
  runner.name((await third.shows(leaderKey))[1]!, 'CAMPAIGN3');
  await listener.shows(/carol\n/);
  await runner.run('get', 'office', '--prefix', '-w', 'fields');
  const late = runner.open('elect', '-l', 'office');
  await late.shows(/carol\n/);
  await runner.end(third);
  await runner.end(late);
  await runner.end(listener);
  await runner.keysBelow('office', 0);
  for (const wrong of [[], ['office'], ['-l', 'office', 'dave']]) await runner.run('elect', ...wrong);
}
