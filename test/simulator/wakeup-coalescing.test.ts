/** Wakeup coalescing in simulated time: followers save fsyncs, and clients observe no difference. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Prng } from '../../src/base/prng.js';
import { SimulatedCluster } from '../../src/simulator/cluster.js';
import type { SimulatedMember } from '../../src/simulator/member.js';
import type { Message } from '../support/messages.js';
import { Caller } from './caller.js';
import { revisionOf } from './history.js';
import { Timeline } from './timeline.js';
import { withVirtualGlobals } from './virtual-globals.js';
import { Watchers } from './watchers.js';

const key = Buffer.from('k');

/** Runs `scenario` after enough sequential puts that the followers coalesce their wakeups. */
function withCoalescing(scenario: (fixture: Fixture) => void): void {
  const cluster = new SimulatedCluster({ seed: 1 });
  withVirtualGlobals(cluster.time, () => scenario(new Fixture(cluster)));
}

class Fixture {
  readonly cluster: SimulatedCluster;
  readonly quorumFollower: SimulatedMember;
  readonly nonQuorumFollower: SimulatedMember;
  readonly #caller: Caller;

  constructor(cluster: SimulatedCluster) {
    this.cluster = cluster;
    this.#caller = new Caller(cluster);
    for (const member of cluster.members) member.diskCallMs = 0.1;
    cluster.bootstrap();
    this.until(() => cluster.members.every(({ isReady }) => isReady));
    this.puts(500);
    const followers = cluster.members.filter(member => member !== cluster.leader);
    [this.nonQuorumFollower, this.quorumFollower] = followers.sort((a, b) => a.disk.calls - b.disk.calls) as [
      SimulatedMember,
      SimulatedMember,
    ];
  }

  /** Runs until `done` returns true. Returns the elapsed simulated milliseconds. */
  until(done: () => boolean): number {
    const { nowMs } = this.cluster.time;
    assert.ok(this.cluster.run(nowMs + 10_000, done));
    return this.cluster.time.nowMs - nowMs;
  }

  call(member: SimulatedMember, method: 'Put' | 'Range', request: Message): bigint {
    const responses: Message[] = [];
    this.#caller.call(member, method, request, { onResponse: response => responses.push(response) });
    this.until(() => responses.length > 0);
    return revisionOf(responses[0]!);
  }

  /** Makes `count` sequential puts. Returns the last revision. */
  puts(count: number): bigint {
    return Array.from({ length: count }, () => this.call(this.cluster.leader!, 'Put', { key })).at(-1)!;
  }
}

test('with wakeup coalescing, only a quorum syncs for each put', () =>
  withCoalescing(fixture => {
    const syncs = () => fixture.quorumFollower.disk.calls + fixture.nonQuorumFollower.disk.calls;
    const before = syncs();
    fixture.puts(500);
    // A write and a sync for each put in one of them, and few in the other.
    assert.ok(syncs() - before < 1.2 * 2 * 500, `${syncs() - before} calls of their disks`);
  }));

test('a read at a follower that coalesces wakeups sees the last put', () =>
  withCoalescing(fixture => {
    for (const member of [fixture.nonQuorumFollower, fixture.quorumFollower]) {
      const revision = fixture.puts(100);
      assert.equal(fixture.call(member, 'Range', { key, serializable: true }), revision);
    }
  }));

test('a follower with a watcher does not coalesce wakeups', () =>
  withCoalescing(fixture => {
    const watchers = new Watchers(fixture.cluster, new Timeline(fixture.cluster), new Prng(1));
    watchers.follow(fixture.nonQuorumFollower.position, fixture.puts(1));
    for (let round = 0; round < 5; round += 1) {
      const revision = fixture.puts(50);
      assert.ok(fixture.until(() => watchers.haveReceived(revision)) < 1);
    }
  }));

test('when a follower is paused, the other one takes over after one coalescing delay', () =>
  withCoalescing(fixture => {
    for (const member of [fixture.quorumFollower, fixture.nonQuorumFollower]) {
      const { time } = fixture.cluster;
      const beganMs = time.nowMs;
      fixture.cluster.pause(member, 5_000);
      fixture.puts(20);
      assert.ok(time.nowMs - beganMs < 20, `${time.nowMs - beganMs} ms`);
      fixture.cluster.resume(member);
      fixture.puts(100);
    }
  }));
