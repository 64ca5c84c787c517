/**
 * The clusters of a fixture. Sequential tests share the first one; each concurrent test gets another.
 *
 * A cluster that cannot be reset is replaced in its slot, on the same ports. Only the first cluster of the first slot
 * uses `dataDir`, and only the first slot uses the configured addresses.
 */
import { type ClusterOptions, KvorumError } from 'kvorum';
import type { FixtureOptions } from '../types.js';
import { type Baseline, withSnapshotFile } from './baseline.js';
import { checkOptions, withFreePorts, withSamePorts, withTemporaryData } from './options.js';
import { RunningCluster } from './running-cluster.js';

/** A place for one cluster at a time. */
export interface Slot {
  running?: RunningCluster | undefined;
  /** The endpoints that a replacement takes over. */
  endpoints?: readonly string[];
  isBusy: boolean;
}

export class ClusterPool {
  /** The state after `setup`. */
  readonly initial: Baseline = {};
  /** The slot of sequential tests. */
  readonly primary: Slot = { isBusy: false };
  readonly #slots = [this.primary];
  readonly #options: ClusterOptions;
  readonly #setup: FixtureOptions['setup'];
  /** Settles when `initial` has its snapshot, if it needs one. */
  #firstStart: Promise<RunningCluster> | undefined;
  #predecessor: ClusterPool | undefined;

  /** Starts nothing yet. `predecessor` is closed before the first start, because it may use the same ports. */
  constructor(options: FixtureOptions, predecessor?: ClusterPool) {
    checkOptions(options);
    this.#predecessor = predecessor;
    ({ setup: this.#setup, ...this.#options } = options);
  }

  /** Marks a slot as busy and returns it: `preferred` if it is idle. Without `preferred`, never the primary slot. */
  reserve(baseline: Baseline, preferred: Slot | undefined): Slot {
    const idle = this.#slots.filter(slot => !slot.isBusy && (slot !== this.primary || preferred !== undefined));
    const found = idle.find(slot => slot === preferred) ?? idle.find(slot => slot.running?.has(baseline)) ?? idle[0];
    const slot = found ?? { isBusy: true };
    if (found === undefined) this.#slots.push(slot);
    slot.isBusy = true;
    return slot;
  }

  /** Returns the cluster of a reserved slot in the state `baseline`, after a reset, a replacement or a start. */
  async prepare(slot: Slot, baseline: Baseline): Promise<RunningCluster> {
    await this.#closePredecessor();
    const previous = slot.running;
    previous?.log?.mark();
    if (previous !== undefined && (await previous.reset(baseline))) return previous;
    slot.running = undefined;
    await previous?.close();
    const running = await this.#start(slot, baseline);
    slot.running = running;
    slot.endpoints = running.initialEndpoints;
    // The first test sees a restored cluster, like every other test.
    running.log?.mark();
    await running.reset(baseline);
    return running;
  }

  /** Ends a test file: closes the clients of its hooks, and rejects if the members of a cluster differ. */
  async check(): Promise<void> {
    const clusters = this.#slots.flatMap(({ running }) => running ?? []);
    for (const running of clusters) running.closeSuiteScopes();
    await Promise.all(clusters.map(running => running.compareMembers()));
  }

  /** Closes the clusters of concurrent tests. */
  async shrink(): Promise<void> {
    await Promise.all(this.#slots.splice(1).map(slot => this.#vacate(slot)));
  }

  /** Checks and closes all clusters. The pool starts new ones if it is used again. */
  async close(): Promise<void> {
    try {
      await this.check();
    } finally {
      await Promise.all([this.shrink(), this.#vacate(this.primary), this.#closePredecessor()]);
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
    await running?.close();
  }

  async #start(slot: Slot, baseline: Baseline): Promise<RunningCluster> {
    const options = slot === this.primary ? this.#options : withFreePorts(this.#options);
    if (this.#firstStart === undefined) {
      this.#firstStart = this.#startWith(options, baseline).catch(error => {
        this.#firstStart = undefined;
        throw error;
      });
      return await this.#firstStart;
    }
    if (this.#hasExternalData) await this.#firstStart;
    if (baseline.hasCustomMembership === true) {
      throw new KvorumError(
        'KVORUM_MEMBERSHIP_CHANGED',
        'cannot start another cluster with the members that a hook added or removed; use the members option instead',
      );
    }
    return await withSnapshotFile(baseline, async path => {
      const temporary = withTemporaryData(options, path);
      if (slot.endpoints === undefined) return await this.#startWith(temporary, baseline);
      return await this.#startWith(withSamePorts(temporary, slot.endpoints), baseline).catch(error => {
        if (error?.code !== 'KVORUM_ADDRESS_IN_USE') throw error;
        return this.#startWith(temporary, baseline);
      });
    });
  }

  /** Whether the initial data come from a source that changes, so that it can be read only once. */
  get #hasExternalData(): boolean {
    return this.#options.dataDir !== undefined || this.#options.from !== undefined;
  }

  async #startWith(options: ClusterOptions, baseline: Baseline): Promise<RunningCluster> {
    const running = await RunningCluster.start(options);
    try {
      const { cluster } = running;
      const isNew = baseline.snapshot === undefined;
      if (isNew) await this.#setup?.({ cluster, client: cluster.client(), endpoints: cluster.endpoints });
      await running.recover();
      await running.save(baseline, isNew && this.#hasExternalData);
      return running;
    } catch (error) {
      await running.close();
      throw error;
    }
  }
}
