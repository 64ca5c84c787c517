/**
 * Waits until the API server's own informers have received the writes of a reset, or those before a checkpoint.
 *
 * The API server authorizes, admits and routes requests from informers, which lag behind the store. An informer receives
 * its events in order. Once a marker object that was written after the others has an effect, it has them all.
 */
import type { EtcdClient } from '../client/client.js';
import type { ApiClient } from './api-client.js';
import type { ApiServer } from './api-server.js';
import { parseMinorVersion } from './binaries/versions.js';
import { type Probe, selectProbes } from './informer-probes.js';
import type { Flags } from './program.js';
import { REGISTRY } from './registry.js';
import type { SavedObjects, Written } from './saved-objects.js';
import { waitFor } from './wait.js';

export class InformerBarrier {
  readonly #store: EtcdClient;
  readonly #api: ApiClient;
  readonly #flags: Flags;
  readonly #minorVersion: number;
  readonly #usesRbac: boolean;
  /** The keys that were written since the last successful wait. They outlast a reset that has failed. */
  readonly #pending = new Set<string>();
  #count = 0;

  private constructor(store: EtcdClient, { api, flags, version }: ApiServer, usesRbac: boolean) {
    this.#store = store;
    this.#api = api;
    this.#flags = flags;
    this.#minorVersion = parseMinorVersion(version);
    this.#usesRbac = usesRbac;
  }

  static async open(store: EtcdClient, server: ApiServer, signal: AbortSignal): Promise<InformerBarrier> {
    // The hook exists only with RBAC, whether a flag or a configuration file selects it.
    const readHook = () => server.api.send('GET', '/readyz/poststarthook/rbac/bootstrap-roles');
    const { status } = await waitFor('kube-apiserver', readHook, { signal });
    return new InformerBarrier(store, server, status !== 404);
  }

  get isEmpty(): boolean {
    return this.#pending.size === 0;
  }

  add(keys: readonly string[]): void {
    for (const key of keys) this.#pending.add(key);
  }

  /**
   * `inFlight` stands for writes that have been sent. The markers follow them at once, which saves a round trip. If a
   * marker may have overtaken one, the keys stay pending.
   */
  async wait(savedObjects: SavedObjects, signal: AbortSignal, inFlight?: Promise<Written>): Promise<void> {
    this.#count += 1;
    const keys = [...this.#pending];
    const probes = selectProbes({
      keys,
      savedObjects,
      flags: this.#flags,
      minorVersion: this.#minorVersion,
      usesRbac: this.#usesRbac,
      number: this.#count,
    });
    const markers = probes.flatMap(probe => Object.entries(probe.markers));
    const markerKeys = markers.map(([key]) => REGISTRY + key);
    // The API server reads JSON as well as protobuf.
    let attempts = 0;
    const write = () => {
      attempts += 1;
      return Promise.all(markers.map(([key, marker]) => this.#store.put(REGISTRY + key, JSON.stringify(marker))));
    };
    // All at once, because each round of writes wakes the member and the API server.
    const remove = () =>
      savedObjects.revert({
        added: markerKeys.filter(key => !savedObjects.has(key)),
        changed: markerKeys.filter(key => savedObjects.has(key)),
      });
    try {
      const [before, written] = await Promise.all([inFlight, waitFor('the store', write, { signal })]);
      // A failed attempt may have been applied, at an unknown revision.
      if (before === undefined || (attempts === 1 && written.every(({ revision }) => revision > before.revision))) {
        await this.#waitForEffects(probes, signal);
        this.#pending.clear();
      }
    } catch (error) {
      // A checkpoint would keep the markers. If this fails too, the next reset deletes them like any other object.
      remove().catch(() => {});
      throw error;
    }
    await waitFor('the store', remove, { signal });
  }

  async #waitForEffects(probes: readonly Probe[], signal: AbortSignal): Promise<void> {
    const waitForEffect = ({ subject, hasEffect }: Probe) =>
      waitFor(`the API server to load the ${subject}`, () => hasEffect(this.#api), { signal });
    await Promise.all(probes.filter(({ isLast }) => !isLast).map(waitForEffect));
    await Promise.all(probes.filter(({ isLast }) => isLast).map(waitForEffect));
  }
}
