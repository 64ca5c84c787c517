/** The tiers of the tests. A file's name determines its tier; CONTRIBUTING.md has the table. */
import { basename } from 'node:path';

/** The tiers that need only npm: those of `npm test` and of `npm run test:system`. */
export const NPM_ONLY_TIERS = ['quick', 'system'] as const;
export const TIERS = [...NPM_ONLY_TIERS, 'integration'] as const;
export type Tier = (typeof TIERS)[number];

export function tierOf(path: string): Tier {
  const name = basename(path);
  if (name.startsWith('long')) return 'integration';
  return name.startsWith('system-') ? 'system' : 'quick';
}

/** Returns whether the integration tier runs a file. It repeats the randomized files of other tiers with more seeds. */
export function runsInIntegration(path: string): boolean {
  return tierOf(path) === 'integration' || /^(system-)?random/.test(basename(path));
}

const program = process.argv[1] ?? '';

/** Whether this process runs a test file that needs only npm, and not an integration test or another program. */
export const isInNpmOnlyFile = program.endsWith('.test.js') && tierOf(program) !== 'integration';
