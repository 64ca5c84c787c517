/** Followers that doze (src/member/doze.ts), in simulated time: they save syncs, and no client can tell. */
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

/** Runs `story` on a cluster whose leader has taken so many puts, one at a time, that its followers doze. */
function dozing(story: (stage: Stage) => void): void {
  const cluster = new SimulatedCluster({ seed: 1 });
  withVirtualGlobals(cluster.time, () => story(new Stage(cluster)));
}

class Stage {
  readonly cluster: SimulatedCluster;
  readonly needed: SimulatedMember;
  readonly spare: SimulatedMember;
  readonly #caller: Caller;

  constructor(cluster: SimulatedCluster) {
    this.cluster = cluster;
    this.#caller = new Caller(cluster);
    for (const member of cluster.members) member.diskCallMs = 0.1;
    cluster.found();
    this.until(() => cluster.members.every(({ isReady }) => isReady));
    this.puts(500);
    const followers = cluster.members.filter(member => member !== cluster.leader);
    [this.spare, this.needed] = followers.sort((a, b) => a.disk.calls - b.disk.calls) as [
      SimulatedMember,
      SimulatedMember,
    ];
  }

  /** Returns the simulated milliseconds that it took. */
  until(done: () => boolean): number {
    const { nowMs } = this.cluster.time;
    assert.ok(this.cluster.run(nowMs + 10_000, done));
    return this.cluster.time.nowMs - nowMs;
  }

  call(member: SimulatedMember, method: 'Put' | 'Range', request: Message): bigint {
    const answers: Message[] = [];
    this.#caller.call(member, method, request, { answered: response => answers.push(response) });
    this.until(() => answers.length > 0);
    return revisionOf(answers[0]!);
  }

  /** Returns the revision of the last. */
  puts(count: number): bigint {
    return Array.from({ length: count }, () => this.call(this.cluster.leader!, 'Put', { key })).at(-1)!;
  }
}

test('only a quorum syncs for each put', () =>
  dozing(stage => {
    const syncs = () => stage.needed.disk.calls + stage.spare.disk.calls;
    const before = syncs();
    stage.puts(500);
    // A write and a sync for each put in one of them, and few in the other.
    assert.ok(syncs() - before < 1.2 * 2 * 500, `${syncs() - before} calls of their disks`);
  }));

test('a read at a follower that dozes sees the last put', () =>
  dozing(stage => {
    for (const member of [stage.spare, stage.needed]) {
      const revision = stage.puts(100);
      assert.equal(stage.call(member, 'Range', { key, serializable: true }), revision);
    }
  }));

test('a follower with a watcher does not doze', () =>
  dozing(stage => {
    const watchers = new Watchers(stage.cluster, new Timeline(stage.cluster), new Prng(1));
    watchers.follow(stage.spare.position, stage.puts(1));
    for (let round = 0; round < 5; round += 1) {
      const revision = stage.puts(50);
      assert.ok(stage.until(() => watchers.haveHeardOf(revision)) < 1);
    }
  }));

test('the other follower takes over from one that stands still, after one doze', () =>
  dozing(stage => {
    for (const member of [stage.needed, stage.spare]) {
      const { time } = stage.cluster;
      const beganMs = time.nowMs;
      stage.cluster.pause(member, 5_000);
      stage.puts(20);
      assert.ok(time.nowMs - beganMs < 20, `${time.nowMs - beganMs} ms`);
      stage.cluster.resume(member);
      stage.puts(100);
    }
  }));
