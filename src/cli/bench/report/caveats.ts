/** The reasons to distrust the results of a run. */
import { describeBusyMachine } from '../busy.js';
import { lacksCpus } from '../causes.js';
import type { Outcome } from '../measure.js';
import { isGeneratorLimited, isHeldBack } from '../method.js';
import { milliseconds } from '../numbers.js';
import { listOutcomes, type Report } from './report.js';

/** From this mean duration on, fsync outweighs everything else in the latency of a write. */
const SLOW_FSYNC_MS = 5;

export function listCaveats(report: Report): string[] {
  const generator = 'plan' in report && report.plan.script !== undefined ? "The script's thread" : 'The load generator';
  const describeAffected = (affects: (outcome: Outcome) => boolean, text: string): string[] => {
    const affected = listOutcomes({ cells: report.cells, warmUps: [] }).filter(affects);
    const names = affected.map(({ row, target }) => (report.clusters.length > 1 ? `${row} on ${target}` : row));
    return names.length > 0 ? [`${text}: ${[...new Set(names)].join('; ')}.`] : [];
  };
  return [
    ...listUndurableClusters(report),
    ...listSlowDisks(report),
    ...describeAffected(
      // The in-process client shares its thread with the server.
      outcome => outcome.connections > 0 && outcome.requests > 0 && isGeneratorLimited(outcome),
      `${generator} was busy or late, so it may have been the limit, not the cluster`,
    ),
    ...describeAffected(
      outcome => isHeldBack(outcome, 'goal' in report ? report.goal : undefined),
      'The limit of requests in flight held back the rate, so the load was not an open loop; ' +
        'raise --clients, unless the cluster is saturated',
    ),
    ...describeAffected(
      ({ unsent }) => unsent > 0,
      'The run ended behind its schedule; latencies include the wait of the unsent requests until then',
    ),
    ...describeAffected(
      ({ script }) => (script?.unawaited ?? 0) > 0,
      'Iterations ended before their call of `client`, so their latency leaves it out; await each call',
    ),
    ...describeAffected(({ isCutShort }) => isCutShort, 'Stopped early, to stay below the storage quota'),
  ];
}

function listUndurableClusters({ clusters }: Report): string[] {
  return clusters.flatMap(({ name, fsync, isInMemory, isStartedForRun }) => {
    if (isInMemory) {
      const remedy = `set ${isStartedForRun ? 'TMPDIR' : 'its --data-dir'} to a directory on a disk`;
      return `The data of the cluster "${name}" are in memory, so its writes are not durable; ${remedy}.`;
    }
    if (fsync?.isOn !== false) return [];
    const flags = isStartedForRun ? '--unsafe-no-fsync' : '--ephemeral or --unsafe-no-fsync';
    const cause = `it runs with ${flags}, or on a file system that does not sync`;
    return `fsync is off in the cluster "${name}", so its writes are not durable: ${cause}.`;
  });
}

function listSlowDisks(report: Report): string[] {
  if (describeBusyMachine(report.machine.otherLoad) !== undefined) return [];
  return report.clusters.flatMap(({ name, fsync, isStartedForRun }, side) => {
    if (fsync?.isOn !== true) return [];
    const recorded = listOutcomes(report, side).filter(({ resources }) => resources?.meanFsyncMs !== undefined);
    // An fsync looks slow while its thread waits for a CPU.
    const means = recorded.flatMap(outcome => (lacksCpus(outcome) ? [] : outcome.resources!.meanFsyncMs!));
    const meanMs = recorded.length === 0 ? fsync.meanMs : Math.min(...means);
    if (meanMs < SLOW_FSYNC_MS || meanMs === Infinity) return [];
    return (
      `An fsync takes ${milliseconds(meanMs)} in the cluster "${name}", and every write waits for one, so the write ` +
      'results mostly measure the disk. That is normal on macOS, where each fsync flushes the cache of the drive. ' +
      `To measure without it, ${isStartedForRun ? 'add' : 'start the cluster with'} --unsafe-no-fsync, with which a ` +
      'power cut can lose data.'
    );
  });
}
