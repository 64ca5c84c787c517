/** The exclusive use of one cluster by a test, or by the beforeAll hooks of a suite. */
import { type Cluster, type EtcdClient, KvorumError } from 'kvorum';
import { escapeLine } from '../../base/escape.js';
import type { FixtureGetters, LazyKubernetes } from '../types.js';
import type { InitialState } from './initial-state.js';
import { endedError, KubernetesSession } from './kubernetes-session.js';
import { createLazyKubernetes, type KubernetesSource } from './lazy-kubernetes.js';
import { findSkipReason } from './on-etcd.js';
import type { RunningCluster, Scope } from './running-cluster.js';
import type { ClusterSlots, Slot, StartingPoint } from './slots.js';

async function acquire(slots: ClusterSlots, { initialState, slot: preferred }: StartingPoint) {
  const slot = slots.reserve(initialState, preferred);
  try {
    return { slot, running: await slots.prepare(slot, initialState) };
  } catch (error) {
    slot.isBusy = false;
    throw error;
  }
}

/** Returns the fixtures of `cluster`. Each read of `client` creates a client, so closing one does not affect others. */
export function fixturesOf(cluster: Cluster, kubernetes: KubernetesSource): FixtureGetters {
  return {
    cluster,
    kubernetes: createLazyKubernetes(kubernetes),
    get client() {
      return cluster.client();
    },
    get endpoints() {
      return cluster.endpoints;
    },
  };
}

/** The session of a test. The clients, checkpoints, forks, proxies and traces that the test creates end with it. */
export class TestSession implements FixtureGetters {
  readonly running: RunningCluster;
  readonly #slot: Slot;
  readonly #kubernetes: KubernetesSession<TestSession>;
  readonly #scope: Scope;
  readonly #from: StartingPoint;
  /** Set by `end`, after which the cluster records the features of the next test. */
  #unsupported: readonly string[] | undefined;

  private constructor(
    from: StartingPoint,
    slot: Slot,
    running: RunningCluster,
    kubernetes: KubernetesSession<TestSession>,
  ) {
    this.#from = from;
    this.#slot = slot;
    this.#kubernetes = kubernetes;
    this.running = running;
    this.#scope = running.beginTest();
  }

  static async begin(slots: ClusterSlots, from: StartingPoint): Promise<TestSession> {
    const { slot, running } = await acquire(slots, from);
    const kubernetes = new KubernetesSession(slots, from, running, TestSession.begin);
    const session = new TestSession(from, slot, running, kubernetes);
    try {
      await kubernetes.acquireIfExpected(slot);
    } catch (error) {
      session.end();
      throw error;
    }
    return session;
  }

  get cluster(): Cluster {
    if (this.#scope.isClosed) throw endedError();
    return this.running.cluster;
  }

  get kubernetes(): LazyKubernetes {
    if (this.#scope.isClosed) throw endedError();
    return createLazyKubernetes(this.#kubernetes);
  }

  /** A new client. After the test it is a closed one, so that a leftover loop cannot write into the next test. */
  get client(): EtcdClient {
    const client = this.running.cluster.client();
    if (this.#scope.isClosed) client.close();
    return client;
  }

  get endpoints(): string[] {
    return this.cluster.endpoints;
  }

  /**
   * Returns why the test must count as skipped: it has needed a feature that etcd lacks, and has no error with another
   * cause. `errors` are the test's errors, or their messages.
   */
  findSkipReason(errors: readonly unknown[]): string | undefined {
    return findSkipReason(this.#unsupported ?? listUnsupported(this.#from, this.running), errors);
  }

  /**
   * Returns the error for a test that has passed without evidence: one of its rules has not fired, or it has caught the
   * error for a feature that etcd lacks. To be called before `end`.
   */
  checkRules(): KvorumError | undefined {
    if (this.#scope.isClosed) return undefined;
    const unsupported = this.findSkipReason([]);
    if (unsupported !== undefined) return new KvorumError('KVORUM_UNSUPPORTED_ON_ETCD', unsupported);
    const clusters = [this.running, this.#kubernetes.session?.running];
    const message = joinLines(this.#from.unfiredRules, ...clusters.map(running => running?.takeUnfiredRules()));
    return message === '' ? undefined : new KvorumError('KVORUM_RULE_NOT_FIRED', message);
  }

  /** Returns the report for the failed test `name`, or an empty string if the test has ended or has done nothing. */
  report(name: string | undefined): string {
    if (this.#scope.isClosed) return '';
    const log = joinLines(this.running.reportWithRules(), this.#kubernetes.session?.report(undefined));
    return log === '' || name === undefined ? log : `Failed test: ${escapeLine(name)}\n\n${log}`;
  }

  /** Closes the test's clients and frees its slot. */
  end(): void {
    if (this.#scope.isClosed) return;
    this.#unsupported = listUnsupported(this.#from, this.running);
    this.#kubernetes.detach()?.end();
    this.running.closeScope(this.#scope);
    this.running.openSuiteScope();
    this.#slot.isBusy = false;
  }
}

/** The session of a suite's beforeAll hooks. Their clients stay open, and their data become the suite's initial state. */
export interface SetupSession {
  readonly running: RunningCluster;
  readonly fixtures: FixtureGetters;
  /** Like {@link TestSession.findSkipReason}, for the suite's tests. To be called before `end`. */
  findSkipReason(errors: readonly unknown[]): string | undefined;
  /** Frees the slot, and resolves with the starting point of the suite's tests. */
  end(): Promise<StartingPoint>;
}

export async function beginSetup(slots: ClusterSlots, from: StartingPoint): Promise<SetupSession> {
  const { slot, running } = await acquire(slots, from);
  running.openSuiteScope();
  running.takeUnfiredRules();
  running.takeUnsupported();
  const indexBefore = await running.raftIndex();
  const kubernetes = new KubernetesSession(slots, from, running, beginSetup);
  const endCluster = async (): Promise<StartingPoint> => {
    try {
      if (running.cluster.closed) return { ...from, slot };
      await running.recover();
      if ((await running.raftIndex()) === indexBefore) return { ...from, slot };
      const initialState: InitialState = {};
      await running.save(initialState, true);
      return { initialState, slot };
    } finally {
      slot.isBusy = false;
    }
  };
  const end = async (): Promise<StartingPoint> => {
    const clusters = [running, kubernetes.session?.running];
    const unfiredRules = joinLines(from.unfiredRules, ...clusters.map(each => each?.takeUnfiredSetupRules()));
    const unsupported = listUnsupported(from, running);
    const [own, ofKubernetes = from.kubernetes] = await Promise.all([endCluster(), kubernetes.detach()?.end()]);
    return { ...own, kubernetes: ofKubernetes, unfiredRules, unsupported };
  };
  try {
    await kubernetes.acquireIfExpected(slot);
  } catch (error) {
    await end();
    throw error;
  }
  let ended: Promise<StartingPoint> | undefined;
  return {
    running,
    fixtures: fixturesOf(running.cluster, kubernetes),
    findSkipReason: errors => findSkipReason(listUnsupported(from, running), errors),
    end: () => {
      ended ??= end();
      return ended;
    },
  };
}

function listUnsupported(from: StartingPoint, running: RunningCluster): string[] {
  return [...(from.unsupported ?? []), ...running.listUnsupported()];
}

function joinLines(...texts: readonly (string | undefined)[]): string {
  return texts.filter(Boolean).join('\n');
}
