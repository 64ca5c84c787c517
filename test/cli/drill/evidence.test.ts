/** A drill's result is conclusive only on evidence that it has observed, and its report begins with the cause. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { INCIDENT_NAMES } from '../../../src/base/incidents.js';
import { PROBE_PROXY } from '../../../src/cli/drill/activity.js';
import { PLANS } from '../../../src/cli/drill/plans.js';
import { EtcdErrorCode } from '../../../src/wire/errors.js';
import { Script, type Steps, TIMEOUT_MS } from './script.js';
import { DOUBTFUL, testProgram, UNKNOWN } from './table.js';

const OUTAGES = INCIDENT_NAMES.filter(name => PLANS[name].target === undefined);

const idle: Steps = s => s;
const reading: Steps = s => s.read();
const probing =
  (during: Steps, times?: number): Steps =>
  s =>
    s.every(100, () => s.ask(true, 50, during), times);
/** Fails once at the isolated member, and retries at another. */
const retrying: Steps = s => s.readAt(1).readAt(2);

for (const name of OUTAGES) {
  const cached = probing(idle, 200);
  const asProbe: Steps = s => retrying(s.set({ proxy: PROBE_PROXY })).set({ proxy: undefined });
  testProgram('a server with a cache', s => s.readAt(1).ask(true), [
    ['answers every probe', name, probing(idle), UNKNOWN],
    ['answers a probe that reads the cluster itself', name, probing(asProbe), UNKNOWN],
    ['is served after the cache has expired', name, s => probing(idle)(retrying(cached(s))), 'recovered'],
    ['hangs after the cache has expired', name, s => cached(s).every(500, () => s.ask(false, 15_000)), 'failed'],
  ]);
  testProgram('an idle server', s => s.readAt(1), [
    ['answers the check from a cache', name, idle, UNKNOWN, { check: idle }],
    ['is served during the check', name, idle, 'recovered', { check: retrying }],
  ]);
}

testProgram('a server with a cache and a watch', s => s.read().watch(11).ask(true), [
  ['answers every probe', 'lose-quorum', probing(idle), 'recovered, untested'],
  ['refills its cache once', 'lose-quorum', s => probing(idle)(probing(reading, 1)(s)), 'recovered, untested'],
  ['reads for every probe', 'lose-quorum', probing(reading), 'recovered'],
  ['gets the write of each probe', 'lose-quorum', probing(s => s.set({ proxy: PROBE_PROXY }).put('a')), 'recovered'],
]);

const losing: Steps = s => s.ask(false, 50, () => s.readAt(1));
testProgram('a server with a cache, which loses a request,', s => s.readAt(1).ask(true), [
  ['refills its cache', 'isolate-member', s => probing(idle)(losing(s).readAt(2).readAt(3)), UNKNOWN],
  [
    'is served for a whole round',
    'isolate-member',
    s => probing(idle)(losing(s).readAt(2).readAt(3).readAt(2)),
    'recovered',
  ],
]);

test("a trial without a verdict reports the probe's count and the last failed request", () => {
  const after: Steps = s => probing(idle)(losing(s).readAt(2));
  const { reasons } = new Script().readAt(1).ask(true).drill('isolate-member', after);
  const [, successes, runs] = /succeeded in (\d+) of (\d+) runs; .* Range at m1: /.exec(reasons.at(-1) ?? '') ?? [];
  assert.equal(Number(runs) - Number(successes), 1, reasons.join());
});

test('a drill with only a check does not wait for the requests of an idle program', () => {
  const script = new Script().read();
  const startMs = script.wait(10_000).nowMs;
  script.drill('isolate-member', idle, { check: retrying });
  assert.ok(script.nowMs - startMs < TIMEOUT_MS / 10, `${script.nowMs - startMs}`);
});

const lostLease: Steps = s => s.send('Put', { lease: 1n }, EtcdErrorCode.LeaseNotFound);
const sessions: Steps = s => s.grant(1n).put('sessions/1', 1n);
const newLease: Steps = s => s.grant(2n).put('sessions/2', 2n);
testProgram('a lease without renewals, and a probe', s => sessions(s).ask(true), [
  ['is used again', 'lose-leases', s => s.every(500, () => s.ask(false, 50, lostLease)), 'failed'],
  ['is replaced', 'lose-leases', s => probing(reading)(newLease(lostLease(s))), 'recovered'],
  ['is not used by the probe', 'lose-leases', probing(reading), UNKNOWN],
  ['is followed by one for other keys', 'lose-leases', s => probing(reading)(s.register(2n)), `${UNKNOWN}, untested`],
]);

