/**
 * The clusters of a fixture. Sequential tests share the first one; each concurrent test gets another.
 *
 * A cluster that cannot be reset is replaced in its slot, on the same ports. Only the first cluster of the first slot
 * uses `dataDir`, and only the first slot uses the configured addresses.
 *
 * Kubernetes has separate slots, because a cluster cannot be restored to a checkpoint under an API server.
 */
import { type ClusterOptions, KvorumError } from 'kvorum';
import type { Kubernetes } from 'kvorum/kubernetes';
import { findBaseDirectory, withBaseDirectory } from '../../runtime/base-directory.js';
import { type PortReservation, reservePort } from '../../runtime/port-reservation.js';
import type { FixtureOptions, KubernetesFixtureOptions } from '../types.js';
import { type InitialState, withSnapshotFile } from './initial-state.js';
import { isOnEtcd } from './on-etcd.js';
import { checkOptions, portOf, withFreePorts, withSamePorts, withTemporaryData } from './options.js';
import type { RunningCluster } from './running-cluster.js';
import { startRunningCluster } from './start.js';

/** A place for one cluster at a time. */
export interface Slot {
  running?: RunningCluster | undefined;
  /** The endpoints that a replacement takes over. */
  endpoints?: readonly string[];
  /** Keep the clusters of other test files off those ports between a cluster's close and its replacement's start. */
  readonly reservations: PortReservation[];
  isBusy: boolean;
}

/** Where the tests of a suite start. */
export interface StartingPoint {
  readonly initialState: InitialState;
  /** The slot that the suite's hooks used, which their clients are connected to. */
  readonly slot: Slot | undefined;
  /** The same in the slots of Kubernetes, if a hook has used them. */
  readonly kubernetes?: StartingPoint | undefined;
  /** The message for the hooks' rules that have not fired. It fails the suite's tests, which run without those rules. */
  readonly unfiredRules?: string | undefined;
  /** The messages of the features that the hooks have missed on etcd. The suite's tests cannot pass without them. */
  readonly unsupported?: readonly string[] | undefined;
}

export class ClusterSlots {
  /** The state after `setup`. */
  readonly initial: InitialState = {};
  /** The slot of sequential tests. */
  readonly primary: Slot = { reservations: [], isBusy: false };
  /** Whether every session has Kubernetes from its beginning. */
  startsKubernetes: boolean;
  /** Settles when the slots are free that tests were still waiting for at their end. */
  abandoned: Promise<unknown> = Promise.resolve();
  readonly #slots = [this.primary];
  readonly #options: ClusterOptions;
  readonly #setup: FixtureOptions['setup'];
  readonly #hasKubernetesOption: boolean;
  readonly #kubernetesOptions: KubernetesFixtureOptions;
  /** Set in the slots whose clusters run Kubernetes. */
  #controlPlane: KubernetesFixtureOptions | undefined;
  #kubernetesSlots: ClusterSlots | undefined;
  /** Settles when `initial` has its snapshot, if it needs one. */
  #firstStart: Promise<RunningCluster> | undefined;
  #predecessor: ClusterSlots | undefined;
  #skipReason: Promise<string | undefined> | undefined;

  /** Starts nothing yet. `predecessor` is closed before the first start, because it may use the same ports. */
  constructor(options: FixtureOptions, predecessor?: ClusterSlots) {
    checkOptions(options);
    this.#predecessor = predecessor;
    const { setup, kubernetes = false, ...clusterOptions } = options;
    this.#setup = setup;
    const base = findBaseDirectory(options);
    this.#options = withBaseDirectory(clusterOptions, base);
    this.startsKubernetes = kubernetes !== false;
    this.#hasKubernetesOption = kubernetes !== false;
    this.#kubernetesOptions = withBaseDirectory(typeof kubernetes === 'object' ? kubernetes : {}, base);
  }

  /** The slots of the `kubernetes` fixture. */
  get kubernetesSlots(): ClusterSlots {
    if (this.#kubernetesSlots === undefined) {
      const base = findBaseDirectory(this.#options);
      this.#kubernetesSlots = new ClusterSlots(withBaseDirectory(this.#kubernetesOptions.cluster ?? {}, base));
      this.#kubernetesSlots.#controlPlane = this.#kubernetesOptions;
    }
    return this.#kubernetesSlots;
  }

  /**
   * Resolves with a reason if the options ask for Kubernetes on etcd. No test or hook may then run, because it could use
   * a real kubeconfig. A cluster is started and closed first, so that an invalid etcd or option still fails the run.
   */
  async findReasonToSkipAll(): Promise<string | undefined> {
    if (!this.#hasKubernetesOption || !isOnEtcd()) return undefined;
    this.#skipReason ??= this.prepare(this.primary, this.initial).then(async running => {
      await this.close();
      try {
        running.checkKubernetes();
      } catch (error) {
        return (error as Error).message;
      }
      return undefined;
    });
    return await this.#skipReason;
  }

  /** Marks a slot as busy and returns it: `preferred` if it is idle. Without `preferred`, never the primary slot. */
  reserve(initialState: InitialState, preferred: Slot | undefined): Slot {
    const idle = this.#slots.filter(slot => !slot.isBusy && (slot !== this.primary || preferred !== undefined));
    const found =
      idle.find(slot => slot === preferred) ?? idle.find(slot => slot.running?.has(initialState)) ?? idle[0];
    const slot = found ?? { reservations: [], isBusy: true };
    if (found === undefined) this.#slots.push(slot);
    slot.isBusy = true;
    return slot;
  }

