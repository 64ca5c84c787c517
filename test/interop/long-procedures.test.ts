/**
 * etcd's operating procedures, as its documentation gives them. One script runs against real etcd processes and against
 * `kvorum-etcd` processes, and records what an operator sees.
 */
import assert from 'node:assert/strict';
import { get } from 'node:https';
import { type TestContext, test } from 'node:test';
import type { TLSSocket } from 'node:tls';
import type { EtcdError } from 'kvorum';
import { certificates } from '../support/certificates.js';
import { type RunningCommand, readOutput } from '../support/command.js';
import { requireEtcd } from '../support/etcd.js';
import { MemberProcesses } from '../support/member-processes.js';
import { READY_MESSAGE } from '../support/server.js';
import { ETCDCTL_TIMEOUT_FLAGS } from '../support/timeouts.js';
import { eventually, eventuallyResolves } from '../support/wait.js';

const EXPECTED = {
  'new cluster': { members: ['n0', 'n1', 'n2'], values: ['first', 'first', 'first'] },
  'rolling restart': {
    exits: ['SIGTERM', 'SIGTERM', 'SIGTERM'],
    certificates: ['server', 'successor', 'rejected without a certificate'],
    txnOfThreeOperations: ['etcdserver: too many operations in txn request', 'ok', 'ok'],
  },
  'join without member add': 1,
  learner: {
    added: ['n0', 'n1', 'n2', 'unstarted learner'],
    started: ['n0', 'n1', 'n2', 'n3 learner'],
    put: 'etcdserver: rpc not supported for learner',
    promoted: ['n0', 'n1', 'n2', 'n3'],
    value: 'first',
  },
  'remove the leader': { exit: 0, restart: 0, members: ['n1', 'n2', 'n3'] },
  replace: { startWithoutData: 1, members: ['n2', 'n3', 'n4'], value: 'first' },
  'update a peer URL': 'updated',
  'force a new cluster': { alone: ['n2'], grown: ['n0', 'n2'], value: 'after the snapshot' },
  'restore with peer TLS': { members: ['n0', 'n1', 'n2'], restored: 'updated', values: ['new', 'new', 'new'] },
};

class Operator {
  readonly #cluster: MemberProcesses;
  readonly #etcdctl: string;

  constructor(cluster: MemberProcesses, etcdctl: string) {
    this.#cluster = cluster;
    this.#etcdctl = etcdctl;
  }

  /** Runs the procedures in order. Each begins with the cluster that the previous one has left. */
  async runAll() {
    return {
      'new cluster': await this.#bootstrap(),
      'rolling restart': await this.#restartWithOwnFlags(),
      'join without member add': await this.#joinWithoutAdd(),
      learner: await this.#addLearner(),
      'remove the leader': await this.#removeLeader(),
      replace: await this.#replace(),
      'update a peer URL': await this.#updatePeerUrl(),
      'force a new cluster': await this.#forceNewCluster(),
      'restore with peer TLS': await this.#restore(),
    };
  }

  async #bootstrap() {
    await this.#cluster.startAll([0, 1, 2]);
    await this.#put(0, 'first');
    return { members: await this.#cluster.list(1), values: await this.#values([0, 1, 2]) };
  }

