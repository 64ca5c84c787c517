/** The decisions of a drill before its incident. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { INCIDENT_NAMES } from '../../../src/base/incidents.js';
import { chooseMember, findSkip } from '../../../src/cli/drill/baseline.js';
import { differInIds } from '../../../src/cli/drill/names.js';
import { PLANS } from '../../../src/cli/drill/plans.js';
import { listUntested } from '../../../src/cli/drill/untested.js';
import { Script, type Steps, TIMEOUT_MS } from './script.js';

const polling: Steps = s => s.every(500, () => s.read(), 6);
const listKinds = (script: Script) => script.baseline()?.expectations.map(({ kind }) => kind);

test('a program is not steady before the first renewal of its key, unless none comes in time', () => {
  const script = new Script().register(1n).wait(10_000);
  assert.equal(script.baseline(), undefined);
  assert.deepEqual(script.baseline(TIMEOUT_MS, ['services/api/1'])?.ignoredKeys, ['services/api/1']);
  assert.deepEqual(listKinds(script.renew(1n)), ['key']);
  assert.deepEqual(script.baseline(5_000)?.ignoredKeys, ['services/api/1']);
  assert.equal(findSkip(PLANS['lose-leases'], script.waitUntilSteady(5_000), true)?.isInconclusive, true);
});

test('a program is not steady before the first renewal of a lease without keys', () => {
  const script = new Script().watch().grant(1n).wait(10_000);
  assert.deepEqual([listKinds(script), listKinds(script.renew(1n))], [undefined, ['lease', 'watch']]);
});

test('a program is not steady while it writes its initial data, which then is no recurring request', () => {
  const script = new Script().watch();
  script.every(100, turn => assert.equal(script.put(`defaults/${turn}`).baseline(), undefined), 40);
  assert.deepEqual(listKinds(script.wait(2_100)), ['watch']);
});

test('short watches that the program has stopped are not part of its baseline', () => {
  const script = new Script().watch().end('closed').watch().end('closed');
  assert.deepEqual(listKinds(script.wait(10_000)), []);
});

test('only outages apply to a poller, and to an idle program only with a probe or a check', () => {
  const applicable = (steps: Steps, asksService: boolean) => {
    const baseline = steps(new Script()).waitUntilSteady();
    return INCIDENT_NAMES.filter(name => findSkip(PLANS[name], baseline, asksService) === undefined);
  };
  const idle: Steps = s => s.read();
  const outages = ['restart', 'lose-quorum', 'isolate-member', 'silent-connections', 'restore-backup'];
  assert.deepEqual(
    [applicable(polling, false), applicable(idle, true), applicable(idle, false)],
    [outages, outages, []],
  );
});

for (const [title, steps] of Object.entries<Steps>({
  'its tested watch': s => s.watch(999, 'a').watch(999, 'b').watch(0, 'c', 'm3').read(),
  'its lease': s => polling(s.register(1n).set({ member: 'm3' }).renew(1n).set({ member: 'm2' })),
  'its polls': s =>
    polling(s.set({ member: 'm3' }))
      .set({ member: 'm2' })
      .read('other'),
  'its only request': s => s.set({ member: 'm3' }).read(),
})) {
  test(`a drill isolates the member at which a program has ${title}`, () => {
    const script = steps(new Script());
    assert.equal(chooseMember(script.waitUntilSteady(), script.activity), 'm3');
  });
}

test('a drill lists empty ranges, locks and the members that it has not isolated as untested', () => {
  const list = (steps: Steps, isolatedMember?: string): string => {
    const script = steps(new Script());
    return listUntested(script.waitUntilSteady(), Object.assign(script.activity, { isolatedMember }), false).join();
  };
  assert.equal(
    list(s => s.read().register(1n).renew(1n), 'm2'),
    '',
  );
  assert.match(
    list(s => s.set({ isEmpty: true }).read()),
    /--setup/,
  );
  assert.match(
    list(s => s.campaign(1n)),
    /lock\/.*--probe/,
  );
  assert.match(
    list(s => s.watch().register(1n).renew(1n), 'm1'),
    /services\/api\/1.*--member/,
  );
});

test('names count as the same only if they differ in generated ids', () => {
  const compare = (pair: string): boolean => differInIds(...(pair.split(' ') as [string, string]));
  const same = ['a/9 a/10', 'a/7/* a/8/*', 'a/host-1:80 a/host-2:8080', 'a/3f2a-beef a/dead-0001', 'a/x7kq2m a/qwzrtp'];
  const different = [
    'a/config a/job-12',
    'a/job1 a/shard1',
    'a/b a/c',
    'a/1 b/1',
    'a/1 a/1/2',
    'k8s/config k8s/routes',
  ];
  assert.deepEqual([...same, ...different].filter(compare), same);
});
