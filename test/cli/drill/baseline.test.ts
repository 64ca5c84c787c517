/** The decisions of a drill before its incident. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { INCIDENT_NAMES } from '../../../src/base/incidents.js';
import { chooseMember, explainSkip } from '../../../src/cli/drill/baseline.js';
import { differOnlyInIds, mayDifferInIds } from '../../../src/cli/drill/names.js';
import { PLANS } from '../../../src/cli/drill/plans.js';
import { describeGaps, listGaps } from '../../../src/cli/drill/untested.js';
import { Script, type Steps, TIMEOUT_MS } from './script.js';

const polling: Steps = s => s.every(500, () => s.read(), 6);
const listKinds = (script: Script) => script.baseline()?.expectations.map(({ kind }) => kind);

test('a program is not steady before the first renewal of its key, unless none comes in time', () => {
  const script = new Script().register(1n).wait(10_000);
  assert.equal(script.baseline(), undefined);
  assert.deepEqual(script.baseline(TIMEOUT_MS, ['services/api/1'])?.ignoredKeys, ['services/api/1']);
  assert.deepEqual(listKinds(script.renew(1n)), ['key']);
  assert.deepEqual(script.baseline(5_000)?.ignoredKeys, ['services/api/1']);
  assert.equal(explainSkip(PLANS['lose-leases'], script.waitUntilSteady(5_000), false)[0]?.level, 'unknown');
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

test('the steps of a slow start are no recurring requests', () => {
  const script = new Script().watch().read('a').wait(1_600).read('b').wait(450).grant(1n).wait(450).put('c', 1n);
  const { expectations } = script.renew(1n).waitUntilSteady();
  assert.deepEqual(
    expectations.map(({ kind }) => kind),
    ['key', 'watch'],
  );
});

test('a loop over unrelated keys is part of the baseline from its next request on, even if that is late', () => {
  const script = new Script().watch();
  const readNewKey = () => script.read('k'.repeat(script.activity.requestCount));
  assert.equal(script.every(450, readNewKey, 4).wait(900).baseline(), undefined);
  assert.deepEqual(listKinds(readNewKey()), ['watch', 'requests']);
});

test('a program without work may still be starting, unless a probe has succeeded', () => {
  const [unprobed, probed] = [new Script(), new Script().ask(true)].map(script => script.read().wait(5_000));
  assert.deepEqual([listKinds(unprobed!), listKinds(probed!)], [undefined, []]);
});

test('a program that grants a lease for each write is steady before half the timeout', () => {
  const script = new Script().watch();
  script.every(1_000, turn => script.grant(BigInt(turn + 1)), 8);
  assert.equal(script.baseline(), undefined);
  script.every(1_000, turn => script.grant(BigInt(turn + 9)).revoke(BigInt(turn + 1)), 8);
  assert.notEqual(script.baseline(), undefined);
});

test('short watches that the program has stopped are not part of its baseline', () => {
  const script = new Script().watch().end('closed').watch().end('closed');
  assert.deepEqual(listKinds(script.wait(10_000)), []);
});

test('only outages apply to a poller, and to an idle program only with a probe or a check', () => {
  const applicable = (steps: Steps, asksService: boolean) => {
    const baseline = steps(new Script()).waitUntilSteady();
    return INCIDENT_NAMES.filter(name => explainSkip(PLANS[name], baseline, asksService).length === 0);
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
    const gaps = listGaps(script.waitUntilSteady(), Object.assign(script.activity, { isolatedMember }), false);
    return describeGaps(gaps).join();
  };
  assert.equal(
    list(s => s.read().register(1n).renew(1n), 'm2'),
    '',
  );
  assert.match(
    list(s => s.set({ isEmpty: true }).read()),
    /config\/\*.*--setup/,
  );
  assert.match(
    list(s => s.campaign(1n)),
    /election lock;.*--probe/,
  );
  assert.match(
    list(s => s.watch().register(1n).renew(1n), 'm1'),
    /services\/api\/1.*--member/,
  );
});

test('a drill advises a longer timeout only for a lease whose renewal was not due', () => {
  const advisesTimeout = (timeoutMs: number): boolean[] => {
    const script = new Script().register(1n);
    const gaps = listGaps(script.waitUntilSteady(timeoutMs), script.activity, true);
    return describeGaps(gaps).map(text => text.includes('--timeout'));
  };
  // The lease has a TTL of 60 s.
  assert.deepEqual([advisesTimeout(10_000), advisesTimeout(TIMEOUT_MS)], [[true], [false]]);
});

const UUIDS = 'a/0b5e7c1d-beef-4a2c-9d11-5f3e8a7b6c90 a/f81d4fae-7dec-11d0-a765-00a0c91e6bf6';
const IDS = [
  'a/9 a/10',
  'a/7/* a/8/*',
  'a/host-1:80 a/host-2:8080',
  'a/db9 a/db10',
  'a/694d9f a/7587',
  'a/x7kq2m a/p3zt9w',
];
const POSSIBLE_IDS = [
  'a/3f2a-beef a/dead-0001',
  'a/x7kq2m a/qwzrtp',
  'a/database a/s3bucket',
  'a/log4j a/s3bucket',
  'a/cafe a/face',
  'a/ec2 a/db1',
  'a/v1beta1 a/v2alpha1',
];
const WORDS = ['a/config a/job-12', 'a/job1 a/shard1', 'a/b a/c', 'a/1 b/1', 'a/1 a/1/2', 'k8s/config k8s/routes'];

test('names certainly differ only in ids if no differing part can be a word', () => {
  const select = (compare: (left: string, right: string) => boolean): string[] =>
    [UUIDS, ...IDS, ...POSSIBLE_IDS, ...WORDS].filter(pair => compare(...(pair.split(' ') as [string, string])));
  assert.deepEqual(select(differOnlyInIds), [UUIDS, ...IDS]);
  assert.deepEqual(select(mayDifferInIds), [UUIDS, ...IDS, ...POSSIBLE_IDS]);
});
