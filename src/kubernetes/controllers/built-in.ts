/** Runs the built-in controllers: reads objects from etcd, and writes through the API server. */
import { realClock } from '../../runtime/real-clock.js';
import { allowManyListeners } from '../../runtime/signals.js';
import type { Controller, ControlPlaneContext } from '../context.js';
import { formatTime } from '../time.js';
import { waitFor } from '../wait.js';
import { ActionSender } from './action-sender.js';
import type { StoredObject } from './objects.js';
import type { Reconciler } from './reconciler.js';
import { StoreMirror } from './store-mirror.js';
import { type Task, WorkQueue } from './work-queue.js';

/** Conflicts and leader changes cause a few failures in a row. This many take several seconds, and are logged. */
const FAILURES_TO_WARN = 10;
/** Maximum number of rounds that `settle` waits for, since a client may keep creating work. */
const SETTLE_ROUNDS_MAX = 100;

export class BuiltInControllers implements Controller {
  readonly #context: ControlPlaneContext;
  readonly #reconcilers: readonly Reconciler[];
  readonly #stopped = new AbortController();
  readonly #queue: WorkQueue;
  readonly #mirror: StoreMirror;
  readonly #sender: ActionSender;

  constructor(context: ControlPlaneContext, reconcilers: readonly Reconciler[]) {
    this.#context = context;
    this.#reconcilers = reconcilers;
    allowManyListeners(this.#stopped.signal);
    this.#queue = new WorkQueue({
      clock: realClock,
      plan: uid => this.#plan(uid),
      onError: (uid, error, failures) => this.#logFailure(uid, error, failures),
    });
    this.#mirror = new StoreMirror(context, changed => this.#enqueue(changed));
    this.#sender = new ActionSender(context.api, this.#mirror.graph, this.#stopped.signal);
  }

  async settle(signal: AbortSignal): Promise<void> {
    for (let round = 0; round < SETTLE_ROUNDS_MAX; round += 1) {
      await this.#waitUntilIdle(signal);
      const { succeededCount } = this.#queue;
      await this.#mirror.sync(signal);
      if (this.#queue.succeededCount === succeededCount && this.#queue.isIdle) return;
    }
  }

  async pause(signal: AbortSignal): Promise<void> {
    this.#queue.pause();
    await this.#waitUntilIdle(signal);
  }

  async resume(signal: AbortSignal): Promise<void> {
    try {
      // Halfway through a reset, objects lack their owners, and namespaces their service accounts.
      await this.#mirror.sync(signal);
    } finally {
      if (!this.#stopped.signal.aborted) this.#queue.resume();
    }
  }

  async stop(): Promise<void> {
    this.#queue.stop();
    this.#mirror.stop();
    this.#stopped.abort();
  }

  async #waitUntilIdle(signal: AbortSignal): Promise<void> {
    await waitFor('the requests of the built-in controllers', async () => this.#queue.isIdle, { signal });
  }

  #enqueue(changed: readonly StoredObject[]): void {
    const { graph } = this.#mirror;
    const uids = new Set<string>();
    for (const object of changed) {
      uids.add(object.metadata.uid);
      try {
        for (const affected of this.#reconcilers.flatMap(reconciler => reconciler.listAffected(object, graph))) {
          if (affected !== undefined) uids.add(affected.metadata.uid);
        }
      } catch (error) {
        // A malformed object that was written directly to etcd must not stop the others.
        this.#logFailure(object.metadata.uid, error, 1);
      }
    }
    this.#queue.add(uids);
  }

  #plan(uid: string): Task[] {
    const { graph } = this.#mirror;
    const object = graph.get(uid);
    if (object === undefined) return [];
    const now = formatTime(realClock.wallMs());
    const actions = this.#reconcilers.flatMap(reconciler => reconciler.reconcile(object, graph, now));
    return actions.map(action => () => this.#sender.send(action, () => this.#queue.isPaused));
  }

  #logFailure(uid: string, error: unknown, failures: number): void {
    const object = this.#mirror.graph.get(uid);
    if (object === undefined) return;
    const { name, namespace } = object.metadata;
    const fields = { kind: object.kind, namespace, name, error: (error as Error).message };
    const level = failures === FAILURES_TO_WARN ? 'warn' : 'debug';
    this.#context.logger[level](fields, 'a built-in controller cannot reconcile an object, and keeps retrying');
  }
}
