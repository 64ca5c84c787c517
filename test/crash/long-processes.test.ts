/**
 * Three `kvorum-etcd` processes under kill -9, SIGSTOP and dropped peer connections. Clients put and read through every
 * member, and the simulator's checkers verify their history.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { Prng } from '../../src/base/prng.js';
import { checkRealTime } from '../simulator/checkers/real-time.js';
import { checkBySearch } from '../simulator/checkers/search.js';
import type { Call } from '../simulator/history.js';
import { GrpcClient } from '../support/grpc-client.js';
import { MemberProcesses } from '../support/member-processes.js';
import { decodeMessage, encodeMessage } from '../support/messages.js';
import { startRelay } from '../support/relay.js';
import { suspendProcess } from '../support/suspend.js';
import { eventually } from '../support/wait.js';
import { hashKv } from './calls.js';

const MEMBERS = [0, 1, 2];
const CLIENTS_PER_MEMBER = 2;
/** The clients move to another key after this many calls, which keeps the search for an order short. */
const CALLS_PER_KEY = 60;
const WRITES_PER_STEP = 20;
const CALL_DEADLINE_MS = 2_000;

class Clients {
  readonly calls: Call[] = [];
  readonly #writes = MEMBERS.map(() => 0);
  readonly #running: Promise<unknown>;
  #isStopped = false;

  constructor(urls: readonly string[]) {
    const loops = Array.from({ length: CLIENTS_PER_MEMBER * MEMBERS.length }, (_, number) => {
      const at = number % MEMBERS.length;
      return this.#loop(at, urls[at] as string, new Prng(number));
    });
    this.#running = Promise.all(loops);
  }

  /** Resolves when each of these members has acknowledged more writes. */
  async progress(members: readonly number[]): Promise<void> {
    const before = [...this.#writes];
    await eventually(
      () => members.map(at => this.#writes[at]! - before[at]!),
      writes => writes.every(count => count >= WRITES_PER_STEP),
    );
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#running;
  }

  async #loop(at: number, url: string, prng: Prng): Promise<void> {
    while (!this.#isStopped) {
      const client = await GrpcClient.connect(url).catch(() => undefined);
      while (client !== undefined && !this.#isStopped) {
        if (!(await this.#call(at, client, prng))) break;
        await delay(5);
      }
      client?.close();
      await delay(20);
    }
  }

  /** Returns false if the outcome is unknown. */
  async #call(at: number, client: GrpcClient, prng: Prng): Promise<boolean> {
    const key = Buffer.from(`key-${Math.floor(this.calls.length / CALLS_PER_KEY)}`);
    const method = prng.nextBelow(2) === 0 ? 'Put' : 'Range';
    const request = method === 'Put' ? { key, value: Buffer.from(String(this.calls.length)), prev_kv: true } : { key };
    const call: Call = { method, request, calledMs: performance.now(), epochMin: 0 };
    this.calls.push(call);
    const result = await client
      .unary(`/etcdserverpb.KV/${method}`, encodeMessage(`${method}Request`, request), { deadlineMs: CALL_DEADLINE_MS })
      .catch(() => undefined);
    const [message] = result?.messages ?? [];
    if (result?.grpcStatus !== 0 || message === undefined) return false;
    call.result = { response: decodeMessage(`${method}Response`, message), returnedMs: performance.now(), epoch: 0 };
    if (method === 'Put') this.#writes[at]! += 1;
    return true;
  }
}

test('puts and reads are linearizable under kill -9, SIGSTOP and dropped peer connections', async t => {
  const cluster = await MemberProcesses.create(t);
  const listenAddress = (at: number) => `127.0.0.1:${cluster.sparePorts[at]}`;
  const relays = await Promise.all(
    MEMBERS.map(at => startRelay(t, listenAddress(at), Number(new URL(cluster.peerUrls[at]!).port))),
  );
  const flagsOf = (at: number) => [
    `--listen-peer-urls=http://${listenAddress(at)}`,
    // A member that was down needs a snapshot.
    '--snapshot-count=20',
    '--snapshot-catchup-entries=10',
  ];
  await cluster.startAll(MEMBERS, flagsOf);
  const ids = await Promise.all(MEMBERS.map(at => cluster.idOf(at, 0)));
  const clients = new Clients(cluster.clientUrls);
  t.after(() => clients.stop());

  // A link needs the peer ports of both members, so blocking one port isolates its member.
  const isolate = async (at: number) => {
    relays[at]!.switchTo(undefined);
    await cluster.call(at, async client => assert.equal((await client.status()).leader, 0n, `n${at} has a leader`));
  };
  const reconnect = (at: number) => relays[at]!.switchTo(listenAddress(at));
  const faults: [begin: (at: number) => unknown, end: (at: number) => unknown][] = [
    [at => cluster.end([at], 'SIGKILL'), at => cluster.startAll([at], flagsOf)],
    [at => suspendProcess(cluster.processes[at]!.pid), at => cluster.processes[at]!.kill('SIGCONT')],
    [isolate, reconnect],
  ];
  for (const [begin, end] of faults) {
    // The leader, then a follower.
    for (const offset of [0, 1]) {
      await clients.progress(MEMBERS);
      const { leader } = await cluster.call(0, client => client.status());
      const at = (Math.max(0, ids.indexOf(leader)) + offset) % MEMBERS.length;
      await begin(at);
      await clients.progress(MEMBERS.filter(other => other !== at));
      await end(at);
    }
  }
  for (const at of MEMBERS) reconnect(at);
  await clients.progress(MEMBERS);
  await cluster.end(MEMBERS, 'SIGKILL');
  await cluster.startAll(MEMBERS, flagsOf);
  await clients.progress(MEMBERS);
  await clients.stop();

  const history = { calls: clients.calls, watched: [], leases: [], held: [], snapshots: [] };
  t.diagnostic(`${history.calls.length} calls, ${history.calls.filter(call => !call.result).length} without a result`);
  checkRealTime(history);
  assert.equal(checkBySearch(history), 0);
  const { revision } = await cluster.call(0, client => client.put('last', ''));
  const hashes = MEMBERS.map(async at => {
    await cluster.read(at, 'last');
    const client = await GrpcClient.connect(cluster.clientUrls[at]!);
    return (await hashKv(client, revision).finally(() => client.close())).hash;
  });
  assert.equal(new Set(await Promise.all(hashes)).size, 1);
  for (const { stderr } of cluster.processes) assert.doesNotMatch(stderr, /member died/);
});
