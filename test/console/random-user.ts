/** A user who presses the console's buttons at random, often without waiting for the result. */
import { setTimeout as sleep } from 'node:timers/promises';
import { INCIDENT_NAMES } from '../../src/base/incidents.js';
import { formatLeaseId } from '../../src/base/lease-id.js';
import type { Prng } from '../../src/base/prng.js';
import type { ActionName, AnyBody } from '../../src/lab/actions.js';
import type { ClusterState } from '../../src/lab/responses.js';
import { eventually } from '../support/wait.js';
import type { Recorder } from './recorded.js';

type Button = readonly [action: ActionName, body?: AnyBody];

/** How long the user waits for a result before the next step. These times are the test's input. */
const PATIENCE_MS = [0, 100, 1_000, 3_000, 3_000];
/** How long the user looks at the page after a step. */
const PAUSES_MS = [0, 0, 0, 300, 2_000];
const WRITE_TIMEOUT_MS = 5_000;
const MEMBERS_MAX = 6;
const KEYS = ['a', "dir/it's", '-dir/é 😀'];
const VALUES = ['', 'added1', '{"a":\r\n"$1 `2`"}', '-\\'];

const pick = <Item>(prng: Prng, items: readonly Item[]): Item => items[prng.nextBelow(items.length)] as Item;

export class RandomUser {
  readonly #recorder: Recorder;
  readonly #prng: Prng;
  readonly #inProgress = new Set<Promise<unknown>>();

  constructor(recorder: Recorder, prng: Prng) {
    this.#recorder = recorder;
    this.#prng = prng;
  }

