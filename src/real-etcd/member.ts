/**
 * A member of a cluster on a real etcd. Its faults are signals.
 *
 * Invariant: starts and stops run one at a time, in their order. Nothing restarts a member that has exited by itself.
 */
import type { Logger } from 'pino';
import { StartError } from '../base/start-error.js';
import { checkCanPause } from '../host/arguments.js';
import { SerialQueue } from '../host/cluster/serial-queue.js';
import { START_READY_TIMEOUT_MS } from '../host/cluster/supervisor.js';
import type { LabMember } from '../lab/members.js';
import { withoutAsyncContext } from '../runtime/async-context.js';
import { keepAliveUntil } from '../runtime/hold-process.js';
import { platform } from '../runtime/platform.js';
import { realClock } from '../runtime/real-clock.js';
import { poll } from '../runtime/retry.js';
import type { MemberProcess } from './launcher.js';
import type { UnsupportedFeatures } from './unsupported.js';

/** etcd waits for its open streams for one request timeout. A member that needs this long is killed. */
const STOP_TIMEOUT_MS = 30_000;
export const POLL_MS = 5;

interface MemberContext {
  readonly logger: Logger;
  readonly unsupported: UnsupportedFeatures;
  /** Waits for the calls in flight of the cluster's own clients. */
  readonly drain: () => Promise<void>;
  /** Called when `member` is being stopped, and when its process has exited. */
  readonly onDown: (member: EtcdMember) => void;
}

export class EtcdMember implements LabMember {
  readonly name: string;
  readonly id: string;
  readonly endpoint: string;
  readonly metricsUrl = undefined;
  readonly damage = undefined;
  readonly removed = false;
  readonly isLearner = false;
  readonly #process: MemberProcess;
  readonly #context: MemberContext;
  readonly #transitions = new SerialQueue();
  #isStopping = false;
  #isPaused = false;

  constructor(process: MemberProcess, id: string, context: MemberContext) {
    this.name = process.name;
    this.id = id;
    this.endpoint = process.clientUrl;
    this.#process = process;
    this.#context = context;
    this.#watchExit();
  }

  get process(): MemberProcess {
    return this.#process;
  }

  get running(): boolean {
    return !this.#isStopping && !this.#process.hasExited;
  }

  get shouldRun(): boolean {
    return this.running;
  }

  get paused(): boolean {
    return this.#isPaused && this.running;
  }

  /** Whether the member runs and is not paused. */
  get isActive(): boolean {
    return this.running && !this.#isPaused;
  }

  /** The id of the member that this one follows, or its own if it leads. */
  get leaderId(): string | undefined {
    return this.running ? this.#process.log.raft?.leaderId : undefined;
  }

  /** The term in which the member has last found or lost a leader. */
  get term(): number {
    return this.#process.log.raft?.term ?? 0;
  }

  get role(): 'leader' | 'follower' | 'paused' | 'down' {
    if (!this.isActive) return this.running ? 'paused' : 'down';
    return this.leaderId === this.id ? 'leader' : 'follower';
  }

  kill(): Promise<void> {
    return this.#end('killed', async () => this.#context.onDown(this));
  }

  stop(): Promise<void> {
    return this.#end('stopped', async () => {
      const { subprocess } = this.#process;
      if (this.#isPaused) subprocess.signal('SIGCONT');
      await this.#context.drain();
      // etcd would wait for the streams of the cluster's own clients.
      this.#context.onDown(this);
      subprocess.signal('SIGTERM');
      await poll(realClock, () => this.#process.hasExited, { delayMs: POLL_MS, timeoutMs: STOP_TIMEOUT_MS });
    });
  }

  async start(): Promise<void> {
    await keepAliveUntil(this.#transitions.run(async () => this.#restart()));
    const hasSettled = (): boolean => !this.isActive || this.leaderId !== undefined;
    await poll(realClock, hasSettled, { delayMs: POLL_MS, timeoutMs: START_READY_TIMEOUT_MS });
    if (this.running || this.#isStopping) return;
    throw new StartError('KVORUM_START_FAILED', `etcd did not start: ${await this.#process.explainExit()}`);
  }

  async pause(...ignored: unknown[]): Promise<void> {
    if (!platform.hasSignals) throw this.#context.unsupported.reject('pause() on Windows');
    checkCanPause(this, ignored);
    this.#isPaused = true;
    this.#process.subprocess.signal('SIGSTOP');
    this.#record('paused');
  }

  resume(): void {
    if (!this.paused) return;
    this.#isPaused = false;
    this.#process.subprocess.signal('SIGCONT');
    this.#record('resumed');
  }

  disk(): never {
    throw this.#context.unsupported.reject('a disk fault');
  }

  /** The member as `console.log` and test runners print it. */
  toJSON(): object {
    const { name, id, endpoint, running, paused } = this;
    return { name, id, endpoint, running, paused };
  }

  #restart(): void {
    if (this.running) return;
    withoutAsyncContext(() => this.#process.restart());
    this.#isStopping = false;
    this.#isPaused = false;
    this.#watchExit();
    this.#record('started');
  }

  #end(event: string, prepare: () => Promise<void>): Promise<void> {
    const end = async (): Promise<void> => {
      const wasRunning = this.running;
      this.#isStopping = true;
      if (!wasRunning) return;
      await prepare();
      await this.#process.subprocess.stop();
      this.#record(event);
    };
    return keepAliveUntil(this.#transitions.run(end));
  }

  #watchExit(): void {
    void this.#process.subprocess.exited.then(async () => {
      this.#context.onDown(this);
      if (!this.#isStopping) this.#context.logger.warn(await this.#process.explainExit());
    });
  }

  #record(event: string): void {
    this.#context.logger.info({ member: this.name }, event);
  }
}
