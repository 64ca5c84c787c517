/**
 * The option `metricsRegistry`: the families of all members as metrics of an application's prom-client registry.
 *
 *     registry.metrics() --> one metric for each family --get()--> that family of every member, with the label `member`
 *
 * A metric here is an object with the methods that a registry calls, not an instance of prom-client's classes. Those
 * cannot take the buckets of a histogram that was counted elsewhere, and the application has its own copy of them.
 *
 * `kvorum_scrape_duration_seconds` is the time to read the series of all members, without the registry's formatting.
 * That formatting takes most of a scrape, which is about 60 ms for the 6,000 series of three members (bench/registry.ts).
 */
import { invalidOption } from '../../base/start-error.js';
import { realClock } from '../../runtime/real-clock.js';
import { type MetricsRegistry, REUSE_HINT } from '../config/application-objects.js';
import { GrpcCounts } from '../grpc/counts.js';
import { createFamilies } from './families.js';
import { HealthCounts } from './health-counts.js';
import type { MetricsSource } from './source.js';
import { type Family, type FamilySink, formatBounds, type Labels } from './text.js';

interface ExportedMember {
  readonly name: string;
  readonly removed: boolean;
  readonly running: boolean;
  readonly metricsSource: MetricsSource;
}

/** One series, in the form of prom-client. */
interface Value {
  readonly labels: Record<string, string>;
  readonly value: number;
  readonly metricName?: string;
}

/** A registry that has this metric has a cluster, which may belong to another copy of kvorum. */
const CLUSTER_METRIC = 'kvorum_member_info';

/**
 * The families that the host knows without the member's thread. The others have the last values of a member that is
 * down, which would show it as a follower or leader.
 */
const HOST_FAMILY_PREFIX = 'kvorum_member_';

export class ApplicationMetrics {
  /** The families without a member, for their names and types. */
  readonly #templates: readonly Family[];
  /** The metrics by name. An OpenMetrics registry changes the property `name` of a counter. */
  readonly #metrics: ReadonlyMap<string, object>;
  readonly #families = new WeakMap<ExportedMember, readonly Family[]>();
  /** How long the last read of each family took. */
  readonly #readMs: Float64Array;
  #registry: MetricsRegistry | undefined;
  #members: readonly ExportedMember[] = [];

  /** Creates the metrics, which have no series yet. */
  constructor(isExtensive: boolean) {
    this.#templates = this.#createFamilies({
      member: () => undefined,
      grpc: new GrpcCounts(isExtensive),
      health: new HealthCounts(),
      load: () => ({ connections: 0, calls: 0 }),
    });
    this.#readMs = new Float64Array(this.#templates.length);
    this.#metrics = new Map(this.#templates.map((family, at) => [family.name, this.#createMetric(family, at)]));
  }

  /**
   * Moves the metrics to `registry`, or registers them again if it was cleared. Throws StartError, and changes nothing,
   * if it has other metrics with their names.
   */
  register(registry: MetricsRegistry): void {
    if (registry === this.#registry && this.#isRegistered(registry, CLUSTER_METRIC)) return;
    this.#checkNames(registry);
    this.#unregister();
    this.#registry = registry;
    for (const [name, metric] of this.#metrics) {
      // A registry that was merged from the previous one has the metric already.
      if (!this.#isRegistered(registry, name)) registry.registerMetric(Object.assign(metric, { name }));
    }
  }

  /** Reports the series of `members`, a list that changes with the membership. */
  follow(members: readonly ExportedMember[]): void {
    this.#members = members;
  }

  /** Removes the metrics. A registry that the application has merged from this one keeps them, without series. */
  close(): void {
    this.#members = [];
    this.#unregister();
  }

  #unregister(): void {
    for (const name of this.#metrics.keys()) {
      // After the application has cleared the registry, the name may be another cluster's.
      if (this.#isRegistered(this.#registry, name)) this.#registry?.removeSingleMetric(name);
    }
  }

  #isRegistered(registry: MetricsRegistry | undefined, name: string): boolean {
    return this.#metrics.has(name) && registry?.getSingleMetric(name) === this.#metrics.get(name);
  }

  #checkNames(registry: MetricsRegistry): void {
    const isTaken = (name: string): boolean =>
      registry.getSingleMetric(name) !== undefined && !this.#isRegistered(registry, name);
    if (isTaken(CLUSTER_METRIC)) {
      throw invalidOption(
        'metricsRegistry has the metrics of another open cluster; close that cluster first, or pass another registry; ' +
          REUSE_HINT,
      );
    }
    const taken = this.#templates.flatMap(family => [family.name, describe(family, registry).name]).find(isTaken);
    if (taken === undefined) return;
    throw invalidOption(
      `metricsRegistry already has the metric ${taken}; rename it, or pass another registry and serve that at another path`,
    );
  }

  #createMetric(family: Family, position: number): object {
    const { name, help, type } = family;
    const aggregator = 'sum';
    return {
      name,
      help,
      type,
      aggregator,
      get: async () => ({ ...describe(family, this.#registry), help, aggregator, values: this.#read(position) }),
      // The values are the members', so `registry.resetMetrics()` leaves them alone.
      reset: () => {},
    };
  }

  #read(position: number): Value[] {
    const beganMs = realClock.nowMs();
    const values: Value[] = [];
    for (const member of this.#members.filter(({ removed }) => !removed)) {
      const families = this.#families.get(member) ?? this.#createFamilies(member.metricsSource);
      this.#families.set(member, families);
      const family = families[position] as Family;
      if (member.running || family.name.startsWith(HOST_FAMILY_PREFIX)) {
        family.collect(createSink(family.name, member.name, values));
      }
    }
    this.#readMs[position] = realClock.nowMs() - beganMs;
    return values;
  }

  #createFamilies(source: MetricsSource): Family[] {
    return createFamilies(source, () => this.#readMs.reduce((sum, ms) => sum + ms, 0) / 1_000);
  }
}

/**
 * Returns the name and type under which the registry writes the series names of the members' /metrics. In OpenMetrics it
 * appends `_total` to a counter. A counter of etcd without that suffix has the type `unknown`, as in Go's client.
 */
function describe(
  { name, type }: Family,
  registry?: MetricsRegistry,
): { readonly name: string; readonly type: string } {
  if (type !== 'counter' || !registry?.contentType?.includes('openmetrics')) return { name, type };
  return name.endsWith('_total') ? { name: name.slice(0, -'_total'.length), type } : { name, type: 'unknown' };
}

/** Returns a sink that appends the series of the family `name` to `values`. */
function createSink(name: string, member: string, values: Value[]): FamilySink {
  const toObject = (labels: Labels): Record<string, string> => {
    const object: Record<string, string> = { member };
    for (const [label, value] of labels) object[label] = value;
    return object;
  };
  return {
    series: (labels, value) => void values.push({ labels: toObject(labels), value }),
    histogram: (labels, bounds, counts, sum) => {
      let count = 0;
      for (const [at, le] of formatBounds(bounds).entries()) {
        count += counts[at] as number;
        values.push({ metricName: `${name}_bucket`, labels: toObject([...labels, ['le', le]]), value: count });
      }
      values.push(
        { metricName: `${name}_sum`, labels: toObject(labels), value: sum },
        { metricName: `${name}_count`, labels: toObject(labels), value: count },
      );
    },
  };
}
