/** Runs the scenarios: chooses their servers, prepares the store, and turns samples into rows. */
import assert from 'node:assert/strict';
import type { EtcdClient } from 'kvorum';
import { createClient } from '../../src/client/client.js';
import { removeDirectory, temporaryDirectory } from '../../test/support/directory.js';
import { withDeadline } from '../../test/support/wait.js';
import { type Context, type Feature, type Interface, repeat, type Section } from './feature.js';
import { GatewayChannel } from './gateway-channel.js';
import { ALL_KEYS, type KeyShape, Keys } from './keys.js';
import { Meter, type Sample } from './meter.js';
import type { Figures, Row } from './report.js';
import { openServer, type Server, type ServerKind, type ServerOptions } from './servers.js';
import type { Part } from './usage.js';

const SIZE_RATIO = 10;
const VALUE_BYTES = 256;
const WARM_UP_CALLS = 5_000;
const RUN_TIMEOUT_MS = 120_000;

/** For each interface: kvorum's kind of server, whether etcd has it too, and its rows with the usage that they show. */
const INTERFACES: Record<Interface, { kind: ServerKind; isInEtcd: boolean; rows: Record<string, Part> }> = {
  gRPC: { kind: 'kvorum', isInEtcd: true, rows: { gRPC: 'server', 'remote client': 'client' } },
  gateway: { kind: 'kvorum', isInEtcd: true, rows: { gateway: 'server' } },
  'in-process client': { kind: 'embedded', isInEtcd: false, rows: { 'in-process client': 'server' } },
  command: { kind: 'kvorum', isInEtcd: true, rows: { command: 'command' } },
  lab: { kind: 'kvorum', isInEtcd: false, rows: { lab: 'server' } },
  library: { kind: 'embedded', isInEtcd: false, rows: { library: 'server' } },
};

export interface RunnerOptions extends ServerOptions {
  readonly pattern: RegExp;
  readonly scale: number;
  readonly valueScale: number;
  readonly formatKey: KeyShape;
  readonly rounds: number;
  readonly hasEtcd: boolean;
  /** Leaves out the features and interfaces that etcd lacks. */
  readonly comparesOnly: boolean;
}

/** A feature with one of its interfaces, and its samples so far. */
interface Case {
  readonly feature: Feature;
  readonly via: Interface;
  readonly samples: Record<'small' | 'large' | 'etcd', Sample[]>;
  hasFailed: boolean;
}

/** A server that the scenarios use in turn. */
interface SharedServer {
  readonly server: Server;
  /** The keys in its store, unless a scenario may have changed them. */
  loaded?: { readonly keys: Keys; readonly size: number } | undefined;
}

export class Runner {
  readonly #options: RunnerOptions;
  readonly #servers = new Map<ServerKind, SharedServer>();
  #meter = new Meter();

  constructor(options: RunnerOptions) {
    this.#options = options;
  }

