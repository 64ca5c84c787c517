/**
 * Starts a cluster with one process for each member, on loopback. The benchmarks, the fixtures and kvorum's own tests
 * all start etcd here. A workspace owns the processes, so that none of them outlives this one.
 */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { escapeLine } from '../base/escape.js';
import { connect, type TlsOptions } from '../client/connect.js';
import { isTokenRejection } from '../client/retry/failure.js';
import type { Command } from '../host/data/watchdog.js';
import { reserveFreePort } from '../host/endpoint/ports.js';
import { memberName } from '../host/resolve-options.js';
import type { RunOptions, Subprocess } from '../host/workspace/subprocess.js';
import type { Workspace } from '../host/workspace/workspace.js';
import { keepAliveUntil } from '../runtime/hold-process.js';
import { realClock } from '../runtime/real-clock.js';
import { retry, withTimeout } from '../runtime/retry.js';
import { EtcdLog } from './log.js';
import { withoutEtcdVariables } from './program.js';

export interface LaunchOptions extends Pick<RunOptions, 'env' | 'hasOwnSession'> {
  /** etcd, or a program that takes its flags. */
  readonly program: Command;
  /** The client port of each member; 0 for a free one. */
  readonly ports: readonly number[];
  /** Flags for every member. */
  readonly flags: readonly string[];
  /** Makes the client URLs https. The launcher's own reads use these settings, unless there is a plain port. */
  readonly tls?: TlsOptions | undefined;
  /** A second client port for each member: one without TLS, which is not advertised, or one that takes over HTTP. */
  readonly secondPort?: 'plain' | 'http' | undefined;
  /** The parent of the data directories. By default, the workspace's directory. */
  readonly directory?: string | undefined;
  /** Replaces {@link MemberProcess.waitUntilServing} at the start, whose read shows in the member's metrics. */
  readonly waitUntilReady?: (member: MemberProcess) => Promise<void>;
}

/** On a TLS port that also serves HTTP, etcd passes gRPC through Go's HTTP server, which is several times slower. */
export const HTTP_URLS_FLAG = 'listen-client-http-urls';

const START_TIMEOUT_MS = 120_000;
const POLL_MS = 20;

/** One start of a member. */
interface Run {
  readonly subprocess: Subprocess;
  readonly log: EtcdLog;
  hasExited: boolean;
}

/** The addresses of a member. */
interface MemberUrls {
  readonly name: string;
  readonly clientUrl: string;
  readonly peerUrl: string;
  /** The URL of the `secondPort`. */
  readonly secondUrl: string | undefined;
}

/** A member, whose process can be started again with the same addresses and data. */
export class MemberProcess {
  readonly name: string;
  readonly clientUrl: string;
  readonly peerUrl: string;
  readonly secondUrl: string | undefined;
  /** The URL for kvorum's own calls. */
  readonly internalUrl: string;
  readonly dataDirectory: string;
  /** Has the output of the latest process. */
  readonly logFile: string;
  readonly command: Command;
  readonly #workspace: Workspace;
  readonly #options: LaunchOptions;
  #run: Run;

  /** Starts the process. */
  constructor(workspace: Workspace, options: LaunchOptions, urls: MemberUrls, all: readonly MemberUrls[]) {
    const { name, clientUrl, peerUrl, secondUrl } = urls;
    const plainUrl = options.secondPort === 'plain' ? secondUrl : undefined;
    this.name = name;
    this.clientUrl = clientUrl;
    this.peerUrl = peerUrl;
    this.secondUrl = secondUrl;
    this.internalUrl = plainUrl ?? clientUrl;
    this.dataDirectory = join(options.directory ?? workspace.directory, name);
    this.logFile = join(workspace.directory, `${name}.log`);
    const flags = {
      name,
      'data-dir': this.dataDirectory,
      'listen-client-urls': [clientUrl, plainUrl].filter(Boolean).join(','),
      'advertise-client-urls': clientUrl,
      ...(options.secondPort === 'http' && { [HTTP_URLS_FLAG]: secondUrl as string }),
      'listen-peer-urls': peerUrl,
      'initial-advertise-peer-urls': peerUrl,
      'initial-cluster': all.map(each => `${each.name}=${each.peerUrl}`).join(','),
      // etcd 3.4 logs in another format by default.
      logger: 'zap',
    };
    const words = Object.entries(flags).flatMap(([flag, value]) => [`--${flag}`, value]);
    this.command = [...options.program, ...words, ...options.flags];
    this.#workspace = workspace;
    this.#options = options;
    this.#run = this.#spawn();
  }

