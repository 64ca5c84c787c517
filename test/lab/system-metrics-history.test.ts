/** The last ten minutes of metrics, which the lab keeps without a subscriber. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { formatQueryResult } from '../../src/cli/lab/output.js';
import { createPaint } from '../../src/cli/terminal/style.js';
import { createStateReader, Lab } from '../../src/lab/lab.js';
import { MetricsSampler } from '../../src/lab/metrics.js';
import { MetricsHistory } from '../../src/lab/metrics-history.js';
import type { MetricsPage } from '../../src/lab/responses.js';
import type { LabServer } from '../../src/lab/server.js';
import { WriteSampler } from '../../src/lab/writes.js';
import { realClock } from '../../src/runtime/real-clock.js';
import { followerOf } from '../support/cluster.js';
import { enableAuthWithReader } from '../support/users.js';
import { eventually } from '../support/wait.js';
import { STABLE_ELECTIONS, startTestLab } from './lab-fixture.js';
import { requestLab } from './lab-request.js';

const waitForPage = (lab: LabServer, isWanted: (page: MetricsPage) => boolean): Promise<MetricsPage> =>
  eventually(async () => (await requestLab(lab.variable, '/lab/metrics')).body as MetricsPage, isWanted);

const listMarks = ({ metrics }: MetricsPage): string[] => metrics.flatMap(({ marks }) => marks.map(({ text }) => text));

test('the lab keeps writes, keys and marks without a subscriber, under fake timers and after a reset', async t => {
  const { cluster, lab } = await startTestLab(t, { ...STABLE_ELECTIONS, bcryptCost: 4 });
  const act = async (name: string, post: object = {}): Promise<void> =>
    assert.equal((await requestLab(lab.variable, `/lab/${name}`, { post })).status, 200, name);
  await waitForPage(lab, ({ metrics }) => metrics.at(-1)?.keys === 0);
  await act('checkpoint');
  const client = cluster.client();
  await Promise.all(['a', 'b', 'c'].map(key => client.put(key, '')));
  await waitForPage(lab, ({ metrics }) => metrics.at(-1)?.keys === 3);

  const { name } = followerOf(cluster);
  await act('move-leader', { member: name });
  await waitForPage(lab, page => listMarks(page).some(text => text.startsWith(`${name} leads term `)));
  await act('inject', { prefix: 'private/', error: 'timeout' });
  await act('reset');
  await lab.clear();
  await enableAuthWithReader(client);
  const page = await waitForPage(lab, each => each.metrics.at(-1)?.keys === 0 && listMarks(each).includes('reset'));
  assert.deepEqual(
    listMarks(page).filter(text => !/leads|no leader/.test(text)),
    ['checkpoint', `move-leader ${name}`, 'inject --error timeout', 'reset'],
  );
  assert.ok(page.metrics.some(({ keys }) => keys === 3));
  assert.ok(page.writes.every(({ rate, puts, failed }) => rate >= 0 && (puts ?? 0) >= 0 && failed >= 0));
  const table = formatQueryResult('metrics', page, createPaint(false));
  assert.match(table, /^\d\d:\d\d:\d\d +\d+ .*% +checkpoint/m);

  t.mock.timers.enable();
  const faked = new Lab(cluster);
  t.after(() => faked.close());
  const requester = { etcdToken: undefined, signal: t.signal };
  const read = async () => (await faked.runQuery('metrics', new URLSearchParams(), requester)) as MetricsPage;
  const { metrics } = await eventually(read, each => each.metrics.length > 0);
  t.mock.timers.reset();
  assert.ok((metrics[0]?.at ?? 0) > (page.metrics.at(-1)?.at ?? 0), 'a sample has the real time');
});

test('the history has 600 samples with ten actions each at most, and ends with its cluster', async t => {
  const { cluster } = await startTestLab(t, { members: 1 });
  const history = new MetricsHistory(cluster, () => undefined);
  history.start();
  for (let count = 0; count < 11; count += 1) history.markAction('proxy', { name: 'x'.repeat(200) });
  for (let count = 0; count < 600; count += 1) history.sample();
  assert.deepEqual(
    listMarks(history.read()).map(text => text.length),
    new Array(10).fill(100),
  );
  t.mock.method(process.memoryUsage, 'rss', () => assert.fail('EMFILE'));
  history.sample();
  const full = history.read();
  assert.deepEqual([full.writes.length, full.metrics.length, listMarks(full)], [600, 600, []]);
  assert.equal(full.metrics.at(-1)?.residentBytes, null);

  await cluster.close();
  const last = history.read().metrics.at(-1);
  history.sample();
  assert.equal(history.read().metrics.at(-1), last);
});

test('a new lab takes no sample, its timers keep no process alive, and a state reader has none', async t => {
  const { cluster } = await startTestLab(t, { members: 1 });
  const countTimers = (): number => process.getActiveResourcesInfo().filter(name => name === 'Timeout').length;
  const reads = t.mock.method(MetricsSampler.prototype, 'read');
  const timeouts = t.mock.method(realClock, 'setTimeout');
  const before = countTimers();
  createStateReader(cluster)();
  assert.equal(timeouts.mock.callCount(), 0);
  const history = new MetricsHistory(cluster, () => undefined);
  t.after(() => history.close());
  assert.deepEqual([timeouts.mock.callCount(), reads.mock.callCount(), countTimers()], [1, 0, before]);
  history.start();
  history.start();
  assert.deepEqual([reads.mock.callCount(), countTimers()], [1, before]);
});

test('a write sample does not count the writes with which a restarted member catches up to become leader', async t => {
  const { cluster } = await startTestLab(t, STABLE_ELECTIONS);
  const follower = followerOf(cluster);
  await follower.kill();
  const client = cluster.client();
  const putKeys = () => Promise.all(Array.from({ length: 100 }, (_, at) => client.put(`key/${at}`, '')));
  await putKeys();
  await client.delete('key/0');
  // The partition lets a sample see the restarted member before it has caught up.
  cluster.partition([follower]);
  const started = follower.start();
  await eventually(() => follower.running);
  const sampler = new WriteSampler();
  sampler.read(cluster);
  cluster.heal();
  await started;
  await cluster.moveLeader(follower);
  await cluster.client({ member: follower }).get('key/1');
  const { rate, puts, deletes } = sampler.read(cluster);
  assert.deepEqual({ rate, puts, deletes }, { rate: 0, puts: 0, deletes: 0 });

  await putKeys();
  await Promise.all(cluster.members.map(member => cluster.client({ member }).get('key/0')));
  assert.ok((sampler.read(cluster).puts ?? 0) > 0);
});
