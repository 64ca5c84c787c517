/**
 * Runs the Kubernetes load manually, for minutes:
 *
 *   node dist/test/kubernetes/run.js [--minutes N] [--seed S] [--server kvorum|etcd] [--members 1|3]
 *       [--no-faults] [--compact-anywhere-ms N] [--target http://host:port,…] [--rules kvorum|etcd]
 *
 * kvorum runs in this process, and its members are killed, restarted and isolated. No faults are injected into a real
 * etcd or external servers (--target, which must be empty). Prints the seed first and the counts last, and exits with
 * code 1 if there was any violation.
 */
import { randomInt } from 'node:crypto';
import { parseArgs } from 'node:util';
import { startCluster } from 'kvorum';
import { startEtcd } from '../support/etcd.js';
import { checkRun, type Recording } from './checker.js';
import { CALL_DEADLINE_MS, CLUSTER_OPTIONS, createFaultInjector } from './faults.js';
import { ETCD_FLAGS, runLoad } from './load.js';
import { ETCD, STRICT } from './validators.js';

const { values } = parseArgs({
  options: {
    minutes: { type: 'string', default: '1' },
    seed: { type: 'string', default: String(randomInt(2 ** 31)) },
    server: { type: 'string', default: 'kvorum' },
    members: { type: 'string', default: '3' },
    target: { type: 'string' },
    'no-faults': { type: 'boolean', default: false },
    rules: { type: 'string' },
    'compact-anywhere-ms': { type: 'string' },
  },
});

const VIOLATIONS_SHOWN = 40;
const anywhere = values['compact-anywhere-ms'];
const load = {
  seed: Number(values.seed),
  durationMs: Number(values.minutes) * 60_000,
  ...(anywhere === undefined ? {} : { compactAnywhereEveryMs: Number(anywhere) }),
};
const rules = (values.rules ?? values.server) === 'etcd' ? ETCD : STRICT;
const members = Number(values.members) as 1 | 3;

async function runOnce(): Promise<Recording> {
  if (values.target !== undefined) {
    const endpoints = values.target.split(',').map(url => url.replace('http://', ''));
    return runLoad({ ...load, endpoints });
  }
  if (values.server === 'etcd') {
    const cluster = await startEtcd({ members, flags: ETCD_FLAGS });
    try {
      return await runLoad({ ...load, endpoints: cluster.endpoints });
    } finally {
      await cluster.stop();
    }
  }
  await using cluster = await startCluster({ ...CLUSTER_OPTIONS, members });
  const endpoints = cluster.endpoints.map(url => url.replace('http://', ''));
  const counts = { kills: 0, isolations: 0 };
  const faults = values['no-faults']
    ? {}
    : { faults: createFaultInjector(cluster, counts), callDeadlineMs: CALL_DEADLINE_MS };
  const recording = await runLoad({ ...load, endpoints, ...faults });
  process.stdout.write(`${JSON.stringify(counts)}\n`);
  return recording;
}

process.stdout.write(`seed ${values.seed}\n`);
const { violations, counts, failures } = checkRun(await runOnce(), rules);
for (const { rule, where, text } of violations.slice(0, VIOLATIONS_SHOWN)) {
  process.stdout.write(`${rule} ${where}: ${text}\n`);
}
process.stdout.write(`${JSON.stringify({ failures })}\n${JSON.stringify(counts)}\n`);
process.stdout.write(`${violations.length} violations\n`);
if (violations.length > 0) process.exitCode = 1;
