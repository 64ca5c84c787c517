/**
 * One run of a server under test, in a child process, from its start on a data directory to its exit.
 *
 *   start ──► ready (a linearizable Range has succeeded) ──► kill / cutPower / terminate ──► exited
 *        └──► exited (before it was ready: a power cut during start, or a failed start)
 *
 * The server is given as a command line, so the same tests apply to etcd and kvorum.
 */
import { join } from 'node:path';
import { freePorts } from '../../src/host/endpoint/ports.js';
import { KVORUM, type RunningCommand, startCommand } from '../support/command.js';
import { GrpcClient } from '../support/grpc-client.js';
import { HANG_TIMEOUT_MS } from '../support/timeouts.js';
import { eventually } from '../support/wait.js';
import { range } from './calls.js';
import {
  buildFaultyDisk,
  type DiskEvent,
  type DiskFaults,
  faultyDiskArguments,
  readDiskEvents,
} from './faulty-disk.js';

/** The parameters of a server that stay the same across restarts. */
export interface ServerPlan {
  readonly name: string;
  readonly command: readonly string[];
  /** Client addresses, `host:port`, one for each member. */
  readonly endpoints: readonly string[];
  readonly directory: string;
}

/** Flags that compact the log every few hundred entries, so that crashes hit compactions. */
export const COMPACT_OFTEN = ['--snapshot-count', '300', '--snapshot-catchup-entries', '50'] as const;

/** Returns a plan for kvorum with its data in `<root>/disk`. The ports stay the same across restarts. */
export async function planKvorum(root: string, members: number, flags: readonly string[] = []): Promise<ServerPlan> {
  const endpoints = (await freePorts(members)).map(port => `127.0.0.1:${port}`);
  const directory = join(root, 'disk');
  const urls = endpoints.map(endpoint => `http://${endpoint}`).join(',');
  const command = [
    process.execPath,
    KVORUM,
    '--data-dir',
    join(directory, 'data'),
    '--listen-client-urls',
    urls,
    ...flags,
  ];
  return { name: `kvorum with ${members} member${members === 1 ? '' : 's'}`, command, endpoints, directory };
}

/** Returns a plan for one etcd member. `program` is the path of the etcd binary. */
export async function planEtcd(root: string, program: string, flags: readonly string[] = []): Promise<ServerPlan> {
  const [client, peer] = (await freePorts(2)).map(port => `127.0.0.1:${port}`);
  const directory = join(root, 'disk');
  const command = [
    program,
    '--name',
    'n1',
    '--data-dir',
    join(directory, 'data'),
    '--logger',
    'zap',
    '--listen-client-urls',
    `http://${client}`,
    '--advertise-client-urls',
    `http://${client}`,
    '--listen-peer-urls',
    `http://${peer}`,
    '--initial-advertise-peer-urls',
    `http://${peer}`,
    '--initial-cluster',
    `n1=http://${peer}`,
    '--heartbeat-interval',
    '10',
    '--election-timeout',
    '100',
    ...flags,
  ];
  return { name: 'etcd', command, endpoints: [client!], directory };
}

/** The server exited unexpectedly or was not ready in time. */
export class ServerDied extends Error {
  override readonly name = 'ServerDied';
}

export interface Exit {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
}

const OUTPUT_KEPT_CHARACTERS = 200_000;
const SHOWN_LINES = 6;
const SHOWN_COLUMNS = 500;

export class ServerRun {
  readonly plan: ServerPlan;
  /** Resolves when the process has exited. It has no deadline. */
  readonly exited: Promise<Exit>;
  /** The event file of faulty-disk. Undefined on the real disk. */
  readonly #report: string | undefined;
  readonly #command: RunningCommand;
  #output = '';

  private constructor(plan: ServerPlan, program: string, args: readonly string[], report: string | undefined) {
    this.plan = plan;
    this.#report = report;
    this.#command = startCommand(undefined, program, args, { input: '' });
    for (const stream of [this.#command.child.stdout, this.#command.child.stderr]) {
      stream.on('data', (chunk: Buffer) => {
        this.#output = (this.#output + chunk.toString()).slice(-OUTPUT_KEPT_CHARACTERS);
      });
    }
    this.exited = this.#command.closed;
  }

  /** Starts the server on the real disk. */
  static start(plan: ServerPlan): ServerRun {
    const [program, ...args] = plan.command;
    return new ServerRun(plan, program!, args, undefined);
  }

  /** Starts the server on a faulty disk; `report` is a file that its events are appended to. */
  static async startOnFaultyDisk(plan: ServerPlan, faults: DiskFaults, report: string): Promise<ServerRun> {
    const args = faultyDiskArguments(plan.directory, report, faults, plan.command);
    return new ServerRun(plan, await buildFaultyDisk(), args, report);
  }

  /** The last output of the server. */
  get output(): string {
    return this.#output;
  }

  /** The last few lines of the output, for error messages. */
  get outputTail(): string {
    const lines = this.#output.trimEnd().split('\n').slice(-SHOWN_LINES);
    return lines.map(line => (line.length > SHOWN_COLUMNS ? `${line.slice(0, SHOWN_COLUMNS)}…` : line)).join('\n');
  }

  get diskEvents(): readonly DiskEvent[] {
    return this.#report === undefined ? [] : readDiskEvents(this.#report);
  }

  /** Returns a client for each endpoint once all serve a linearizable Range. Throws ServerDied otherwise. */
  async ready(timeoutMs = HANG_TIMEOUT_MS): Promise<GrpcClient[]> {
    const clients: GrpcClient[] = [];
    const connectRemaining = async (): Promise<number> => {
      for (const endpoint of this.plan.endpoints.slice(clients.length)) {
        const client = await connectReady(endpoint);
        if (client === undefined) break;
        clients.push(client);
      }
      return this.plan.endpoints.length - clients.length;
    };
    const isReady = await eventually(connectRemaining, remaining => remaining === 0 || !this.#command.isRunning, {
      timeoutMs,
    }).then(
      remaining => remaining === 0,
      () => false,
    );
    if (!isReady) {
      for (const client of clients) client.close();
      const how = this.#command.isRunning ? `is not ready after ${timeoutMs} ms` : 'exited before it was ready';
      throw new ServerDied(`${this.plan.name} ${how}; last output:\n${this.outputTail}`);
    }
    return clients;
  }

  /** Waits for an exit that needs no signal. */
  waitForExit(): Promise<Exit> {
    return this.#command.waitForExit();
  }

  /** Sends kill -9, which preserves the page cache. Does nothing if the process has already exited. */
  kill(): Promise<Exit> {
    // faulty-disk must outlive the server to clean up.
    return this.#command.stop(this.#report === undefined ? 'SIGKILL' : 'SIGUSR1');
  }

  /** Cuts the power; only on a faulty disk. */
  cutPower(): Promise<Exit> {
    return this.#command.stop('SIGUSR2');
  }

  /** Sends SIGTERM for a graceful shutdown. */
  terminate(): Promise<Exit> {
    return this.#command.stop('SIGTERM');
  }
}

async function connectReady(endpoint: string): Promise<GrpcClient | undefined> {
  const client = await GrpcClient.connect(endpoint).catch(() => undefined);
  if (client === undefined) return undefined;
  try {
    await range(client, 'ready');
    return client;
  } catch {
    client.close();
    return undefined;
  }
}