  /** Returns the cluster of a reserved slot in `initialState`, after a reset, a replacement or a start. */
  async prepare(slot: Slot, initialState: InitialState): Promise<RunningCluster> {
    await this.#closePredecessor();
    const previous = slot.running;
    // A snapshot does not depend on the files, and a file that only the first start needed may have been deleted.
    const isOutdated = initialState.snapshot === undefined && previous?.inputs.check() === 'changed';
    if (previous !== undefined && !isOutdated && (await previous.reset(initialState))) return previous;
    slot.running = undefined;
    await previous?.close();
    const running = await this.#start(slot, initialState);
    slot.running = running;
    slot.endpoints = running.initialEndpoints;
    // The first test sees a restored cluster, like every other test.
    await running.reset(initialState);
    return running;
  }

  /** Ends a test file: closes the clients of its hooks, and rejects if the members of a cluster differ. */
  async check(): Promise<void> {
    await this.#kubernetesSlots?.abandoned;
    const slots = [...this.#slots, ...(this.#kubernetesSlots === undefined ? [] : this.#kubernetesSlots.#slots)];
    const clusters = slots.flatMap(({ running }) => running ?? []);
    for (const running of clusters) running.closeSuiteScopes();
    await Promise.all(clusters.map(running => running.compareMembers()));
  }

  /** Closes the clusters of concurrent tests. */
  async shrink(): Promise<void> {
    await Promise.all([...this.#slots.splice(1).map(slot => this.#vacate(slot)), this.#kubernetesSlots?.shrink()]);
  }

  /** Checks and closes all clusters. A later use starts new ones. */
  async close(): Promise<void> {
    try {
      await this.check();
    } finally {
      const primaries = [this.primary, this.#kubernetesSlots?.primary].filter(slot => slot !== undefined);
      await Promise.all([this.shrink(), ...primaries.map(slot => this.#vacate(slot)), this.#closePredecessor()]);
    }
  }

  async #closePredecessor(): Promise<void> {
    const predecessor = this.#predecessor;
    this.#predecessor = undefined;
    await predecessor?.close();
  }

  async #vacate(slot: Slot): Promise<void> {
    const { running } = slot;
    slot.running = undefined;
    for (const reservation of slot.reservations.splice(0)) reservation.release();
    await running?.close();
  }

  async #start(slot: Slot, initialState: InitialState): Promise<RunningCluster> {
    const options = slot === this.primary ? this.#options : withFreePorts(this.#options);
    if (this.#firstStart === undefined) {
      this.#firstStart = this.#startWith(slot, options, initialState).catch(error => {
        this.#firstStart = undefined;
        throw error;
      });
      return await this.#firstStart;
    }
    if (this.#hasExternalData) await this.#firstStart;
    if (initialState.hasCustomMembership === true) {
      throw new KvorumError(
        'KVORUM_MEMBERSHIP_CHANGED',
        'cannot start another cluster with the members that a hook added or removed; use the members option instead',
      );
    }
    return await withSnapshotFile(initialState, async path => {
      const temporary = withTemporaryData(options, path);
      if (slot.endpoints === undefined) return await this.#startWith(slot, temporary, initialState);
      return await this.#startWith(slot, withSamePorts(temporary, slot.endpoints), initialState).catch(error => {
        if (error?.code !== 'KVORUM_ADDRESS_IN_USE') throw error;
        return this.#startWith(slot, temporary, initialState);
      });
    });
  }

  /** Whether the initial data come from a source that changes, so that it can be read only once. */
  get #hasExternalData(): boolean {
    return this.#options.dataDir !== undefined || this.#options.from !== undefined;
  }

  async #startWith(slot: Slot, options: ClusterOptions, initialState: InitialState): Promise<RunningCluster> {
    const { setup: setupKubernetes, port, ...shared } = this.#controlPlane ?? {};
    const controlPlane = this.#controlPlane && (slot === this.primary ? { ...shared, port } : shared);
    const running = await startRunningCluster(options, controlPlane, initialState);
    try {
      const { cluster } = running;
      slot.reservations.push(...(await reservePorts(cluster.endpoints)));
      const isNew = initialState.snapshot === undefined;
      if (isNew) await this.#setup?.({ cluster, client: cluster.client(), endpoints: cluster.endpoints });
      if (isNew) await setupKubernetes?.({ kubernetes: running.kubernetes as Kubernetes });
      const unfiredRules = running.takeUnfiredSetupRules();
      if (unfiredRules !== '') throw new KvorumError('KVORUM_RULE_NOT_FIRED', unfiredRules);
      const [unsupported] = running.takeUnsupported();
      if (unsupported !== undefined) throw new KvorumError('KVORUM_UNSUPPORTED_ON_ETCD', unsupported);
      await running.recover();
      await running.save(initialState, isNew && this.#hasExternalData);
      return running;
    } catch (error) {
      await running.close();
      throw error;
    }
  }
}

/** Reserves those ports of `endpoints` that are not reserved yet. */
async function reservePorts(endpoints: readonly string[]): Promise<PortReservation[]> {
  const ports = endpoints.map(portOf).filter(port => port !== 0);
  return (await Promise.all(ports.map(reservePort))).filter(reservation => reservation !== undefined);
}
