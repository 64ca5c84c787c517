/** Prepares the script of `--script` on a target, and runs its phases. */
import { setTimeout as delay } from 'node:timers/promises';
import type { LoadProgress, Phase } from '../../load/driver.js';
import { KEY_PREFIX } from '../../load/request-templates.js';
import type { Metrics } from '../connect/server-metrics.js';
import { reportWait } from '../terminal/waiting.js';
import { STUCK_MS, STUCK_TEXT, scriptError } from './script-process.js';
import { countRequests } from './script-work.js';
import type { Target } from './target.js';
import type { Workload } from './workloads.js';

const POLL_INTERVAL_MS = 200;
/** The prefix on a cluster that the run has started. It is as long as on a user's cluster. */
const OWN_PREFIX = `${KEY_PREFIX}0000/`;

/** Loads the script and runs its `setup`. The target ends the script when it closes. Rejects with StartError. */
export async function startScript(path: string, target: Target): Promise<void> {
  const script = await target.spawnScript(path);
  const prefix = target.prefix === KEY_PREFIX ? OWN_PREFIX : target.prefix;
  await script.load();
  const sizeBytes = await target.readSizeBytes();
  const setUp = script.call(runner => runner.setUp(target.connection, prefix));
  let keys = 0;
  await repeatDuring(reportWait(`setup() of ${path}`, setUp), STUCK_MS, async () => {
    const before = keys;
    keys = await target.countKeys(prefix).catch(() => before);
    if (keys > before) return;
    script.fail(
      `setup() of ${path} neither ended nor added a key within ${STUCK_TEXT}; start its workers without awaiting them`,
    );
  });
  target.space.use(Math.max(0, (await target.readSizeBytes()) - sizeBytes));
}

/** Returns the workload of the script that {@link startScript} has prepared. */
export function openScriptWorkload(target: Target, clients: number): Workload {
  const script = target.script!;
  const run: Workload['run'] = async ({ watch, seconds, requests, rate, maxBacklog }: Phase) => {
    const maxBytes = target.space.allowBytes(requests !== undefined || rate !== undefined);
    const sizeBytes = await target.readSizeBytes();
    let progress: LoadProgress | undefined;
    watch?.(() => progress);
    // Each process has its own origin of time.
    const fromMs = performance.now();
    const phase = script.call(runner => runner.run({ seconds, requests, rate, maxBacklog, clients, maxBytes }));
    const result = await repeatDuring(phase, POLL_INTERVAL_MS, async () => {
      progress = await script.query(runner => runner.readProgress());
      // The script's process knows only the writes of its own client.
      if ((await target.readSizeBytes()) - sizeBytes >= maxBytes) await script.call(runner => runner.stop());
    });
    target.space.use(Math.max(0, (await target.readSizeBytes()) - sizeBytes));
    return { ...result, fromMs };
  };
  return { clients, connections: 1, setupErrors: [], run, close() {} };
}

/** Rejects with StartError if the current `metrics` show no request since the script was started. */
export async function requireRequest(target: Target, metrics: readonly Metrics[]): Promise<void> {
  const script = target.script!;
  if (countRequests([target.metricsBeforeScript, metrics]) !== 0) return;
  if (await script.query(runner => runner.hasCalled())) return;
  throw scriptError(
    `${script.path} has made no request to the cluster at ${target.endpoints.join(', ')}; ` +
      'call `client`, pass the `endpoints` of setup() to your service, or name its cluster with --endpoints',
  );
}

/** Calls `check` at intervals until `work` settles. Settles as `work` does, or rejects as `check` does. */
async function repeatDuring<Result>(work: Promise<Result>, intervalMs: number, check: () => Promise<void>) {
  const ended = new AbortController();
  const repeat = async (): Promise<never> => {
    for (;;) await delay(intervalMs, undefined, { signal: ended.signal }).then(check);
  };
  return await Promise.race([work, repeat()]).finally(() => ended.abort());
}
