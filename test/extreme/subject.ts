/** A cluster under extreme requests, with a connection to each member. */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import type { TestContext } from 'node:test';
import type { Cluster, ClusterOptions } from 'kvorum';
import { GrpcCode } from '../../src/wire/errors.js';
import { ask, type CallName, calls } from '../support/calls.js';
import { startTestCluster } from '../support/cluster.js';
import type { Outcome } from '../support/differential.js';
import { GrpcClient, type GrpcStream } from '../support/grpc-client.js';
import { describeMessage, encodeMessage, type Message } from '../support/messages.js';
import { EventCounts } from '../support/required-events.js';
import { eventually } from '../support/wait.js';

export const QUOTA_BYTES = 48 << 20;
const ALL_KEYS = { key: '\0', range_end: '\0' };

/** A healthy cluster never responds with these codes. */
const OUTAGES: readonly number[] = [GrpcCode.Unavailable, GrpcCode.DeadlineExceeded, GrpcCode.Canceled];

export class Subject {
  /** The outcomes of the calls. */
  readonly events = new EventCounts();
  readonly cluster: Cluster;
  /** The position of the member that gets the calls. */
  member = 0;
  token: string | undefined;
  readonly #logFile: string;
  #clients: GrpcClient[] = [];

  private constructor(cluster: Cluster, logFile: string) {
    this.cluster = cluster;
    this.#logFile = logFile;
  }

  static async start(t: TestContext, logFile: string, options: ClusterOptions): Promise<Subject> {
    const cluster = await startTestCluster(t, { ...options, logLevel: 'info', logOutputs: [logFile] });
    const subject = new Subject(cluster, logFile);
    t.after(() => subject.#disconnect());
    await subject.connect();
    return subject;
  }

  async connect(): Promise<void> {
    this.#disconnect();
    this.#clients = await Promise.all(this.cluster.endpoints.map(endpoint => GrpcClient.connect(endpoint)));
  }

  async close(): Promise<void> {
    this.#disconnect();
    await this.cluster.close();
    this.assertAlive();
  }

  /** Makes a call that may be rejected. */
  async attempt(name: CallName, request: Message = {}, member = this.member): Promise<Outcome> {
    const outcome = await ask(this.#clients[member]!, name, request, this.token);
    this.events.count(
      outcome.status === GrpcCode.ResourceExhausted ? 'calls above a limit' : `${name} with status ${outcome.status}`,
    );
    if (OUTAGES.includes(outcome.status)) this.#fail(name, request, outcome);
    return outcome;
  }

  /** Makes a call that must succeed. */
  async call(name: CallName, request: Message = {}, member = this.member): Promise<Message> {
    const outcome = await this.attempt(name, request, member);
    return outcome.response ?? this.#fail(name, request, outcome);
  }

  /** Makes a call at every member. */
  callAll(name: CallName, request: Message = {}): Promise<Message[]> {
    return Promise.all(this.#clients.map((_, member) => this.call(name, request, member)));
  }

  /** Starts a call that can be canceled. */
  open(name: CallName, request: Message = {}): GrpcStream {
    const call = calls.get(name)!;
    const stream = this.#clients[this.member]!.stream(call.path);
    stream.send(encodeMessage(call.request, request));
    if (name !== 'Watch') stream.halfClose();
    return stream;
  }

  async revision(): Promise<bigint> {
    const { header } = await this.call('Range', { key: 'none' });
    return (header as Message).revision as bigint;
  }

  findLogLines(message: string): string[] {
    return readFileSync(this.#logFile, 'utf8')
      .split('\n')
      .filter(line => line.includes(message));
  }

  assertAlive(): void {
    assert.deepEqual(this.findLogLines('member died'), []);
  }

  /** Asserts that the members agree in every table and in their responses. Returns what a backup must preserve. */
  async readAgreedState(): Promise<unknown> {
    // A member proposes in order, so its canceled writes precede this entry.
    await this.callAll('AuthStatus');
    const [first, ...others] = await Promise.all(this.#clients.map((_, member) => this.#readState(member)));
    for (const other of others) assert.deepEqual(other, first);
    // The hashes differ until each member has removed the compacted records.
    await eventually(
      () => this.callAll('Hash'),
      hashes => new Set(hashes.map(({ hash }) => hash)).size === 1,
    );
    this.assertAlive();
    return first;
  }

  async #readState(member: number): Promise<unknown> {
    const read = async (name: CallName, request?: Message): Promise<Message> => {
      return { ...(await this.call(name, request, member)), header: undefined };
    };
    const users = (await read('UserList')).users as string[];
    const roles = (await read('RoleList')).roles as string[];
    const leases = ((await read('LeaseLeases')).leases as Message[]).map(({ ID }) => ID).sort();
    return {
      users: digest([users, await Promise.all(users.map(name => read('UserGet', { name })))]),
      roles: digest([roles, await Promise.all(roles.map(role => read('RoleGet', { role })))]),
      auth: await read('AuthStatus'),
      alarms: await read('Alarm'),
      keys: await read('Range', { ...ALL_KEYS, count_only: true }),
      history: await read('HashKV'),
      leases,
    };
  }

  #fail(name: CallName, request: Message, { status, text }: Outcome): never {
    this.assertAlive();
    assert.fail(`${name} ${describeMessage(request).slice(0, 300)} failed with status ${status}: ${text}`);
  }

  #disconnect(): void {
    for (const client of this.#clients.splice(0)) client.close();
  }
}

function digest(value: unknown): string {
  const hash = createHash('sha256');
  const add = (item: unknown): void => {
    if (item instanceof Uint8Array) hash.update(item);
    else if (typeof item === 'object') Object.values(item ?? {}).forEach(add);
    else hash.update(String(item));
    hash.update(',');
  };
  add(value);
  return hash.digest('hex');
}
