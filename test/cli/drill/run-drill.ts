/** Runs the drills of the integration tests. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import type { IncidentName } from '../../../src/base/incidents.js';
import type { TrialResult } from '../../../src/cli/drill/outcome.js';
import { shellQuote } from '../../../src/host/data/files.js';
import { runKvorum } from '../../support/command.js';
import { SLOW_STEP_TIMEOUT_MS } from '../../support/timeouts.js';

export const script = (name: string): string[] => [process.execPath, join(import.meta.dirname, name)];
export const toLine = (words: readonly string[]): string => words.map(shellQuote).join(' ');

export const WITH_USERS = ['--bcrypt-cost=4', '--setup', toLine(script('enable-auth.js'))];
export const WITH_PROGRESS = '--watch-progress-notify-interval=1s';
/** A drill mostly waits. */
export const CONCURRENT = { concurrency: 8 };

export type Reasons = Readonly<Record<IncidentName, RegExp>>;

/** The reasons for which the bugs of gateway.ts fail its watch, or else its registration. */
export const GATEWAY_REASONS: Reasons = {
  restart: /config\/ ended, and was not created again/,
  'lose-leases': /services\/api\/\w+ was not registered again/,
  'compact-watches': /config\/ skipped to revision/,
  'expire-tokens': /failed with an invalid token/,
  'lose-quorum': /config\/ ended, and was not created again/,
  'isolate-member': /config\/ did not move from the isolated member/,
  'silent-connections': /config\/ did not move to a new connection/,
  'restore-backup': /config\/ resumed at revision/,
};

/** Runs one incident, and asserts that only a broken service fails. */
export async function runDrill(name: IncidentName, args: readonly string[], isBroken: boolean): Promise<TrialResult> {
  const flags = ['--json', '--incident', name, ...(isBroken ? ['--timeout=12s'] : [])];
  const env = { LOGS_IN: args.includes('--setup') ? '1' : undefined };
  const { code, stdout, stderr } = await runKvorum(['drill', ...flags, ...args], {
    env,
    timeoutMs: SLOW_STEP_TIMEOUT_MS,
  });
  assert.notEqual(stdout, '', stderr);
  const [result] = JSON.parse(stdout).incidents as [TrialResult];
  assert.deepEqual([code, result.verdict], isBroken ? [1, 'failed'] : [0, 'recovered'], stdout);
  return result;
}
