/** Runs the same tests of a fixture on kvorum and on each release of etcd. */
import { type TestContext, test } from 'node:test';
import { beginSetup, TestSession } from '../../src/testing/core/session.js';
import { ClusterSlots, type StartingPoint } from '../../src/testing/core/slots.js';
import type { FixtureGetters, FixtureOptions } from '../../src/testing/types.js';
import { ETCD_RELEASES, type EtcdVersion, requireEtcd } from '../support/etcd.js';

export type Server = 'kvorum' | EtcdVersion;

export const ALL_SERVERS: readonly Server[] = ['kvorum', ...ETCD_RELEASES];

/** The tests and hooks of one file, as a runner would begin and end them. */
export class Suite {
  readonly #slots: ClusterSlots;
  #from: StartingPoint;

  constructor(t: TestContext, options: FixtureOptions) {
    this.#slots = new ClusterSlots(options);
    this.#from = { initialState: this.#slots.initial, slot: this.#slots.primary };
    t.after(() => this.#slots.close());
  }

  async beforeAll(hook: (fixtures: FixtureGetters) => Promise<unknown>): Promise<void> {
    const session = await beginSetup(this.#slots, this.#from);
    await hook(session.fixtures);
    this.#from = await session.end();
  }

  /** A concurrent test gets another cluster than the sequential ones. */
  async run<Result>(body: (session: TestSession) => Promise<Result>, isConcurrent = false): Promise<Result> {
    const session = await TestSession.begin(
      this.#slots,
      isConcurrent ? { ...this.#from, slot: undefined } : this.#from,
    );
    try {
      return await body(session);
    } finally {
      session.end();
    }
  }
}

/** Defines a test for each server, during which KVORUM_ETCD selects that server. */
export function testOn(servers: readonly Server[], title: string, body: (t: TestContext) => Promise<void>): void {
  for (const server of servers) {
    test(`${server === 'kvorum' ? server : `etcd ${server}`}: ${title}`, async t => {
      const path = server === 'kvorum' ? '' : (await requireEtcd(t, server))?.server;
      if (path === undefined) return;
      process.env.KVORUM_ETCD = path;
      await body(t);
    });
  }
}
