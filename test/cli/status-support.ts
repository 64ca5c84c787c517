/** Reads `kvorum status --json` in a test. */
import assert from 'node:assert/strict';
import { statusCommand } from '../../src/cli/status/command.js';
import type { StatusReport } from '../../src/cli/status/report.js';
import { runSubcommand } from '../support/subcommand.js';
import { eventually } from '../support/wait.js';

/** Runs `status --json` until its result is the wanted one. The timeout grows, because a busy member is slow. */
export function untilStatus(
  args: readonly string[],
  isWanted: (report: StatusReport) => boolean,
): Promise<StatusReport> {
  let timeoutMs = 100;
  const read = async () => {
    timeoutMs = Math.min(2 * timeoutMs, 5_000);
    const { code, out } = await runSubcommand(statusCommand, '--json', `--command-timeout=${timeoutMs}ms`, ...args);
    const report = JSON.parse(out) as StatusReport;
    assert.equal(code, report.level === 'unavailable' ? 1 : 0);
    return report;
  };
  return eventually(read, isWanted);
}

export const statesOf = ({ members }: StatusReport): string => members.map(({ state }) => state).join();
