/**
 * kill -9 of the host at random points while a member is added or removed. The next start succeeds, every listed member
 * gets a thread and catches up, a removed member stays removed, and no acknowledged write is lost.
 */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import type { EtcdClient } from 'kvorum';
import { Prng } from '../../src/base/prng.js';
import { connect } from '../../src/client/connect.js';
import { temporaryDirectory } from '../support/directory.js';
import { requireEvents } from '../support/required-events.js';
import { singleSeed } from '../support/seeds.js';
import { eventually } from '../support/wait.js';
import { planKvorum, type ServerPlan, ServerRun } from './server-run.js';

const CYCLES = 2;
const CYCLES_MAX = 20;
const KILL_WITHIN_MS = 250;

for (const members of [1, 3]) {
  test(`the host recovers from kill -9 while a member is added or removed, members: ${members}`, async t => {
    const flags = ['--strict-reconfig-check=false', '--snapshot-count', '20', '--snapshot-catchup-entries', '5'];
    const plan = await planKvorum(temporaryDirectory(t), members, flags);
    const seed = singleSeed(t);
    const host = new Host(plan, new Prng(seed));
    try {
      await run(t, host, members);
    } finally {
      await host.end();
    }
  });
}

async function run(t: TestContext, host: Host, members: number): Promise<void> {
  const required = ['kills after the start of a thread'];
  const events = requireEvents(t, required);
  // A kill may precede the start of the new thread.
  const countCycles = (): number => (events.listMissing(required).length > 0 ? CYCLES_MAX : CYCLES);
  for (let cycle = 0; cycle < countCycles(); cycle++) {
    const client = await host.client();
    await client.put(`key/${cycle}`, 'acknowledged');
    const { id } = await client.memberAdd([`http://127.0.0.1:${cycle + 1}`]);
    if (await host.killSoon(/starting an added member/)) events.count('kills after the start of a thread');

    const second = await host.client();
    // Regardless of when the kill happened, the new member eventually starts and publishes its name.
    await eventually(
      () => second.memberList(),
      list => list.every(({ name }) => name !== ''),
    );
    assert.equal((await second.memberList()).length, members + 1);
    await second.put(`second/${cycle}`, 'acknowledged');
    await second.memberRemove(id);
    await host.killSoon(/permanently removed/);

    const third = await host.client();
    const ids = (await third.memberList()).map(member => member.id);
    assert.deepEqual([ids.length, ids.includes(id)], [members, false], 'a removed member must stay removed');
    assert.equal((await third.getAll({ prefix: 'key/' })).kvs.length, cycle + 1);
    assert.equal((await third.getAll({ prefix: 'second/' })).kvs.length, cycle + 1);
    await assert.rejects(third.memberPromote(id), /member not found/);
  }
}

/** One server, killed and started again on its data. */
class Host {
  readonly #plan: ServerPlan;
  readonly #prng: Prng;
  #server: ServerRun;
  #client: EtcdClient | undefined;

  constructor(plan: ServerPlan, prng: Prng) {
    this.#plan = plan;
    this.#prng = prng;
    this.#server = ServerRun.start(plan);
  }

  /** Returns a client once every initial member serves a linearizable read. */
  async client(): Promise<EtcdClient> {
    if (this.#client === undefined) {
      for (const ready of await this.#server.ready()) ready.close();
      this.#client = connect({ endpoints: [...this.#plan.endpoints] });
    }
    return this.#client;
  }

  /** Kills the host after a short random delay and restarts it. Returns whether it had logged `line`. */
  async killSoon(line: RegExp): Promise<boolean> {
    await delay(this.#prng.nextBelow(KILL_WITHIN_MS));
    this.#client?.close();
    this.#client = undefined;
    await this.#server.kill();
    const logged = line.test(this.#server.output);
    this.#server = ServerRun.start(this.#plan);
    return logged;
  }

  async end(): Promise<void> {
    this.#client?.close();
    await this.#server.kill();
  }
}