testProgram('a lease without renewals', sessions, [
  ['has no probe', 'lose-leases', newLease, UNKNOWN],
  ['is replaced during the check', 'lose-leases', idle, 'recovered', { check: newLease }],
]);

const register = (script: Script, lease: bigint): Script => script.register(lease).renew(lease);
testProgram('a lease without renewals, next to a registration,', s => register(sessions(s), 5n), [
  ['is not replaced', 'lose-leases', s => register(s, 6n), DOUBTFUL],
  ['is replaced', 'lose-leases', s => register(newLease(s), 6n), 'recovered'],
]);

testProgram('a program without a lease', s => s.read().ask(true), [
  ['has a probe', 'lose-leases', probing(reading), 'not-applicable'],
]);

for (const intervalMs of [500, 2_000, 6_000]) {
  const poll = (script: Script, pick: (turn: number) => number, times?: number): Script =>
    script.every(intervalMs, turn => script.readAt(pick(turn)), times);
  const before: Steps = s => poll(s.readAt(3), turn => (turn % 3) + 1, 4);
  const inTurn = (turn: number): number => ((turn + 1) % 3) + 1;
  const avoiding = (turn: number): number => (turn % 2) + 2;
  const cases: Parameters<typeof testProgram>[2] = [
    ['keeps losing requests', 'isolate-member', s => poll(s, inTurn), DOUBTFUL],
    ['avoids the member after one failure', 'isolate-member', s => poll(poll(s, inTurn, 3), avoiding), 'recovered'],
    [
      'avoids the member after a third of the timeout',
      'isolate-member',
      s => poll(poll(s, inTurn, 20_000 / intervalMs), avoiding),
      'recovered',
    ],
    ['ends at its first failure', 'isolate-member', s => poll(s, inTurn, 3), 'failed'],
  ];
  const subject = `a poller of all members, every ${intervalMs} ms,`;
  testProgram(subject, before, [
    ...cases,
    ['never tries the member', 'isolate-member', s => poll(s, avoiding), UNKNOWN],
  ]);
  // The watch is on the isolated member, so the program has tried that member before its poller does.
  testProgram(
    `${subject} next to a watch,`,
    s => before(s.watch(11, 'routes/')),
    cases.map(([title, name, after, result]) => [title, name, s => after(s.watch(11, 'routes/', 'm2')), result]),
  );
}

testProgram('a poller that chooses members at random', s => s.every(500, turn => s.readAt((turn % 3) + 1), 6), [
  [
    'has a long series of successes',
    'isolate-member',
    s => s.every(500, turn => s.readAt(turn % 3 > 0 || (turn > 30 && turn < 50) ? 2 : 1)),
    DOUBTFUL,
  ],
]);

testProgram('a server that retries', s => s.readAt(1).ask(true), [
  ['keeps trying the isolated member', 'isolate-member', probing(retrying), 'recovered, warning'],
]);

const STARVED = { starvation: 'starved' };
testProgram('a watch on a starved cluster', s => s.watch(11), [
  ['resumes', 'restart', s => s.watch(11), 'recovered', STARVED],
  ['does not return', 'restart', idle, 'failed, inconclusive', STARVED],
  ['exits', 'restart', s => s.watch(11), 'exited, inconclusive', { ...STARVED, exit: 'exited with code 1' }],
]);

test("the reasons of a failure begin with its cause, and end with the probe's count of successes", () => {
  const everyThird: Steps = s => s.every(500, turn => s.ask(turn % 3 > 0, 50, turn % 3 > 0 ? reading : lostLease));
  const failing: Steps = s => s.every(500, () => s.ask(false));
  for (const [before, after, expected, ending] of [
    [s => s.watch(11), failing, /^the watch on .*\n--probe succeeded in 0 of \d+ runs: it exited/],
    [s => s.watch(11), probing(idle), /^the watch on .*\n--probe succeeded in (\d+) of \1 runs$/],
    [s => s.watch(11), failing, /^starved\nthe watch on .*\n--probe /, STARVED],
    [s => s.watch(11), s => failing(s.watch(11)), /^--probe succeeded in 0 of .*$/],
    [reading, failing, /^no request of the program succeeded[^;]*\n--probe /],
    [reading, s => failing(s.read().wait(40_000).fail().read()), /^.*no leader.*\n--probe /],
    [reading, everyThird, /^.*lease not found.*\n--probe succeeded in 7\d of 1\d\d runs, but not 10 times in a row/],
  ] as const satisfies readonly (readonly [Steps, Steps, RegExp, object?])[]) {
    assert.match(before(new Script()).ask(true).drill('restart', after, ending).reasons.join('\n'), expected);
  }
});