  /** Measures all features at one size before the other, so that they can share their keys. */
  async measureSection({ features }: Section): Promise<Row[]> {
    const cases = features
      .flatMap(feature => feature.interfaces.map(via => ({ feature, via })))
      .map((each): Case => ({ ...each, samples: { small: [], large: [], etcd: [] }, hasFailed: false }))
      .filter(each => this.#toRows(each).length > 0 && (isInEtcd(each) || !this.#options.comparesOnly));
    for (const each of cases) await this.#measure(each, 'small');
    for (const each of cases) {
      await this.#measure(each, 'large');
      if (this.#options.hasEtcd && isInEtcd(each)) await this.#measure(each, 'etcd');
    }
    return cases.flatMap(each => this.#toRows(each));
  }

  async close(): Promise<void> {
    this.#meter.close();
    for (const { server } of this.#servers.values()) await server.stop();
    this.#servers.clear();
  }

  async #measure(each: Case, series: keyof Case['samples']): Promise<void> {
    const { feature, via, samples } = each;
    const kind = series === 'etcd' ? 'etcd' : INTERFACES[via].kind;
    const size = this.#sizeOf(feature, series);
    // A second round would be as cold as the first on a new server, and etcd needs no warm-up.
    const rounds = feature.startsWith === 'new server' || kind === 'etcd' ? 1 : this.#options.rounds;
    try {
      for (let round = 0; round < rounds && !each.hasFailed; round += 1) {
        const run = this.#prepareAndRun(each, kind, size);
        samples[series].push(await withDeadline(run, 'the scenario', { timeoutMs: RUN_TIMEOUT_MS }));
      }
    } catch (error) {
      each.hasFailed = true;
      console.error(`${feature.name}, ${via} has failed on ${kind} at size ${size}:`, error);
      await this.close();
      this.#meter = new Meter();
    }
  }

  #sizeOf({ size }: Feature, series: keyof Case['samples']): number {
    return Math.ceil((size * this.#options.scale) / SIZE_RATIO) * (series === 'small' ? 1 : SIZE_RATIO);
  }

  async #prepareAndRun(each: Case, kind: ServerKind, size: number): Promise<Sample> {
    const { startsWith, valueBytes = VALUE_BYTES } = each.feature;
    const keys = new Keys(this.#options.formatKey, Math.ceil(valueBytes * this.#options.valueScale));
    if (startsWith === 'new server') {
      const server = await openServer(kind, this.#options);
      return this.#run(each, { server, keys, size }).finally(() => server.stop());
    }
    const shared = this.#servers.get(kind) ?? (await this.#openSharedServer(kind));
    const { server, loaded } = shared;
    if (startsWith === 'shared keys' && loaded?.size === size && loaded.keys.value.length === keys.value.length) {
      return this.#run(each, { server, ...loaded });
    }
    await clearStore(server.client);
    if (startsWith !== undefined) await keys.fill(server.client, size);
    shared.loaded = startsWith === 'shared keys' ? { keys, size } : undefined;
    return this.#run(each, { server, keys, size });
  }

  async #openSharedServer(kind: ServerKind): Promise<SharedServer> {
    const shared = { server: await openServer(kind, this.#options) };
    this.#servers.set(kind, shared);
    const keys = new Keys(this.#options.formatKey, VALUE_BYTES);
    const { client } = shared.server;
    await repeat(WARM_UP_CALLS * Math.min(this.#options.scale, 1), 100, async index => {
      await client.put(keys.at(index), keys.value);
      await client.get(keys.at(index));
    });
    return shared;
  }

  async #run({ feature, via }: Case, prepared: Pick<Context, 'server' | 'keys' | 'size'>): Promise<Sample> {
    const samples: Sample[] = [];
    const measure: Context['measure'] = async (operation, idleMs) => {
      const [result, sample] = await this.#meter.measure(prepared.server, operation, idleMs);
      samples.push(sample);
      return result;
    };
    const directory = temporaryDirectory();
    using client = openClient(prepared.server, via);
    await client.get('key');
    await feature.run({ ...prepared, client, directory, measure });
    removeDirectory(directory);
    assert.equal(samples.length, 1, 'a scenario measures one operation');
    return samples[0] as Sample;
  }

  #toRows({ feature, via, samples, hasFailed }: Case): Row[] {
    const name = feature.name.replace(/\bN\b/, this.#sizeOf(feature, 'large').toLocaleString('en-US'));
    return Object.entries(INTERFACES[via].rows)
      .filter(([label]) => this.#options.pattern.test(`${name}, ${label}`))
      .map(([label, part]) => ({
        name,
        via: label,
        hasFailed,
        small: summarize(samples.small, part),
        large: summarize(samples.large, part),
        // On etcd, the remote client is the same.
        etcd: part === 'client' ? undefined : summarize(samples.etcd, part),
      }));
  }
}

function isInEtcd({ feature, via }: Case): boolean {
  return INTERFACES[via].isInEtcd && !feature.isKvorumOnly;
}

function openClient({ cluster, kvorum, endpoints }: Server, via: Interface): EtcdClient {
  if (via === 'gateway') return createClient(new GatewayChannel(endpoints[0] as string));
  return cluster?.client() ?? kvorum.connect({ endpoints: endpoints.slice(0, 1) });
}

/** Removes the keys, the leases and the history that a scenario has left. */
async function clearStore(client: EtcdClient): Promise<void> {
  const leases = await client.leases();
  await repeat(leases.length, 500, index => client.leaseRevoke(leases[index] as bigint));
  await client.delete(ALL_KEYS);
  await client.compact((await client.put('key', '')).revision, { physical: true });
}

function summarize(samples: readonly Sample[], part: Part): Figures | undefined {
  if (samples.length === 0) return undefined;
  return {
    cpuMs: Math.min(...samples.map(sample => sample.cpuMs[part])),
    memoryBytes: Math.max(...samples.map(sample => sample.memoryBytes[part])),
    elapsedMs: Math.min(...samples.map(({ elapsedMs }) => elapsedMs)),
    stallMs: Math.max(...samples.map(({ stallMs }) => stallMs)),
  };
}
