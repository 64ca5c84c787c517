/** The use of Kubernetes by one test, or by the beforeAll hooks of one suite. */
import { KvorumError } from 'kvorum';
import type { Kubernetes } from 'kvorum/kubernetes';
import type { KubernetesSource } from './lazy-kubernetes.js';
import type { RunningCluster } from './running-cluster.js';
import type { ClusterSlots, Slot, StartingPoint } from './slots.js';

/** A session in the slots of Kubernetes. It belongs to a session of the same kind, and begins at its first use. */
export class KubernetesSession<Session extends { readonly running: RunningCluster; end(): unknown }>
  implements KubernetesSource
{
  session: Session | undefined;
  readonly #slots: ClusterSlots;
  readonly #from: StartingPoint;
  readonly #owner: RunningCluster;
  readonly #begin: (slots: ClusterSlots, from: StartingPoint) => Promise<Session>;
  #begun: Promise<Session> | undefined;
  #hasEnded = false;

  constructor(
    slots: ClusterSlots,
    from: StartingPoint,
    owner: RunningCluster,
    begin: (slots: ClusterSlots, from: StartingPoint) => Promise<Session>,
  ) {
    this.#slots = slots;
    this.#from = from;
    this.#owner = owner;
    this.#begin = begin;
  }

  get current(): Kubernetes | undefined {
    return this.session?.running.kubernetes;
  }

  /** A sequential test may use a client that a hook or an earlier test has created, so it always gets a reset. */
  async acquireIfExpected(slot: Slot): Promise<void> {
    const { running, isBusy } = this.#slots.kubernetesSlots.primary;
    if (this.#slots.startsKubernetes || (slot === this.#slots.primary && running && !isBusy)) await this.acquire();
  }

  checkSupported(): void {
    this.#owner.checkKubernetes();
  }

  async acquire(): Promise<Kubernetes> {
    this.checkSupported();
    const slots = this.#slots.kubernetesSlots;
    const { initialState, slot } = this.#from.kubernetes ?? { initialState: slots.initial, slot: slots.primary };
    const from = { initialState, slot: this.#from.slot && slot };
    if (!this.#hasEnded) this.#begun ??= slots.abandoned.then(() => this.#begin(slots, from));
    const session = await this.#begun;
    if (session === undefined || this.#hasEnded) throw endedError();
    this.session = session;
    return session.running.kubernetes as Kubernetes;
  }

  /** Returns the session for the caller to end. After a timeout, one that is still beginning ends when it has begun. */
  detach(): Session | undefined {
    const { session } = this;
    const slots = this.#slots.kubernetesSlots;
    if (session === undefined && this.#begun !== undefined) {
      slots.abandoned = Promise.allSettled([slots.abandoned, this.#begun.then(late => late.end())]).then(() => {});
    }
    this.#hasEnded = true;
    return session;
  }
}

/** Returns the error for code that uses a fixture after its test. */
export function endedError(): KvorumError {
  return new KvorumError(
    'KVORUM_FIXTURE_UNAVAILABLE',
    'the test that started this code has ended; await or stop background work before the test returns',
  );
}
