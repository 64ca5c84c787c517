/** The verdicts of a drill, as a table of scripted programs. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { INCIDENTS } from '../../../src/base/incidents.js';
import { PROBE_PROXY } from '../../../src/cli/drill/activity.js';
import { EtcdErrorCode } from '../../../src/wire/errors.js';
import { Script, type Steps, TIMEOUT_MS } from './script.js';
import { DOUBTFUL, GUESSED, testProgram, UNKNOWN } from './table.js';

const watching: Steps = s => s.read().watch(11);
testProgram('a watch', watching, [
  ['resumes', 'restart', s => s.watch(11), 'recovered'],
  ['does not return', 'restart', s => s, 'failed'],
  ['returns and gives up', 'restart', s => s.watch(11).end('closed'), 'failed'],
  ['restarts from now without a gap', 'restart', s => s.watch(), 'recovered, warning'],
  ['restarts from now after a write', 'restart', s => s.set({ revision: 11 }).watch(), 'failed'],
  ['stays open', 'lose-quorum', s => s, 'recovered'],
  ['stays on its member', 'isolate-member', s => s, 'failed'],
  ['moves', 'isolate-member', s => s.watch(11, 'config/', 'm2'), 'recovered'],
  ['reads again', 'compact-watches', s => s.watch(11).end('canceled').read().watch(13), 'recovered'],
  ['reads after it has restarted', 'compact-watches', s => s.watch().read(), 'recovered'],
  ['skips ahead', 'compact-watches', s => s.watch(11).end('canceled').watch(12), 'failed'],
  ['only counts its keys', 'compact-watches', s => s.read('config/', true).watch(13), 'failed'],
  ['reads only one key', 'compact-watches', s => s.read('config/a').watch(13), 'failed'],
  ['resumes in the future', 'restore-backup', s => s.watch(11), 'failed'],
  ['resumes in a future that arrives', 'restore-backup', s => s.watch(11).set({ revision: 20 }), 'failed'],
  ['resumes after the store has caught up', 'restore-backup', s => s.set({ revision: 20 }).watch(11), 'failed'],
  ['restarts from now', 'restore-backup', s => s.watch(), 'failed'],
  ['reads again', 'restore-backup', s => s.read().watch(6), 'recovered'],
  [
    'works during a retry storm',
    'lose-quorum',
    s => s.every(100, () => Array.from({ length: 10 }, () => s.fail())),
    'failed',
  ],
  ['works after a retry storm', 'lose-quorum', s => s.every(5, () => s.fail(), 800), 'recovered, warning'],
  ['works after slow retries', 'lose-quorum', s => s.every(200, () => s.fail(), 20), 'recovered'],
  ['works while all requests fail', 'lose-quorum', s => s.every(500, () => s.fail()), 'failed'],
  ['works while some requests fail', 'lose-quorum', s => s.every(500, () => s.fail().read()), DOUBTFUL],
  ['resumes just in time', 'restart', s => s.wait(TIMEOUT_MS - 100).watch(11), 'recovered'],
  ['resumes too late', 'restart', s => s.wait(TIMEOUT_MS + 100).watch(11), 'failed'],
  ['is resumed only by the probe', 'restart', s => s.set({ proxy: PROBE_PROXY }).watch(11), 'failed'],
  ['is joined by a new one', 'lose-quorum', s => s.watch(11, 'routes/'), `${DOUBTFUL}, untested`],
  ['is joined by a key', 'lose-quorum', s => s.register(1n), `${DOUBTFUL}, untested`],
]);

testProgram('a watch on one key', s => s.watch(11, 'app/config'), [
  ['is followed by a sibling', 'restart', s => s.watch(11, 'app/routes'), 'failed, untested'],
  ['is followed by a job', 'restart', s => s.watch(11, 'app/job-12'), 'failed, untested'],
  [
    'ends after its event, before the next',
    'lose-quorum',
    s => s.deliver().end('closed').watch(12, 'app/routes'),
    GUESSED,
  ],
]);

const rejected: Steps = s => s.send('Watch', {}, EtcdErrorCode.InvalidAuthToken);
const loggedIn: Steps = s => watching(s.send('Authenticate'));
testProgram('a client', loggedIn, [
  ['logs in again', 'expire-tokens', s => loggedIn(rejected(s)), 'recovered'],
  ['logs in, but keeps its old stream', 'expire-tokens', s => rejected(s).send('Authenticate').wait(20_000), 'failed'],
  ['ignores the cancellation', 'expire-tokens', s => s.send('Authenticate'), DOUBTFUL],
  ['never uses its token', 'expire-tokens', s => s.wait(20_000), 'inconclusive, warning'],
]);

const twice: Steps = s => s.watch(11).watch(11);
testProgram('a pair of watches', twice, [
  ['resumes', 'restart', twice, 'recovered'],
  ['loses one watch', 'restart', s => s.watch(11), 'failed'],
]);

const inTurn: Steps = s => s.watch().wait(900).end('closed').watch().end('closed');
testProgram('a series of short watches', inTurn, [
  ['continues', 'compact-watches', inTurn, 'recovered, warning'],
  ['stops', 'restart', s => s, 'failed'],
]);

const jobs =
  (folder: string): Steps =>
  s =>
    s.watch(0, `${folder}/2`).end('closed').watch(0, `${folder}/3`).end('closed');
testProgram('a watch on one job after another', s => s.watch(0, 'jobs/1'), [
  ['continues', 'restart', jobs('jobs'), 'recovered, substitution'],
  ['stays on its member while others continue', 'isolate-member', s => s.watch(0, 'jobs/2', 'm2'), 'failed'],
  ['stops while others continue', 'restart', jobs('others'), 'failed'],
]);

testProgram('a brief watch on each job', s => s.every(500, turn => s.watch(0, `jobs/1${turn}`).end('closed'), 16), [
  ['continues', 'compact-watches', jobs('jobs'), 'recovered, substitution'],
  ['stops', 'compact-watches', s => s, 'failed'],
]);

function holdBriefly(script: Script, lease: bigint): Script {
  return script.register(lease, `lock/${lease}`).renew(lease).wait(100).delete(`lock/${lease}`);
}
testProgram('a lock', s => s.register(1n, 'lock/1').renew(1n), [
  ['is taken and released in turn', 'lose-leases', s => holdBriefly(holdBriefly(s, 2n), 3n), 'recovered, substitution'],
  ['returns only once', 'lose-leases', s => holdBriefly(s, 2n), 'failed'],
]);

const registered: Steps = s => s.register(1n).renew(1n);
testProgram('a registration', registered, [
  ['is renewed', 'restart', s => s.renew(1n), 'recovered'],
  ['only still exists', 'restart', s => s, 'failed'],
  ['gets the response to an old renewal', 'lose-quorum', s => s.renew(1n, 500), 'failed'],
  ['returns', 'lose-leases', s => s.register(2n).renew(2n), 'recovered'],
  [
    'returns with a new name',
    'lose-leases',
    s => s.register(2n, 'services/api/2').renew(2n),
    'recovered, substitution',
  ],
  ['returns without renewals', 'lose-leases', s => s.register(2n), 'failed'],
  ['is followed by an unrelated key', 'lose-leases', s => s.register(2n, 'locks/job/2').renew(2n), 'failed, untested'],
  ['is followed by a sibling', 'lose-leases', s => s.register(2n, 'services/api/leader').renew(2n), 'failed, untested'],
  [
    'returns in time, and is renewed later',
    'lose-leases',
    s => s.wait(50_000).register(2n).wait(20_000).renew(2n),
    'recovered',
  ],
  [
    'returns too late',
    'lose-leases',
    s =>
      s
        .wait(TIMEOUT_MS + 100)
        .register(2n)
        .renew(2n),
    'failed',
  ],
]);

const regranted: Steps = s => s.register(1n).wait(2_000).register(2n);
testProgram('a key with a new lease for each renewal', regranted, [
  ['continues', 'lose-leases', regranted, 'recovered'],
  ['stops', 'restart', s => s, 'failed'],
]);

const session: Steps = s => s.register(1n, 'locks/a').delete('locks/a').renew(1n);
testProgram('a lease without a lasting key', session, [
  ['is renewed', 'restart', s => s.renew(1n), 'recovered'],
  ['is only used', 'restart', s => s.every(500, () => s.put('locks/a', 1n).delete('locks/a')), 'failed'],
  ['has a successor', 'lose-leases', s => s.grant(2n).renew(2n), 'recovered, substitution'],
  ['has a successor without renewals', 'lose-leases', s => s.grant(2n), 'failed'],
  ['is followed by a lease for other keys', 'lose-leases', s => s.register(2n).renew(2n), 'failed, untested'],
  [
    'is followed by short ones',
    'lose-leases',
    s => s.register(2n, 'locks/b').revoke(2n).register(3n, 'locks/c').revoke(3n),
    'recovered, substitution',
  ],
]);

const runJobs = (script: Script, first: number, count?: number): Script =>
  script.every(500, turn => script.grant(BigInt(first + turn)).revoke(BigInt(first + turn)), count);
testProgram('a lease for each job', s => runJobs(s, 1, 6), [
  ['continues', 'lose-leases', s => runJobs(s, 10), 'recovered, substitution'],
  ['stops while other requests continue', 'lose-leases', s => s.every(500, () => s.read()), 'failed'],
]);

testProgram('a pair of leases', s => s.grant(1n).renew(1n).grant(2n).renew(2n), [
  ['has one successor', 'lose-leases', s => s.grant(3n).renew(3n), 'failed, substitution'],
]);

testProgram('a lease with frequent renewals', s => s.register(1n).every(500, () => s.renew(1n), 6), [
  ['continues', 'restart', s => s.every(500, () => s.renew(1n)), 'recovered'],
  ['is renewed only once', 'restart', s => s.renew(1n), 'failed'],
]);

testProgram('the waiter for a lock', s => s.campaign(2n).watch(11, 'lock/1'), [
  ['becomes its holder', 'lose-leases', s => s.end('closed').campaign(3n), 'recovered, warning, substitution'],
  ['loses its watch', 'restart', s => s.renew(2n), 'failed'],
]);

const stepDown: Steps = s => s.revoke(1n).campaign(3n).watch(11, 'lock/2', 'm2').renew(2n);
testProgram('an election', s => s.campaign(1n).campaign(2n).watch(11, 'lock/1'), [
  ['changes its leader', 'lose-quorum', s => stepDown(s.deliver().end('closed')), 'recovered, substitution'],
  ['leaves the next leader on its member', 'isolate-member', stepDown, 'failed, substitution'],
  ['leaves the next leader without a watch', 'restart', stepDown, 'failed, substitution'],
  [
    'queues a candidate on the isolated member',
    'isolate-member',
    s => stepDown(s.end('closed').read('lock/')).end('closed').watch(11, 'lock/2'),
    'failed, substitution',
  ],
]);

const polling: Steps = s => s.every(500, () => s.read(), 6);
const keepPolling: Steps = s => s.every(500, () => s.read());
testProgram('a poller', polling, [
  ['continues', 'restart', keepPolling, 'recovered'],
  ['sends nothing', 'silent-connections', s => s, 'failed'],
  ['stops after two requests', 'restart', s => s.read().wait(500).read(), 'failed'],
  ['keeps failing', 'restart', s => s.every(500, () => s.fail()), 'failed'],
  ['fails once more', 'restart', s => keepPolling(s.read().wait(500).fail()), 'recovered'],
  ['fails a third of its requests', 'isolate-member', s => s.every(500, turn => s.readAt((turn % 3) + 1)), DOUBTFUL],
  ['keeps timing out', 'isolate-member', s => s.every(100, () => s.read().stall(7_000)), DOUBTFUL],
  ['reads from the isolated member', 'isolate-member', s => keepPolling(s.set({ member: 'm1' })), 'failed'],
  ['stops while the probe reads', 'restart', s => keepPolling(s.set({ proxy: PROBE_PROXY })), 'failed'],
  ['has only waited to begin a watch', 'restart', watching, 'inconclusive, warning, untested'],
]);

testProgram('a watch with two pollers', s => s.watch(11).every(500, () => s.read().read('jobs/'), 6), [
  ['loses one poller', 'lose-quorum', keepPolling, 'failed'],
]);

testProgram('a program with occasional requests', s => s.read().wait(2_500).read(), [
  ['sends another', 'restart', s => s.read(), 'recovered'],
  ['sends nothing', 'restart', s => s, UNKNOWN],
  ['keeps failing', 'restart', s => s.every(500, () => s.fail()), 'failed'],
]);

const keepAsking: Steps = s => s.every(100, () => s.ask(true, 50, () => s.read()));
testProgram('a probe', s => s.read().ask(true), [
  ['succeeds', 'restart', keepAsking, 'recovered'],
  ['fails at first', 'restart', s => keepAsking(s.ask(false, 15_000)), 'recovered'],
  ['fails every third time', 'restart', s => s.every(100, turn => s.ask(turn % 3 > 0)), 'failed'],
  ['is slow and fails every tenth time', 'restart', s => s.every(100, turn => s.ask(turn % 10 > 0, 3_000)), 'failed'],
  [
    'hangs from its twelfth run on',
    'restart',
    s => s.every(100, turn => s.ask(turn < 11, turn < 11 ? 50 : 15_000)),
    'failed',
  ],
  ['begins to succeed just in time', 'restart', s => keepAsking(s.wait(TIMEOUT_MS - 200).ask(true, 900)), 'recovered'],
  ['begins to succeed too late', 'restart', s => keepAsking(s.wait(TIMEOUT_MS - 200).ask(false, 900)), 'failed'],
]);

testProgram('a poller with a probe', s => polling(s.ask(true)), [
  ['continues', 'restart', s => s.every(100, () => s.ask(true, 50, () => s.read()).read()), 'recovered'],
  ['continues behind a cache', 'restart', s => s.every(100, () => s.ask(true).read()), 'recovered, untested'],
  ['reads only for the probe', 'restart', s => s.every(100, () => s.ask(true, 50, () => s.read())), 'failed'],
]);

test('the failure of a token names JWT only if the token is simple and in constant use', () => {
  const namesJwt = (before: Steps, isSimple: boolean) =>
    /JWT/.test(
      before(loggedIn(new Script())).drill('expire-tokens', rejected, { hasSimpleTokens: isSimple }).reasons.join(),
    );
  assert.deepEqual(
    [namesJwt(registered, true), namesJwt(registered, false), namesJwt(s => s, true)],
    [true, false, false],
  );
});

test("a failure after the drill's own cancellation of a watch has the remedy for a compaction", () => {
  const findRemedy = (after: Steps) =>
    loggedIn(new Script().ask(true)).drill('expire-tokens', s => after(s).every(500, () => s.ask(false))).remedy;
  assert.equal(
    findRemedy(s => s.send('Authenticate')),
    INCIDENTS['compact-watches'].remedy,
  );
  assert.deepEqual([findRemedy(rejected), findRemedy(loggedIn)], [undefined, undefined]);
});
