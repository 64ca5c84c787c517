/** One cluster of a fixture, from its start to its close: of kvorum (running-kvorum.ts) or of etcd (running-etcd.ts). */
import type { Cluster } from 'kvorum';
import type { Kubernetes } from 'kvorum/kubernetes';
import type { ClusterLog } from './cluster-log.js';
import type { InitialState } from './initial-state.js';
import type { Inputs } from './inputs.js';

type Scopes = Cluster['host']['scopes'];
export type Scope = ReturnType<Scopes['open']>;

export abstract class RunningCluster {
  readonly cluster: Cluster;
  abstract readonly kubernetes: Kubernetes | undefined;
  readonly inputs: Inputs;
  /** The endpoints at the start, before a test changed the membership. */
  readonly initialEndpoints: readonly string[];
  protected readonly log: ClusterLog | undefined;
  /** Resolves when the resources of the closed scopes are released. */
  protected disposals: Promise<unknown> = Promise.resolve();
  readonly #scopes: Scopes;
  /** The scopes of suite hooks, which last until the end of the test file. */
  readonly #suiteScopes: Scope[] = [];

  protected constructor(cluster: Cluster, scopes: Scopes, log: ClusterLog | undefined, inputs: Inputs) {
    this.cluster = cluster;
    this.inputs = inputs;
    this.initialEndpoints = cluster.endpoints;
    this.log = log;
    this.#scopes = scopes;
  }

  /** Whether the cluster has saved `initialState`. */
  abstract has(initialState: InitialState): boolean;

  /** Clears all faults, and waits until every member has caught up. */
  abstract recover(): Promise<void>;

  /** Records the current state as `initialState`. With `withSnapshot`, other clusters can start from it, too. */
  abstract save(initialState: InitialState, withSnapshot: boolean): Promise<void>;

  /** Returns a number that grows with every change of the replicated state. */
  abstract raftIndex(): Promise<number>;

  /** Restores `initialState` and clears all faults. Returns false if the cluster has to be replaced instead. */
  abstract reset(initialState: InitialState): Promise<boolean>;

  /** Rejects if the members' data differ. */
  abstract compareMembers(): Promise<void>;

  /** Returns the message for the rules that have not fired, or an empty string. Each rule is reported once. */
  abstract takeUnfiredRules(ids?: ReadonlySet<number>): string;

  /** Like `takeUnfiredRules`, with the remedy for `setup` and beforeAll hooks. */
  abstract takeUnfiredSetupRules(): string;

  /** Returns the cluster's log and its last requests since the test began, or an empty string if there are none. */
  abstract report(): string;

  /** Like `report`, followed by the rules that have not fired. A test may have failed because it waited for one. */
  reportWithRules(): string {
    return this.report();
  }

  /** Returns the messages of the KVORUM_UNSUPPORTED_ON_ETCD errors since the last `takeUnsupported` or `beginTest`. */
  listUnsupported(): string[] {
    return [];
  }

  /** Like `listUnsupported`, and forgets the messages. */
  takeUnsupported(): string[] {
    return [];
  }

  /** Throws KVORUM_UNSUPPORTED_ON_ETCD if a test of this cluster cannot have Kubernetes. */
  checkKubernetes(): void {}

  /** Opens the scope of a test, and begins its report. */
  beginTest(): Scope {
    this.log?.mark();
    return this.#scopes.open();
  }

  /** Opens a scope that lasts until `closeSuiteScopes`. */
  openSuiteScope(): void {
    this.#suiteScopes.push(this.#scopes.open());
  }

  closeSuiteScopes(): void {
    for (const scope of this.#suiteScopes.splice(0)) this.closeScope(scope);
  }

  /** Closes the scope's clients at once. The next reset waits for its checkpoints and forks. */
  closeScope(scope: Scope): void {
    this.disposals = Promise.all([this.disposals, scope.close()]).then(() => undefined);
  }

  async close(): Promise<void> {
    this.closeSuiteScopes();
    try {
      await Promise.all([this.closeCluster(), this.disposals]);
    } finally {
      this.log?.close();
    }
  }

  protected abstract closeCluster(): Promise<void>;
}
