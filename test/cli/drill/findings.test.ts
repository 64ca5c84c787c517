/** The verdicts of a drill, as a table of scripted programs. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { INCIDENT_NAMES, type IncidentName } from '../../../src/base/incidents.js';
import type { RequestMethod } from '../../../src/base/trace-record.js';
import { Activity } from '../../../src/cli/drill/activity.js';
import { explainNotApplicable, findBaseline } from '../../../src/cli/drill/baseline.js';
import { listFindings } from '../../../src/cli/drill/findings.js';
import { parseRange } from '../../../src/client/kv/ranges.js';
import type { WatcherState } from '../../../src/host/intercept/registry.js';
import { createSummary, type RequestSummary } from '../../../src/host/intercept/request.js';
import { EtcdErrorCode, etcdError } from '../../../src/wire/errors.js';

const TIMEOUT_MS = 60_000;
const toRange = (key: string) => parseRange(key.endsWith('/') ? { prefix: key } : key);

/** A program and its store, which begins at revision 10. */
class Script {
  nowMs = 0;
  revision = 10;
  readonly activity = new Activity(() => this.nowMs);
  readonly keys = new Map<string, bigint>();
  readonly #watchers: WatcherState[] = [];

  send(method: RequestMethod, fields: Partial<RequestSummary> = {}, error?: EtcdErrorCode, waitedMs = 0): this {
    const request = { ...createSummary('request', method), ...fields };
    const origin = { member: 'm2', client: undefined, proxy: undefined, user: undefined };
    const passage = {
      request,
      origin,
      arrivedMs: this.nowMs++ - waitedMs,
      rule: undefined,
      response: undefined,
      bagIndex: 0,
    };
    this.activity.onFinished(passage, error && etcdError(error));
    return this;
  }

  read(key = 'config/', isProbe = false): this {
    return this.send('Range', { keys: [{ operation: 'get', ...toRange(key) }], isProbe });
  }

  watch(start = 0, key = 'config/', member = 'm1'): this {
    const watcher: WatcherState = {
      range: { operation: 'watch', ...toRange(key) },
      member,
      isFromNow: start === 0,
      firstRevision: start || this.revision + 1,
      deliveredRevision: 0,
      state: 'open',
    };
    this.#watchers.push(watcher);
    this.activity.onWatcher(watcher);
    return this.send('Watch').wait(1);
  }

