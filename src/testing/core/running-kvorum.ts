/**
 * A fixture's cluster of kvorum, with a checkpoint for each initial state that it can be reset to.
 *
 *     reset: close the test's clients -> healAll, after which every member has caught up -> restore
 *
 * Members catch up before the restore, because a write that waited at a paused or partitioned member would otherwise
 * be applied after it. If Kubernetes runs on the cluster, its checkpoints replace the cluster's.
 */
import { type Cluster, type ClusterOptions, KvorumError, startCluster } from 'kvorum';
import type { Kubernetes, KubernetesOptions } from 'kvorum/kubernetes';
import { type AnyCheckpoint, CheckpointStack } from '../../runtime/checkpoint-stack.js';
import { realClock } from '../../runtime/real-clock.js';
import { retry, withTimeout } from '../../runtime/retry.js';
import { ApiServerLog } from './api-server-log.js';
import { type ClusterLog, withClusterLog } from './cluster-log.js';
import { type InitialState, takeSnapshot } from './initial-state.js';
import { Inputs } from './inputs.js';
import { RecentRequests } from './recent-requests.js';
import { RunningCluster, type Scope } from './running-cluster.js';

type UnfiredRules = ReturnType<Cluster['host']['interceptor']['trackUnfiredRules']>;

const SETUP_REMEDY =
  'The rule was added in setup or a beforeAll hook, and the reset before each test ends all rules. Add it in the test ' +
  'or in a beforeEach hook. If it need not fire, remove it with rule.remove().';

/** A cluster that has not recovered after this time is replaced. */
const RECOVERY_TIMEOUT_MS = 20_000;
const RETRY_DELAY_MS = 20;

interface Saved {
  readonly initialState: InitialState;
  readonly checkpoint: AnyCheckpoint;
  readonly membership: string;
}

export class RunningKvorum extends RunningCluster {
  readonly kubernetes: Kubernetes | undefined;
  readonly #unfiredRules: UnfiredRules;
  /** What the clients did during a test. Under Kubernetes, the cluster's only client is the API server. */
  readonly #requests: RecentRequests | ApiServerLog;
  /** Belongs to no scope, and is not given to tests. */
  readonly #client: ReturnType<Cluster['client']>;
  readonly #saved = new CheckpointStack<Saved>(checkpoint => this.cluster.host.checkpoints.has(checkpoint));
  readonly #initialMembership: string;

  private constructor(
    cluster: Cluster,
    log: ClusterLog | undefined,
    kubernetes: Kubernetes | undefined,
    inputs: Inputs,
  ) {
    super(cluster, cluster.host.scopes, log, inputs);
    this.kubernetes = kubernetes;
    this.#unfiredRules = cluster.host.interceptor.trackUnfiredRules();
    this.#requests = kubernetes === undefined ? new RecentRequests(cluster) : new ApiServerLog(kubernetes.logFile);
    this.#client = cluster.host.client();
    this.#initialMembership = this.#membership();
  }

  /** Starts a cluster, optionally with Kubernetes. */
  static start(options: ClusterOptions, kubernetesOptions?: KubernetesOptions): Promise<RunningKvorum> {
    return withClusterLog(options, async (cluster, log) => {
      const inputs = new Inputs(options, kubernetesOptions);
      const kubernetes = kubernetesOptions && (await startKubernetes({ ...kubernetesOptions, cluster }));
      return new RunningKvorum(kubernetes?.cluster ?? (await startCluster(cluster)), log, kubernetes, inputs);
    });
  }

  has(initialState: InitialState): boolean {
    return this.#find(initialState) !== undefined;
  }

