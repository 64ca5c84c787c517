/** A cluster with one process for each member: `kvorum-etcd` or a real etcd, with the same command lines. */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { connect, type EtcdClient } from 'kvorum';
import { freePorts } from '../../src/host/endpoint/ports.js';
import { KVORUM_ETCD, type RunningCommand, startCommand } from './command.js';
import { temporaryDirectory } from './directory.js';
import { READY_MESSAGE } from './server.js';
import { eventuallyResolves } from './wait.js';

const MEMBERS_MAX = 5;

/** Members are numbered from 0, and named n0, n1, and so on. */
export class MemberProcesses {
  readonly directory: string;
  readonly clientUrls: readonly string[];
  /** A test may replace a URL before it starts the member. */
  readonly peerUrls: string[];
  /** One more free port for each member. */
  readonly sparePorts: readonly number[];
  /** The last process of each member. */
  readonly processes: RunningCommand[] = [];
  readonly #test: TestContext;
  readonly #etcd: string | undefined;

  private constructor(test: TestContext, directory: string, ports: readonly number[], etcd: string | undefined) {
    const urls = ports.map(port => `http://127.0.0.1:${port}`);
    this.#test = test;
    this.#etcd = etcd;
    this.directory = directory;
    this.clientUrls = urls.slice(0, MEMBERS_MAX);
    this.peerUrls = urls.slice(MEMBERS_MAX, 2 * MEMBERS_MAX);
    this.sparePorts = ports.slice(2 * MEMBERS_MAX);
  }

  /** Starts no process. `etcd` is the path of a real etcd. */
  static async create(test: TestContext, etcd?: string): Promise<MemberProcesses> {
    return new MemberProcesses(test, temporaryDirectory(test), await freePorts(3 * MEMBERS_MAX), etcd);
  }

  dataDir(at: number): string {
    return join(this.directory, `n${at}.etcd`);
  }

  removeData(at: number): void {
    rmSync(this.dataDir(at), { recursive: true, force: true });
  }

  /** Returns the flags that a start and a restore have in common. */
  memberFlags(at: number, initial: readonly number[] = [0, 1, 2]): string[] {
    return [
      `--name=n${at}`,
      `--data-dir=${this.dataDir(at)}`,
      `--initial-advertise-peer-urls=${this.peerUrls[at]}`,
      `--initial-cluster=${initial.map(other => `n${other}=${this.peerUrls[other]}`).join(',')}`,
    ];
  }

  /** Starts a member of n0, n1 and n2. `flags` override the others. */
  start(at: number, ...flags: string[]): RunningCommand {
    const all = [
      ...this.memberFlags(at),
      `--listen-peer-urls=${this.peerUrls[at]}`,
      `--listen-client-urls=${this.clientUrls[at]}`,
      `--advertise-client-urls=${this.clientUrls[at]}`,
      ...flags,
    ];
    const [program, args] = this.#etcd === undefined ? [process.execPath, [KVORUM_ETCD, ...all]] : [this.#etcd, all];
    const started = startCommand(this.#test, program, args, { cwd: this.directory });
    this.processes[at] = started;
    return started;
  }

  /** Starts a member that joins a cluster, which then has the members `all`. */
  join(at: number, all: readonly number[], ...flags: string[]): RunningCommand {
    return this.start(at, ...this.memberFlags(at, all), '--initial-cluster-state=existing', ...flags);
  }

  /** Starts members and resolves when all are ready. */
  async startAll(members: readonly number[], flagsOf: (at: number) => string[] = () => []): Promise<void> {
    await Promise.all(members.map(at => this.start(at, ...flagsOf(at)).waitForLine(READY_MESSAGE)));
  }

  /** Sends a signal, if there is one, and resolves with the signals or codes with which the processes have exited. */
  end(members: readonly number[], signal?: NodeJS.Signals): Promise<(NodeJS.Signals | number)[]> {
    return Promise.all(
      members.map(async at => {
        const command = this.processes[at] as RunningCommand;
        const result = await (signal === undefined ? command.waitForExit() : command.stop(signal));
        return result.signal ?? (result.code as number);
      }),
    );
  }

  /** Runs `use` with a client of one member. */
  async once<Result>(at: number, use: (client: EtcdClient) => Promise<Result>): Promise<Result> {
    await using client = connect({ endpoints: [this.clientUrls[at] as string] });
    return await use(client);
  }

  /** Like `once`, but repeats `use` until it succeeds, since an election may fail any call. */
  call<Result>(at: number, use: (client: EtcdClient) => Promise<Result>): Promise<Result> {
    return eventuallyResolves(() => this.once(at, use));
  }

  read(at: number, key: string): Promise<string | undefined> {
    return this.call(at, async client => (await client.get(key))?.value);
  }

  /** Returns the members as one of them lists them, sorted: `n0`, `n3 learner`, `unstarted`. */
  async list(at: number): Promise<string[]> {
    const members = await this.call(at, client => client.memberList());
    return members.map(({ name, isLearner }) => `${name || 'unstarted'}${isLearner ? ' learner' : ''}`).sort();
  }

  /** Returns the id of the member with the peer URL of `member`, as member `at` lists it. */
  async idOf(member: number, at: number, options: { serializable?: boolean } = {}): Promise<bigint | undefined> {
    const members = await this.call(at, client => client.memberList(options));
    return members.find(({ peerUrls }) => peerUrls[0] === this.peerUrls[member])?.id;
  }
}
