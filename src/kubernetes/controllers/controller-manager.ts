/**
 * Runs the real kube-controller-manager and kube-scheduler. A controller that ran through a reset would go on writing
 * what it had decided before, so both programs are killed before a reset and started again after it.
 */
import { orAborted } from '../../client/scope.js';
import { sleep } from '../../runtime/clock.js';
import { realClock } from '../../runtime/real-clock.js';
import { poll } from '../../runtime/retry.js';
import { findBinary } from '../binaries/find.js';
import type { Controller, ControlPlaneContext } from '../context.js';
import { type Program, runProgram } from '../program.js';
import { hasKeys } from '../registry.js';
import type { KubernetesOptions } from '../types.js';
import { waitFor } from '../wait.js';
import { readRevision } from './store-mirror.js';

interface ControllerPrograms {
  readonly manager: string;
  readonly scheduler: string;
}

/** The programs do not report when they are done, so this long without a write counts as done. */
const SETTLED_MS = 300;
/** The API server may still be executing a request of a killed program. */
const DRAINED_MS = 10;
/** Maximum number of such periods to wait for, since a client may keep writing. */
const QUIET_ATTEMPTS_MAX = 30;
/** The default rate limits protect a shared API server, and would only slow a test down. */
const REQUESTS_PER_SECOND = 5_000;

/** Throws StartError if a program is not installed. */
export function findControllerPrograms({ binaries: directory, version }: KubernetesOptions): ControllerPrograms {
  return {
    manager: findBinary('kube-controller-manager', { directory, version }),
    scheduler: findBinary('kube-scheduler', { directory, version }),
  };
}

export class ControllerManager implements Controller {
  readonly #context: ControlPlaneContext;
  readonly #paths: ControllerPrograms;
  #programs: readonly Program[] = [];
  /** The exit of a program that was not killed. The next checkpoint or reset rejects with it. */
  #failure: Error | undefined;

  constructor(context: ControlPlaneContext, paths: ControllerPrograms) {
    this.#context = context;
    this.#paths = paths;
    this.#start();
  }

  async settle(signal: AbortSignal): Promise<void> {
    const { store, options } = this.#context;
    const firstObjects = [
      'configmaps/kube-system/kube-root-ca.crt',
      ...(options.serviceAccounts === false ? [] : ['serviceaccounts/kube-system/default']),
    ];
    const isDone = async (): Promise<boolean> => this.#failure !== undefined || hasKeys(store, firstObjects);
    await waitFor('kube-controller-manager', isDone, { signal });
    await this.#waitForQuiet(SETTLED_MS, signal);
    if (this.#failure !== undefined) throw this.#failure;
  }

  async pause(signal: AbortSignal): Promise<void> {
    await orAborted(this.stop(), signal);
    if (this.#failure !== undefined) throw this.#failure;
    await this.#waitForQuiet(DRAINED_MS, signal);
  }

  async resume(): Promise<void> {
    this.#start();
  }

  async stop(): Promise<void> {
    const programs = this.#programs;
    this.#programs = [];
    await Promise.all(programs.map(program => program.kill()));
  }

  #start(): void {
    const { options, files, minorVersion, workspace, logger } = this.#context;
    const common = {
      kubeconfig: files.kubeconfig,
      'leader-elect': false,
      'secure-port': 0,
      // Older releases serve HTTP on a fixed port of every interface, and later ones reject the flag.
      port: minorVersion < 24 ? 0 : undefined,
      'kube-api-qps': REQUESTS_PER_SECOND,
      'kube-api-burst': REQUESTS_PER_SECOND,
    };
    // These names are the ones that all releases accept. The simulated node sends no heartbeats, so it would be evicted.
    const disabled = [
      'nodelifecycle',
      ...(options.garbageCollection === false ? ['garbagecollector'] : []),
      ...(options.namespaceDeletion === false ? ['namespace'] : []),
      ...(options.serviceAccounts === false ? ['serviceaccount'] : []),
    ];
    this.#failure = undefined;
    this.#programs = [
      runProgram(workspace, this.#paths.scheduler, common),
      runProgram(workspace, this.#paths.manager, {
        ...common,
        controllers: ['*', ...disabled.map(name => `-${name}`)].join(','),
        'root-ca-file': files.ca,
        'service-account-private-key-file': files.serviceAccountKey,
        // The default is a system directory, which the manager would try to create.
        'flex-volume-plugin-dir': `${workspace.directory}/volume-plugins`,
      }),
    ];
    for (const program of this.#programs) {
      void program.exited.then(error => {
        if (!this.#programs.includes(program)) return;
        this.#failure ??= error;
        logger.error(error.message);
      });
    }
  }

  async #waitForQuiet(durationMs: number, signal: AbortSignal): Promise<void> {
    const readAfterRoundTrip = async (): Promise<number> => {
      // An API server that gets no CPU time writes nothing either.
      await this.#context.api.request('GET', '/api/v1/namespaces/kube-system', { signal });
      return await readRevision(this.#context, signal);
    };
    const read = (): Promise<number> => waitFor('the API server', readAfterRoundTrip, { signal });
    let revision = await read();
    let attempts = 0;
    const isDone = async (): Promise<boolean> => {
      const previous = revision;
      revision = await read();
      return revision === previous || ++attempts === QUIET_ATTEMPTS_MAX;
    };
    await sleep(realClock, durationMs, { signal });
    await poll(realClock, isDone, { delayMs: durationMs, signal });
  }
}