  /** Returns the checkpoint of an initial state that the cluster {@link has}. */
  checkpointOf(initialState: InitialState): AnyCheckpoint {
    return (this.#find(initialState) as Saved).checkpoint;
  }

  async recover(): Promise<void> {
    await limitRecovery(() => this.#heal());
  }

  async save(initialState: InitialState, withSnapshot: boolean): Promise<void> {
    const membership = this.#membership();
    const { cluster, kubernetes } = this;
    const checkpoint = await (kubernetes?.checkpoint() ?? cluster.host.checkpoints.create({ isProvisional: true }));
    this.#saved.push({ initialState, checkpoint, membership });
    if (!withSnapshot) return;
    initialState.snapshot = await takeSnapshot(this.cluster);
    initialState.hasCustomMembership = membership !== this.#initialMembership;
  }

  async raftIndex(): Promise<number> {
    return (await this.#client.status()).raftIndex;
  }

  async reset(initialState: InitialState): Promise<boolean> {
    const saved = this.#find(initialState);
    if (saved === undefined) return false;
    try {
      return await limitRecovery(async () => {
        if (!(await this.#recoverUnchanged(saved.membership))) return false;
        await this.#saved.releaseAfter(saved);
        await saved.checkpoint.restore();
        return true;
      });
    } catch {
      return false;
    }
  }

  /** A cluster that a test has closed, or left without a quorum for good, passes. */
  async compareMembers(): Promise<void> {
    const hashes = await limitRecovery(async signal => {
      const isUnchanged = await this.#recoverUnchanged(this.#saved.entries.at(-1)?.membership);
      if (isUnchanged) return await retryAnyError(() => this.cluster.host.requests.hashes(), signal);
      if (this.cluster.closed) return undefined;
      // After a membership change, the members that are left may never have a quorum again.
      return await limitRecovery(() => this.cluster.host.requests.hashes(), RECOVERY_TIMEOUT_MS / 10).catch(
        () => undefined,
      );
    });
    if (hashes === undefined || new Set(hashes.values()).size <= 1) return;
    const list = [...hashes].map(([name, hash]) => `${name} ${hash.toString(16)}`).join(', ');
    throw new KvorumError('KVORUM_MEMBERS_DIVERGED', `the members' hashes differ (${list}); report this bug in kvorum`);
  }

  override beginTest(): Scope {
    this.#requests.mark();
    this.#unfiredRules.take();
    this.cluster.host.interceptor.restartRuleIds();
    return super.beginTest();
  }

  takeUnfiredRules(ids?: ReadonlySet<number>): string {
    return this.#unfiredRules.take(ids);
  }

  takeUnfiredSetupRules(): string {
    return this.#unfiredRules.take(undefined, SETUP_REMEDY);
  }

  report(): string {
    const title = this.kubernetes === undefined ? 'Cluster log' : 'kubernetes.cluster log';
    return [this.log?.read(title), this.#requests.read()].filter(Boolean).join('\n');
  }

  override reportWithRules(): string {
    const rules = this.#unfiredRules.describe();
    return [this.report(), rules && `${rules}\n`].filter(Boolean).join('\n');
  }

  protected closeCluster(): Promise<void> {
    return (this.kubernetes ?? this.cluster).close();
  }

  #find(initialState: InitialState): Saved | undefined {
    return this.#saved.entries.find(saved => saved.initialState === initialState);
  }

  /** Recovers the cluster. Returns false if it is closed or has another membership, and so perhaps no quorum. */
  async #recoverUnchanged(membership: string | undefined): Promise<boolean> {
    const { cluster } = this;
    // The last step of a change that the test has not awaited could affect the next test.
    const isUnchanged = (): boolean =>
      !cluster.closed && !cluster.host.pending.hasMembershipChange && this.#membership() === membership;
    if (cluster.closed) return false;
    const healed = this.#heal();
    healed.catch(() => {});
    return isUnchanged() && (await healed.then(isUnchanged));
  }

  async #heal(): Promise<void> {
    const { host } = this.cluster;
    await Promise.all([host.lab?.clear(), host.recover({ timeoutMs: RECOVERY_TIMEOUT_MS }), this.disposals]);
  }

  /** Describes the members, as the host and as the cluster list them. */
  #membership(): string {
    const members = this.cluster.host.membership.listed.map(
      ({ id, isLearner, peerUrls }) => `${id} ${isLearner} ${peerUrls}`,
    );
    return [...members.sort(), ...this.cluster.members.map(({ id }) => id)].join('\n');
  }
}

/** Loads the code of Kubernetes only for a test that uses it. */
async function startKubernetes(options: KubernetesOptions): Promise<Kubernetes> {
  return await (await import('kvorum/kubernetes')).startKubernetes(options);
}

/** Repeats `operation` until it succeeds or `signal` is aborted. A member can still crash from an injected fault. */
function retryAnyError<T>(operation: () => Promise<T>, signal: AbortSignal): Promise<T> {
  return retry(realClock, operation, { delayMs: RETRY_DELAY_MS, signal });
}

function limitRecovery<T>(run: (signal: AbortSignal) => Promise<T>, timeoutMs = RECOVERY_TIMEOUT_MS): Promise<T> {
  const message = `the fixture's cluster did not recover within ${timeoutMs} ms; set logLevel: 'info' to see why`;
  return withTimeout(realClock, run, timeoutMs, () => new KvorumError('KVORUM_FIXTURE_UNAVAILABLE', message));
}