  get #state(): ClusterState {
    return this.#recorder.read()[1];
  }

  /** Presses one button or writes one key. */
  async step(): Promise<void> {
    const prng = this.#prng;
    const kinds = listButtons(this.#state, prng).filter(buttons => buttons.length > 0);
    const choice = prng.nextBelow(kinds.length + 3);
    const buttons = kinds[choice];
    const work = buttons
      ? this.#recorder.act(...pick(prng, buttons))
      : choice === kinds.length
        ? this.#revoke()
        : this.#write();
    await Promise.race([this.#track(work), sleep(pick(prng, PATIENCE_MS))]);
    await sleep(pick(prng, PAUSES_MS));
  }

  /** Fails the leader's next fsync, which an application's write then uses up. */
  async failFsync(): Promise<void> {
    await this.#recover();
    const { cluster, act } = this.#recorder;
    const leader = await cluster.waitForLeader();
    await act('disk', { member: leader.name, failNextSync: true });
    await cluster
      .client()
      .put('application', '')
      .catch(() => {});
    await cluster.waitForLeader();
  }

  /** Begins an action without a quorum, so that it completes only after the next action. */
  async waitForLaterAction(): Promise<void> {
    await this.#recover();
    const { cluster, act } = this.#recorder;
    const leader = await cluster.waitForLeader();
    const followers = cluster.members.filter(member => member !== leader);
    for (const { name } of followers) await act('pause', { member: name });
    const waiting = this.#track(
      act(cluster.members.length < MEMBERS_MAX ? pick(this.#prng, ['add', 'checkpoint'] as const) : 'checkpoint'),
    );
    await act('heal', { all: true });
    await waiting;
  }

  /** Changes the cluster while the page receives no events. */
  async changeUnseen(): Promise<void> {
    await this.#recover();
    const running = () => this.#state.members.filter(({ state }) => state === 'running');
    await this.#recorder.whileDisconnected(async () => {
      await this.step();
      await this.step();
      await this.finish();
      if (running().length > 0) await this.#recorder.act('kill', { member: pick(this.#prng, running()).name });
    });
  }

  /** Waits for the steps in progress. Those that take long get a cluster without faults. */
  async finish(): Promise<void> {
    await Promise.race([Promise.all(this.#inProgress), sleep(Math.max(...PATIENCE_MS))]);
    if (this.#inProgress.size > 0) await this.#recover();
  }

  async #recover(): Promise<void> {
    await this.#track(this.#recorder.act('heal', { all: true }));
    await eventually(() => this.#inProgress.size === 0);
  }

  /** A failure is an outcome like any other. */
  #track(work: Promise<unknown>): Promise<unknown> {
    const tracked: Promise<unknown> = work.catch(() => {}).finally(() => this.#inProgress.delete(tracked));
    this.#inProgress.add(tracked);
    return tracked;
  }

  async #write(): Promise<void> {
    const client = this.#recorder.cluster.client();
    const options = { timeoutMs: WRITE_TIMEOUT_MS };
    const key = pick(this.#prng, KEYS);
    const write = pick(this.#prng, [
      { key, value: pick(this.#prng, VALUES) },
      { key },
      { key: 'dir/', isPrefix: true },
    ]);
    if (write.value !== undefined) await client.put(key, write.value, options);
    else await client.delete(write.isPrefix ? { prefix: write.key } : key, options);
    this.#recorder.write(write);
  }

  async #revoke(): Promise<void> {
    const { id } = await this.#recorder.cluster.client().leaseGrant({ ttlSeconds: 60, timeoutMs: WRITE_TIMEOUT_MS });
    await this.#recorder.act('revoke', { lease: formatLeaseId(id) });
  }
}

/** Returns the console's buttons and some commands of a terminal, in groups of equal probability. */
function listButtons({ members, checkpoint, load, proxies, rules }: ClusterState, prng: Prng): (readonly Button[])[] {
  const { name: member, state } = pick(prng, members);
  const others = members.filter(({ name }) => name !== member);
  const link = others.length === 0 ? undefined : { from: member, to: pick(prng, others).name };
  const inState = (wanted: string, ...actions: ActionName[]): Button[] =>
    members.flatMap(({ name, state }) =>
      state === wanted ? actions.map((action): Button => [action, { member: name }]) : [],
    );
  const incident = pick(prng, INCIDENT_NAMES);
  const effect = pick(prng, [{ error: 'timeout' }, { delayMs: 200 }, { hold: true, always: true }]);
  return [
    state === 'down'
      ? []
      : [
          ['kill', { member }],
          ['pause', { member }],
          ['stop', { member }],
          ['partition', { groups: [[member]] }],
        ],
    [...inState('down', 'start'), ...inState('paused', 'resume')],
    inState('down', 'start', 'remove'),
    state === 'running' ? [['move-leader', { member }]] : [],
    link === undefined
      ? []
      : [
          ['cut', link],
          ['cut', { ...link, oneWay: true }],
          ['reconnect', link],
          ['delay', { ...link, ms: pick(prng, [50, 200, 1_000]) }],
          ['drop', { ...link, dropRate: pick(prng, [0.05, 0.2, 0.5]) }],
        ],
    [{ delayMs: pick(prng, [10, 50, 200]) }, { full: true }, { failNextSync: true }, {}].map(faults => [
      'disk',
      { member, ...faults },
    ]),
    [['heal'], ['heal', { all: true }]],
    // The default of 20 s would only make the test slower.
    [['incident', { name: incident, ...(incident === 'lose-quorum' && { durationMs: 2_000 }) }]],
    [['checkpoint'], ['advance', { seconds: pick(prng, [10, 3_600]) }], [load === null ? 'load' : 'stop-load']],
    checkpoint === null ? [] : [['restore'], ['restore'], ['release'], ['reset']],
    members.length < MEMBERS_MAX ? [['add'], ['add'], ['add', { learner: true }], ['checkpoint']] : [],
    [
      ['proxy', { name: pick(prng, ['p1', 'p2']) }],
      ['inject', { method: ['Put'], ...effect }],
    ],
    [
      ...proxies.flatMap(({ name }): Button[] => [
        ...(['cut-proxy', 'reset-proxy', 'heal-proxy', 'close-proxy'] as const).map(
          (action): Button => [action, { name }],
        ),
        ['delay-proxy', { name, ms: 200 }],
      ]),
      ...rules.map(({ id: rule, heldCount }): Button => [heldCount > 0 ? 'release-held' : 'remove-rule', { rule }]),
    ],
  ];
}
