/** The jobs of each tier, and those that only the soak runs. */
import { readdirSync } from 'node:fs';
import { join, sep } from 'node:path';
import { packageRoot } from '../support/package-root.js';
import { runsInIntegration, type Tier, tierOf } from '../support/tier.js';
import type { Job } from './run-file.js';

/** Slow tests of the tools around kvorum. No test of the cluster, the client or stored data belongs here. */
const SOAK_ONLY_FILES = [
  'cli/bench/long-compare-groups',
  'cli/bench/long-experiments',
  'cli/bench/long-script',
  'cli/bench/long-script-service',
  'cli/dashboards/long-docker',
  'cli/drill/long-generated',
  'cli/drill/long-services',
  'cli/kubernetes/long-commands',
  'console/long-accessibility',
  'console/long-connections',
  'console/long-displays',
  'console/long-key-tools',
  'console/long-live-lists',
  'console/long-random-recordings',
  'console/long-recorder',
  'console/long-recording',
  'console/long-restart',
  'console/long-scenario',
  'docs/long-failures',
  'docs/long-release-examples',
  'key-file/long-memory',
  'kubernetes/control-plane/long-start',
  'kubernetes/controllers/long-real',
  'kubernetes/manifests/long-kubectl',
  'package/long-bundlers',
  'package/long-go-operator-example',
  'package/long-kubernetes-fixtures',
  'package/long-npm-install',
  'package/long-operator-example',
  'package/long-package-managers',
  'package/long-runners-on-etcd',
  'package/long-workload-example',
  'pool/long-fixtures',
  'simulator/client/long-mutants',
  'simulator/long-mutants',
  'simulator/long-slow-disk-mutants',
];

/** The files that the integration tier repeats with all members on one thread. */
const ONE_THREAD_FILES = [
  'client/system-failover',
  'host/cluster/system-cluster',
  'host/cluster/system-membership',
  'host/controls/system-checkpoints',
];
/** The soak repeats these, too. */
const MORE_ONE_THREAD_FILES = [
  'client/system-lock',
  'client/system-watch',
  'host/auth/system-cluster',
  'host/cluster/long-catch-up',
  'host/cluster/long-restarts',
  'host/cluster/system-backups',
  'host/cluster/system-partitions',
  'host/controls/long-checkpoints',
  'host/controls/system-clock',
  'host/controls/system-disks',
  'host/controls/system-fork',
  'host/leases/long-real-time',
  'host/leases/system-leases',
  'host/maintenance/long-background',
  'host/maintenance/system-maintenance',
  'host/member/long-snapshots',
  'host/member/system-snapshots',
];

/** Returns the names of all test files. It lists the sources, because dist may contain the output of deleted tests. */
export function listTestFiles(root = packageRoot): string[] {
  return readdirSync(join(root, 'test'), { recursive: true, encoding: 'utf8' })
    .filter(path => path.endsWith('.test.ts'))
    .map(path => path.replaceAll(sep, '/').replace(/\.test\.ts$/, ''))
    .sort();
}

/** Returns the jobs of these tiers. `seeds` is the value of SEEDS in the integration tier. */
export function listJobs(tiers: readonly Tier[], seeds = 'many'): Job[] {
  const files = listTestFiles().filter(name => !SOAK_ONLY_FILES.includes(name));
  return tiers.flatMap(tier => {
    if (tier !== 'integration') return files.filter(name => tierOf(name) === tier).map(name => createJob(name));
    const seeded = files.filter(runsInIntegration).map(name => createJob(name, { SEEDS: seeds }));
    return [...seeded, ...ONE_THREAD_FILES.map(createOneThreadJob)];
  });
}

/** Returns the jobs that are in no tier. `seeds` is the value of SEEDS. */
export function listSoakOnlyJobs(seeds = 'many'): Job[] {
  const seeded = SOAK_ONLY_FILES.map(name => createJob(name, { SEEDS: seeds }));
  return [...seeded, ...MORE_ONE_THREAD_FILES.map(createOneThreadJob)];
}

function createOneThreadJob(name: string): Job {
  return createJob(name, { TEST_THREADS: 'one' });
}

function createJob(name: string, variables: Job['variables'] = {}): Job {
  return { name, file: join(packageRoot, 'dist', 'test', `${name}.test.js`), variables };
}