  async #restartWithOwnFlags() {
    const cluster = this.#cluster;
    const { ca, of } = await certificates();
    const secureUrls = [0, 1, 2].map(at => `https://127.0.0.1:${cluster.sparePorts[at]}`);
    const exits = [];
    for (const [at, { certFile, keyFile }] of [of.server, of.successor, of.successor].entries()) {
      exits.push(...(await cluster.end([at], 'SIGTERM')));
      await cluster.startAll([at], () => [
        `--listen-client-urls=${cluster.clientUrls[at]},${secureUrls[at]}`,
        `--cert-file=${certFile}`,
        `--key-file=${keyFile}`,
        `--max-txn-ops=${2 + at}`,
        ...(at === 2 ? ['--client-cert-auth', `--trusted-ca-file=${ca.certFile}`] : []),
      ]);
    }
    const success = ['a', 'b', 'c'].map(key => ({ get: key }));
    const txnAt = (at: number) => cluster.call(at, client => outcomeOf(client.txn({ success }), /too many operations/));
    return {
      exits,
      certificates: await Promise.all(secureUrls.map(url => commonNameAt(url, ca.cert))),
      txnOfThreeOperations: await Promise.all([0, 1, 2].map(txnAt)),
    };
  }

  async #joinWithoutAdd() {
    const exit = await exitAfter(this.#cluster.join(3, [0, 1, 2, 3]), 'member count is unequal');
    this.#cluster.removeData(3);
    return exit;
  }

  async #addLearner() {
    const cluster = this.#cluster;
    await this.#add(3, 0, '--learner');
    const added = await cluster.list(0);
    await this.#join(3, [0, 1, 2, 3]);
    const started = await cluster.list(0);
    const put = await cluster.call(3, client => outcomeOf(client.put('key', 'learner'), /learner/));
    const id = await this.#hexId(3, 0);
    await this.#runUntil(async () => !(await cluster.list(1)).includes('n3 learner'), 1, 'member', 'promote', id);
    return { added, started, put, promoted: await cluster.list(0), value: await cluster.read(3, 'key') };
  }

  async #removeLeader() {
    const cluster = this.#cluster;
    const id = await this.#hexId(0, 1);
    await eventuallyResolves(() => this.#control(cluster.clientUrls.slice(0, 4).join(','), 'move-leader', id));
    await this.#remove(0, 1);
    const exit = await exitAfter(cluster.processes[0] as RunningCommand, 'permanently removed');
    const restart = await exitAfter(cluster.start(0), 'permanently removed');
    return { exit, restart, members: await cluster.list(2) };
  }

  async #replace() {
    const cluster = this.#cluster;
    await cluster.end([1], 'SIGKILL');
    cluster.removeData(1);
    const startWithoutData = await exitAfter(cluster.start(1), 'has already been bootstrapped');
    await this.#remove(1, 2);
    await this.#add(4, 2);
    await this.#join(4, [2, 3, 4]);
    return { startWithoutData, members: await cluster.list(4), value: await cluster.read(4, 'key') };
  }

  async #updatePeerUrl() {
    const cluster = this.#cluster;
    const id = await this.#hexId(3, 2);
    await cluster.end([3], 'SIGTERM');
    cluster.peerUrls[3] = `http://127.0.0.1:${cluster.sparePorts[3]}`;
    const isUpdated = async () => (await cluster.idOf(3, 2)) !== undefined;
    await this.#runUntil(isUpdated, 2, 'member', 'update', id, `--peer-urls=${cluster.peerUrls[3]}`);
    await cluster.join(3, [2, 3, 4]).waitForLine(READY_MESSAGE);
    await this.#put(3, 'updated');
    return await cluster.read(4, 'key');
  }

  async #forceNewCluster() {
    const cluster = this.#cluster;
    await cluster.read(2, 'key');
    await this.#control(cluster.clientUrls[2] as string, 'snapshot', 'save', 'backup.db');
    await this.#put(2, 'after the snapshot');
    await cluster.end([3, 4], 'SIGKILL');
    await cluster.end([2], 'SIGTERM');
    await cluster.startAll([2], () => ['--force-new-cluster']);
    const alone = await cluster.list(2);
    cluster.removeData(0);
    await this.#add(0, 2);
    await cluster.join(0, [0, 2]).waitForLine(READY_MESSAGE);
    return { alone, grown: await cluster.list(2), value: await cluster.read(0, 'key') };
  }

  async #restore() {
    const cluster = this.#cluster;
    const { ca, of } = await certificates();
    await cluster.end([0, 2], 'SIGKILL');
    for (const at of [0, 1, 2]) cluster.peerUrls[at] = (cluster.peerUrls[at] as string).replace('http', 'https');
    for (const at of [0, 1, 2]) {
      cluster.removeData(at);
      await readOutput('etcdutl', ['snapshot', 'restore', 'backup.db', ...cluster.memberFlags(at)], {
        cwd: cluster.directory,
      });
    }
    await cluster.startAll([0, 1, 2], () => [
      `--peer-cert-file=${of.successor.certFile}`,
      `--peer-key-file=${of.successor.keyFile}`,
      `--peer-trusted-ca-file=${ca.certFile}`,
      '--peer-client-cert-auth',
    ]);
    const restored = await cluster.read(1, 'key');
    await this.#put(0, 'new');
    return { members: await cluster.list(2), restored, values: await this.#values([0, 1, 2]) };
  }

  /** Both servers reject a change until the members have been connected for five seconds. */
  async #add(member: number, at: number, ...flags: string[]): Promise<void> {
    const urls = `--peer-urls=${this.#cluster.peerUrls[member]}`;
    // A single member has no quorum from the addition of a voter until its start.
    const isAdded = async () => (await this.#cluster.idOf(member, at, { serializable: true })) !== undefined;
    await this.#runUntil(isAdded, at, 'member', 'add', `n${member}`, urls, ...flags);
  }

  async #remove(member: number, at: number): Promise<void> {
    const id = await this.#hexId(member, at);
    await this.#runUntil(async () => (await this.#cluster.idOf(member, at)) === undefined, at, 'member', 'remove', id);
  }

  /** etcd asks only one member for the list, so all must have applied the addition. */
  async #join(member: number, all: readonly number[]): Promise<void> {
    await this.#values(all.filter(at => at !== member));
    await this.#cluster.join(member, all).waitForLine(READY_MESSAGE);
  }

  async #hexId(member: number, at: number): Promise<string> {
    return (await this.#cluster.idOf(member, at))?.toString(16) ?? 'missing';
  }

  #put(at: number, value: string): Promise<unknown> {
    return this.#cluster.call(at, client => client.put('key', value));
  }

  #values(members: readonly number[]): Promise<unknown[]> {
    return Promise.all(members.map(at => this.#cluster.read(at, 'key')));
  }

  /** Repeats a command until it has taken effect. A change that is lost in an election ends at etcdctl's timeout. */
  async #runUntil(isDone: () => Promise<boolean>, at: number, ...args: string[]): Promise<void> {
    const endpoint = this.#cluster.clientUrls[at] as string;
    const attempt = async () => {
      const result = await this.#control(endpoint, ...args, '--command-timeout=10s').catch(String);
      return { result, done: await isDone() };
    };
    await eventually(attempt, ({ done }) => done);
  }

  #control(endpoints: string, ...args: string[]): Promise<string> {
    const flags = [`--endpoints=${endpoints}`, ...ETCDCTL_TIMEOUT_FLAGS];
    return readOutput(this.#etcdctl, [...flags, ...args], { cwd: this.#cluster.directory });
  }
}