  end(state: WatcherState['state']): this {
    for (const watcher of this.#watchers.splice(0)) watcher.state = state;
    return this;
  }

  register(lease: bigint, key = 'services/api/1'): this {
    this.keys.set(key, lease);
    return this.send('LeaseGrant', { lease }).wait(1);
  }

  renew(lease: bigint, waitedMs = 0): this {
    return this.send('LeaseKeepAlive', { lease }, undefined, waitedMs);
  }

  /** Sends failing requests for four seconds. */
  fail(perSecond: number): this {
    for (let count = 0; count < 4 * perSecond; count++)
      this.send('Put', {}, EtcdErrorCode.NoLeader).wait(1_000 / perSecond);
    return this;
  }

  wait(durationMs: number, revision = this.revision): this {
    this.nowMs += durationMs;
    this.revision = revision;
    const keys = [...this.keys].map(([name, lease]) => ({ name, lease, ttlMs: 60_000 }));
    this.activity.onSample({ atMs: this.nowMs, revision, keys });
    return this;
  }

  baseline(timeoutMs = TIMEOUT_MS, ignored: string[] = []) {
    return findBaseline(this.activity, this.nowMs, timeoutMs, new Set(ignored));
  }
}

type Steps = (script: Script) => Script;
type Case = readonly [title: string, incident: IncidentName, after: Steps, levels: string];

function testProgram(program: string, before: Steps, cases: readonly Case[]): void {
  for (const [title, name, after, levels] of cases) {
    test(`after ${name}, ${program} that ${title} has the findings: ${levels || 'none'}`, () => {
      const script = before(new Script()).wait(2_500);
      const { activity, nowMs: beganMs } = script;
      const baseline = script.baseline() ?? assert.fail('not steady');
      const revision = name === 'restore-backup' ? 5 : 10;
      if (name === 'lose-leases') script.keys.clear();
      else if (name === 'isolate-member') activity.isolatedMember = 'm1';
      else if (name !== 'lose-quorum') script.end('broken');
      const endedMs = script.wait(1_000, name === 'compact-watches' ? 12 : revision).nowMs;
      const { nowMs } = after(script).wait(400);
      const findings = listFindings({
        name,
        baseline,
        activity,
        beganMs,
        endedMs,
        revision,
        nowMs,
        timeoutMs: TIMEOUT_MS,
      });
      assert.equal(findings.map(({ level }) => level).join(), levels, JSON.stringify(findings));
    });
  }
}

const watching: Steps = s => s.read().watch(11);
testProgram('a watch', watching, [
  ['resumes', 'restart', s => s.watch(11), ''],
  ['does not return', 'restart', s => s, 'problem'],
  ['returns and gives up', 'restart', s => s.watch(11).end('closed'), 'problem'],
  ['restarts from now without a gap', 'restart', s => s.watch(), 'warning'],
  ['restarts from now after a write', 'restart', s => s.wait(1, 11).watch(), 'problem'],
  ['stays open', 'lose-quorum', s => s, ''],
  ['stays on its member', 'isolate-member', s => s, 'problem'],
  ['moves', 'isolate-member', s => s.watch(11, 'config/', 'm2'), ''],
  ['reads again', 'compact-watches', s => s.watch(11).end('canceled').read().watch(13), ''],
  ['reads after it has restarted', 'compact-watches', s => s.watch().read(), ''],
  ['skips ahead', 'compact-watches', s => s.watch(11).end('canceled').watch(12), 'problem'],
  ['only counts its keys', 'compact-watches', s => s.read('config/', true).watch(13), 'problem'],
  ['reads only one key', 'compact-watches', s => s.read('config/a').watch(13), 'problem'],
  ['resumes in the future', 'restore-backup', s => s.watch(11), 'problem'],
  ['resumes in a future that arrives', 'restore-backup', s => s.watch(11).wait(1, 20), 'problem'],
  ['resumes after the store has caught up', 'restore-backup', s => s.wait(1, 20).watch(11), 'problem'],
  ['restarts from now', 'restore-backup', s => s.watch(), 'problem'],
  ['reads again', 'restore-backup', s => s.read().watch(6), ''],
  ['works during a retry storm', 'lose-quorum', s => s.fail(200), 'problem'],
  ['works after a retry storm', 'lose-quorum', s => s.fail(200).wait(3_000), 'warning'],
  ['works next to slow retries', 'lose-quorum', s => s.fail(5), ''],
]);

const rejected: Steps = s => s.send('Watch', {}, EtcdErrorCode.InvalidAuthToken);
const loggedIn: Steps = s => watching(s.send('Authenticate'));
testProgram('a client', loggedIn, [
  ['logs in again', 'expire-tokens', s => loggedIn(rejected(s)), ''],
  ['logs in, but keeps its old stream', 'expire-tokens', s => rejected(s).send('Authenticate').wait(20_000), 'problem'],
  ['never uses its token', 'expire-tokens', s => s.wait(20_000), 'unknown,warning'],
]);

const twice: Steps = s => s.watch(11).watch(11);
testProgram('a pair of watches', twice, [
  ['resumes', 'restart', twice, ''],
  ['loses one watch', 'restart', s => s.watch(11), 'problem'],
]);

const inTurn: Steps = s => s.watch().end('closed').watch().end('closed');
testProgram('a series of short watches', inTurn, [
  ['continues', 'compact-watches', inTurn, 'warning'],
  ['stops', 'restart', s => s, 'problem'],
]);

const jobs =
  (folder: string): Steps =>
  s =>
    s.watch(0, `${folder}/2`).end('closed').watch(0, `${folder}/3`).end('closed');
testProgram('a watch on one job after another', s => s.watch(0, 'jobs/1'), [
  ['continues', 'restart', jobs('jobs'), ''],
  ['stops while others continue', 'restart', jobs('others'), 'problem'],
]);

function holdBriefly(script: Script, lease: bigint): Script {
  script.register(lease, `lock/${lease}`).renew(lease).wait(100).keys.clear();
  return script.wait(100);
}
testProgram('a lock', s => s.register(1n, 'lock/1').renew(1n), [
  ['is taken and released in turn', 'lose-leases', s => holdBriefly(holdBriefly(s, 2n), 3n), ''],
  ['returns only once', 'lose-leases', s => holdBriefly(s, 2n), 'problem'],
]);

const registered: Steps = s => s.register(1n).renew(1n);
testProgram('a registration', registered, [
  ['is renewed', 'restart', s => s.renew(1n), ''],
  ['only still exists', 'restart', s => s, 'problem'],
  ['gets the response to an old renewal', 'lose-quorum', s => s.renew(1n, 500), 'problem'],
  ['returns', 'lose-leases', s => s.register(2n).renew(2n), ''],
  ['returns with a new name', 'lose-leases', s => s.register(2n, 'services/api/2').renew(2n), ''],
  ['returns without renewals', 'lose-leases', s => s.register(2n), 'problem'],
  ['is followed by an unrelated key', 'lose-leases', s => s.register(2n, 'locks/job/2').renew(2n), 'problem'],
]);

const regranted: Steps = s => s.register(1n).wait(2_000).register(2n);
testProgram('a key with a new lease for each renewal', regranted, [
  ['continues', 'lose-leases', regranted, ''],
  ['stops', 'restart', s => s, 'problem'],
]);

const queued: Steps = s => s.register(1n, 'lock/1111111111111111').renew(1n).watch(11, 'lock/1111111111111110');
testProgram('the waiter for a lock', queued, [
  ['becomes its holder', 'lose-leases', s => s.end('closed').register(2n, 'lock/2222222222222222').renew(2n), ''],
  ['loses its watch', 'restart', s => s.renew(1n), 'problem'],
]);

const polling: Steps = s => s.read().wait(2_000).read();
testProgram('a poller', polling, [
  ['continues', 'restart', s => s.read(), ''],
  ['sends nothing', 'silent-connections', s => s, 'unknown'],
  ['keeps failing', 'restart', s => s.fail(2), 'problem'],
]);

test('a program is not steady before the first renewal of its key, unless none comes in time', () => {
  const script = new Script().register(1n).wait(10_000);
  assert.equal(script.baseline(), undefined);
  assert.deepEqual(script.baseline(TIMEOUT_MS, ['services/api/1'])?.ignoredKeys, ['services/api/1']);
  assert.equal(script.renew(1n).baseline()?.keys.length, 1);
  assert.deepEqual(script.baseline(5_000)?.ignoredKeys, ['services/api/1']);
});

test('only outages apply to a poller, and no incident applies to an idle program without a check', () => {
  const applicable = (steps: Steps, hasCheck: boolean) => {
    const baseline = steps(new Script()).wait(10_000).baseline() ?? assert.fail('not steady');
    return INCIDENT_NAMES.filter(name => explainNotApplicable(name, baseline, hasCheck) === undefined);
  };
  const idle: Steps = s => s.read();
  const outages = ['restart', 'lose-quorum', 'silent-connections', 'restore-backup'];
  assert.deepEqual(
    [applicable(polling, false), applicable(idle, true), applicable(idle, false)],
    [outages, outages, []],
  );
});