  /** The latest process. Its `stop` kills it. */
  get subprocess(): Subprocess {
    return this.#run.subprocess;
  }

  /** The log of the latest process. */
  get log(): EtcdLog {
    return this.#run.log;
  }

  get hasExited(): boolean {
    return this.#run.hasExited;
  }

  /** Starts another process, once the previous one has exited. */
  restart(): void {
    this.#run = this.#spawn();
  }

  removeData(): void {
    rmSync(this.dataDirectory, { recursive: true, force: true, maxRetries: 10 });
  }

  /** Resolves when the latest process has exited, with one line that says how and why. */
  async explainExit(): Promise<string> {
    const { subprocess, log } = this.#run;
    const { description } = await subprocess.exited;
    return escapeLine([`${this.name} ${description}`, log.findExitCause()].filter(Boolean).join(': '));
  }

  /** Resolves when the member has served a linearizable read. Rejects if its process exits, or at the timeout. */
  async waitUntilServing(timeoutMs = START_TIMEOUT_MS): Promise<void> {
    const { tls } = this.#options;
    using client = connect({ endpoints: this.internalUrl, ...(tls && { tls }) });
    // etcd checks the permissions after it has confirmed the leader.
    const read = () => client.get('ready').catch(error => isTokenRejection(error) || Promise.reject(error));
    const exit = async () => Promise.reject(new Error(await this.explainExit()));
    await keepAliveUntil(
      withTimeout(
        realClock,
        signal => Promise.race([retry(realClock, read, { delayMs: POLL_MS, signal }), exit()]),
        timeoutMs,
        () => new Error(`${this.name} served no read within ${timeoutMs / 1_000} s`),
      ),
    );
  }

  #spawn(): Run {
    const { env = process.env, hasOwnSession = true } = this.#options;
    const { logFile } = this;
    // A graceful stop would first transfer leadership.
    const options = { env: withoutEtcdVariables(env), hasOwnSession, logFile, stopSignal: 'SIGKILL' } as const;
    const run = { subprocess: this.#workspace.run(this.command, options), log: new EtcdLog(logFile), hasExited: false };
    void run.subprocess.exited.then(() => (run.hasExited = true));
    return run;
  }
}

/** Starts the members, and resolves when all of them serve. Rejects with one line; the caller closes `workspace`. */
export async function launchMembers(workspace: Workspace, options: LaunchOptions): Promise<MemberProcess[]> {
  const { ports, tls, secondPort, waitUntilReady = member => member.waitUntilServing() } = options;
  const scheme = tls === undefined ? 'http' : 'https';
  const createUrl = async (ownScheme: string, port = 0): Promise<string> => {
    const reservation = port === 0 ? await reserveFreePort() : undefined;
    void workspace.whenClosed.then(() => reservation?.release());
    return `${ownScheme}://127.0.0.1:${reservation?.port ?? port}`;
  };
  const plans: MemberUrls[] = [];
  for (const [at, port] of ports.entries()) {
    plans.push({
      name: memberName(at),
      clientUrl: await createUrl(scheme, port),
      peerUrl: await createUrl('http'),
      secondUrl: secondPort && (await createUrl(secondPort === 'plain' ? 'http' : scheme)),
    });
  }
  const members = plans.map(urls => new MemberProcess(workspace, options, urls, plans));
  await Promise.all(members.map(waitUntilReady));
  return members;
}
