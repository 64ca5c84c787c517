/**
 * Drills of generated services, whose verdicts are compared with the service's own state. Each seed is one cell of the
 * matrix, and SEEDS=1-124 runs all of it.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import type { IncidentName } from '../../../src/base/incidents.js';
import { temporaryDirectory } from '../../support/directory.js';
import { requireEvents } from '../../support/required-events.js';
import { seeds } from '../../support/seeds.js';
import type { Kind, ServiceState } from './generated-service.js';
import { CONCURRENT, GATEWAY_REASONS, runDrill, script, toLine, WITH_PROGRESS, WITH_USERS } from './run-drill.js';

/** Longer than a drill without a probe waits. */
const SLOW_START_MS = 9_000;
/** Has no factor in common with the number of cells, and spreads the first seeds over all choices. */
const STRIDE = 23;

const COMMON: readonly IncidentName[] = [
  'restart',
  'expire-tokens',
  'lose-quorum',
  'isolate-member',
  'silent-connections',
];
/** The incidents for which each kind has a bug. */
const BUGS: Readonly<Record<Kind, readonly IncidentName[]>> = {
  watcher: [...COMMON, 'compact-watches', 'restore-backup'],
  registration: [...COMMON, 'lose-leases'],
  'lock per job': [...COMMON, 'lose-leases'],
  poller: COMMON,
  'request-driven server': COMMON,
};

const CELLS = Object.entries(BUGS).flatMap(([kind, bugs]) =>
  [...new Set<IncidentName>([...bugs, 'restore-backup'])].flatMap(name =>
    [false, true].flatMap(isSlow =>
      (bugs.includes(name) ? [false, true] : [false]).map(isBroken => ({ kind, name, isSlow, isBroken })),
    ),
  ),
);

const findCell = (seed: number) => CELLS[(seed * STRIDE) % CELLS.length] as (typeof CELLS)[number];

test('the seeds from 1 to 124 select every cell of the matrix once', () => {
  assert.deepEqual([CELLS.length, new Set(CELLS.map((_, at) => findCell(at + 1))).size], [124, 124]);
});

test('drills of generated services', CONCURRENT, async all => {
  const events = requireEvents(all, [], ['recovered', 'failed', ...Object.keys(BUGS)]);
  const drills = seeds(5, 5).map(seed => {
    const { kind, name, isSlow, isBroken } = findCell(seed);
    const title = isBroken ? 'fails a broken' : 'passes a correct';
    return all.test(`${title} ${kind} with a ${isSlow ? 'slow' : 'fast'} start in ${name} (SEEDS=${seed})`, async t => {
      const file = join(temporaryDirectory(t), 'state.json');
      const needsProbe = isSlow || kind === 'request-driven server';
      const flags = [
        WITH_PROGRESS,
        ...(name === 'expire-tokens' ? WITH_USERS : []),
        ...(needsProbe ? ['--probe', toLine(script('generated-probe.js'))] : []),
        // The timeout also limits the start.
        ...(isSlow && isBroken ? ['--timeout=25s'] : []),
      ];
      const choices = [isBroken ? name : 'none', kind, `${isSlow ? SLOW_START_MS : 0}`, file];
      const { affected, verdict, reasons } = await runDrill(
        name,
        [...flags, '--', ...script('generated-service.js'), ...choices],
        isBroken,
      );
      const { member } = JSON.parse(readFileSync(file, 'utf8')) as ServiceState;
      const isolated = name === 'isolate-member' ? affected?.members[0] : undefined;
      assert.equal(member !== undefined && member !== isolated, !isBroken, 'whether the service works');
      const hasKnownReason = kind === (name === 'lose-leases' ? 'registration' : 'watcher');
      if (isBroken && hasKnownReason) assert.match(reasons.join('\n'), GATEWAY_REASONS[name]);
      events.count(kind);
      events.count(verdict);
    });
  });
  await Promise.all(drills);
});
