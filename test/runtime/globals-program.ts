/**
 * Uses every part of the host that has a timer, with the globals replaced. Prints `done` on success.
 *
 *     node globals-program.js before|after      when the fakes are installed, relative to the import
 */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { mock } from 'node:test';
import { temporaryDirectory } from '../support/directory.js';

const heldTicks: unknown[] = [];

function replaceGlobals(): void {
  mock.timers.enable({ apis: ['setTimeout', 'setInterval', 'setImmediate', 'Date'], now: 0 });
  mock.method(Math, 'random', () => 0.5);
  mock.method(performance, 'now', () => 0);
  mock.method(globalThis, 'queueMicrotask', () => {});
  // The shape of sinon's fake.
  const clock = { _nextTick: process.nextTick };
  process.nextTick = Object.assign((callback: unknown) => void heldTicks.push(callback), { clock });
}

if (process.argv[2] === 'before') replaceGlobals();
const { GrpcCode, startCluster } = await import('kvorum');
if (process.argv[2] === 'after') replaceGlobals();

const directory = temporaryDirectory();
const cluster = await startCluster({ logLevel: 'silent', bcryptCost: 4, authToken: 'simple' });
const client = cluster.client();
await client.put('a', '1');

const lock = await client.lock('job', { ttlSeconds: 600 });
const { id } = await client.leaseGrant({ ttlSeconds: 600 });
assert.deepEqual((await cluster.advance({ seconds: 601 })).expired, [id]);
mock.timers.setTime(10 * 3_600_000);

// Task threads.
await client.user.add('alice', 'secret');
assert.equal((await cluster.snapshot(join(directory, 'snapshot.db'))).revision, 3);

// Restarts, and a deadline.
const [first, second] = cluster.members;
assert.ok(first !== undefined && second !== undefined);
await Promise.all([first.stop(), second.kill()]);
await assert.rejects(client.put('a', '2', { timeoutMs: 50 }), { code: GrpcCode.DeadlineExceeded });
await Promise.all([first.start(), second.start()]);
await (await cluster.checkpoint()).restore();
assert.equal(lock.lost.aborted, false);

await cluster.close();

// The program's own calls still go to its fake.
heldTicks.length = 0;
const tick = (): never => assert.fail('the fake holds this callback');
process.nextTick(tick);
assert.deepEqual(heldTicks, [tick]);
console.log('done');
