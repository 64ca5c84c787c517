/**
 * The user's jobs in Prometheus' configuration. Only the job `etcd` is kvorum's. Every other job belongs to the user,
 * whether `--scrape` or an editor has added it, so a later run keeps it.
 */
import { isMap, isSeq, parse, Scalar, type YAMLMap, type YAMLSeq } from 'yaml';
import { escapeLine } from '../../base/escape.js';
import type { ServiceTarget } from './services.js';
import { editYaml, PROMETHEUS_CONFIG, parsePrometheusConfig, type Texts } from './templates.js';

export interface UserJob {
  readonly name: string;
  /** The `HOST:PORT` of each static target. */
  readonly addresses: readonly string[];
  /** True if the job requests only its `addresses`, and with plain HTTP. */
  readonly canBeRelayed: boolean;
  readonly hasOwnInterval: boolean;
}

/** The fields of a job that kvorum reads. The user may have written anything, and Prometheus validates it. */
interface JobConfig {
  readonly job_name?: unknown;
  readonly scheme?: unknown;
  readonly scrape_interval?: unknown;
  readonly static_configs?: readonly ({ readonly targets?: unknown } | null)[];
}

const JOBS = 'scrape_configs';
const CLUSTER_JOB = 'etcd';
/** The settings with which a job may connect to other addresses than its static targets. */
const REDIRECTING_SETTING = /_sd_configs$|^relabel_configs$|^proxy_/;
/**
 * A service that embeds the cluster exports a copy of the members' series. The dashboards would offer its job as a
 * cluster, and might select it first.
 */
const DROP_MEMBER_SERIES = {
  source_labels: ['__name__', 'member'],
  regex: '(etcd|kvorum|grpc_server)_.*;.+',
  action: 'drop',
};

/** Divides a configuration into the user's jobs, with their comments, and the rest. Throws for invalid YAML. */
export function splitUserJobs(text: string): { jobs: YAMLMap[]; rest: string } {
  const config = parsePrometheusConfig(text);
  if (config.errors[0] !== undefined) throw config.errors[0];
  const all = config.get(JOBS);
  if (!isSeq(all)) return { jobs: [], rest: text };
  const isUserJob = (job: unknown): job is YAMLMap => isMap(job) && job.get('job_name') !== CLUSTER_JOB;
  const jobs = all.items.filter(isUserJob);
  all.items = all.items.filter(job => !isUserJob(job));
  return { jobs, rest: config.toString({ lineWidth: 0 }) };
}

/** Appends the jobs `kept` to the configuration. Then sets the targets of each job that `targets` name, or adds it. */
export function addUserJobs(texts: Texts, kept: readonly YAMLMap[], targets: readonly ServiceTarget[]): void {
  editYaml(texts, PROMETHEUS_CONFIG, config => {
    const { items } = config.get(JOBS) as YAMLSeq<YAMLMap>;
    items.push(...kept);
    for (const name of new Set(targets.map(target => target.name))) {
      const groups = toStaticConfigs(targets.filter(target => target.name === name));
      const existing = items.find(job => job.get('job_name') === name);
      // Without quotes, `no` and `1.0` are not text in YAML.
      const quoted = Object.assign(new Scalar(name), { type: Scalar.QUOTE_DOUBLE });
      const added = { job_name: quoted, static_configs: groups, metric_relabel_configs: [DROP_MEMBER_SERIES] };
      if (existing === undefined) items.push(config.createNode(added) as YAMLMap);
      else existing.set('static_configs', config.createNode(groups));
    }
  });
}

/** Returns the jobs that {@link addUserJobs} has added, in their order. */
export function listUserJobs(texts: Texts): UserJob[] {
  const [, ...jobs] = parse(texts.get(PROMETHEUS_CONFIG) as string, { merge: true })[JOBS] as JobConfig[];
  return jobs.map(job => ({
    name: String(job.job_name),
    addresses: [...new Set([job.static_configs].flat().flatMap(group => group?.targets ?? []))].map(String),
    canBeRelayed: job.scheme !== 'https' && !Object.keys(job).some(key => REDIRECTING_SETTING.test(key)),
    hasOwnInterval: job.scrape_interval !== undefined,
  }));
}

/** Returns a job as `NAME (HOST:PORT, …)`. */
export function describeJob({ name, addresses }: UserJob): string {
  return escapeLine(addresses.length === 0 ? name : `${name} (${addresses.join(', ')})`);
}

function toStaticConfigs(targets: readonly ServiceTarget[]): object[] {
  return targets.map(({ address, path }) => {
    // Two targets with the same `job` and `instance` would write to the same series.
    const sharesAddress = targets.some(other => other.address === address && other.path !== path);
    const labels = { __metrics_path__: path, ...(sharesAddress && { instance: `${address}${path}` }) };
    return { targets: [address], labels };
  });
}