/** Resolves with `ok`, or with the text of an error that matches `expected`. */
function outcomeOf(call: Promise<unknown>, expected: RegExp): Promise<string> {
  return call.then(
    () => 'ok',
    (error: EtcdError) => (expected.test(error.message) ? error.message : Promise.reject(error)),
  );
}

async function exitAfter(started: RunningCommand, words: string): Promise<unknown> {
  await started.waitForLine(words);
  const { code, signal } = await started.waitForExit();
  return signal ?? code;
}

/** Returns the name in the certificate of a server that serves a client without a certificate. */
function commonNameAt(url: string, ca: string): Promise<unknown> {
  return new Promise(resolve => {
    get(`${url}/version`, { ca, agent: false }, response => {
      resolve((response.socket as TLSSocket).getPeerCertificate().subject.CN);
      response.resume();
    }).on('error', () => resolve('rejected without a certificate'));
  });
}

async function runProcedures(t: TestContext, etcdctl: string, etcd?: string) {
  return await new Operator(await MemberProcesses.create(t, etcd), etcdctl).runAll();
}

test("etcd's operating procedures give the same results with kvorum-etcd processes as with etcd", async t => {
  const binaries = await requireEtcd(t);
  if (binaries === undefined) return;
  const { control, server } = binaries;
  const [etcd, kvorum] = await Promise.all([runProcedures(t, control, server), runProcedures(t, control)]);
  // A removed etcd that is restarted exits with 1 instead of 0 if its listeners notice the stop first.
  if (etcd['remove the leader'].restart === 1) etcd['remove the leader'].restart = 0;
  assert.deepEqual(etcd, EXPECTED);
  assert.deepEqual(kvorum, etcd);
});
