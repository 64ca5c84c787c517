/** The jobs of each suite. A file's name determines its suite; CONTRIBUTING.md has the table. */
import { readdirSync } from 'node:fs';
import { basename, join, sep } from 'node:path';
import { packageRoot } from '../support/package-root.js';
import { isIntegrationFile } from '../support/suite.js';
import type { Job } from './run-file.js';

/** The files that the integration suite repeats with all members on one thread. */
const ONE_THREAD_FILES = ['host/cluster/cluster', 'host/cluster/membership', 'host/lab/checkpoints', 'client/failover'];
/** The soak repeats these, too. */
const MORE_ONE_THREAD_FILES = [
  ...['backups', 'long-catch-up', 'long-restarts', 'partitions'].map(name => `host/cluster/${name}`),
  ...['clock', 'disks', 'fork', 'long-checkpoints'].map(name => `host/lab/${name}`),
  ...['auth/cluster', 'leases/leases', 'maintenance/maintenance', 'member/snapshots'].map(name => `host/${name}`),
  ...['leases/long-real-time', 'maintenance/long-background', 'member/long-snapshots'].map(name => `host/${name}`),
  'client/lock',
  'client/watch',
];

/** Returns the names of all test files. It lists the sources, because dist may contain the output of deleted tests. */
export function listTestFiles(root = packageRoot): string[] {
  return readdirSync(join(root, 'test'), { recursive: true, encoding: 'utf8' })
    .filter(path => path.endsWith('.test.ts'))
    .map(path => path.replaceAll(sep, '/').replace(/\.test\.ts$/, ''))
    .sort();
}

/** Returns the jobs of `npm test`. */
export function listDefaultJobs(): Job[] {
  return listTestFiles()
    .filter(name => !isIntegrationFile(name))
    .map(name => createJob(name));
}

/** Returns the jobs that CI adds to `npm test`. */
export function listIntegrationJobs(seeds = 'many'): Job[] {
  const names = listTestFiles().filter(name => isIntegrationFile(name) || isSeeded(name));
  return [...names.map(name => createJob(name, { SEEDS: seeds })), ...ONE_THREAD_FILES.map(createOneThreadJob)];
}

/** Returns the jobs that only the soak runs. */
export function listSoakOnlyJobs(): Job[] {
  return MORE_ONE_THREAD_FILES.map(createOneThreadJob);
}

function isSeeded(name: string): boolean {
  return basename(name).startsWith('random');
}

function createOneThreadJob(name: string): Job {
  return createJob(name, { TEST_THREADS: 'one' });
}

function createJob(name: string, variables: Job['variables'] = {}): Job {
  return { name, file: join(packageRoot, 'dist', 'test', `${name}.test.js`), variables };
}
