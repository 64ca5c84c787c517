/**
 * The commands of one folder find its cluster without an address, and `kvorum status`, the console, the dashboards'
 * tiles and the alerts agree on its state.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type BenchReport, listOutcomes } from '../../src/cli/bench/report/report.js';
import type { StatusReport } from '../../src/cli/status/report.js';
import { eventually } from '../support/wait.js';
import { HEALTHY, NO_QUORUM, startFolder } from './flow-support.js';

test('status, the console, the tiles and the alerts report faults of members and of the process', async t => {
  const folder = await startFolder(t);
  if (folder === undefined) return;
  const { server, prometheus, run, lab, expect } = folder;
  await expect(HEALTHY);

  await t.test('Prometheus counts the puts that the benchmark reports', async () => {
    const { out, error } = await run('bench', 'put', '--running', '--total', '300', '--json', '-');
    assert.notEqual(out, '', error);
    const [outcome] = listOutcomes(JSON.parse(out) as BenchReport);
    const { requests = 0, started = 0 } = outcome ?? {};
    assert.ok(requests > 0);
    // A put that has failed in an election may have been applied.
    await eventually(
      () => prometheus.query('etcd_mvcc_put_total'),
      members => members.length === 3 && members.every(({ value }) => value >= requests && value <= started),
    );
  });

  await t.test('the leader is killed', async () => {
    const killed = await run('lab', 'kill', 'leader');
    assert.equal(killed.code, 0, killed.error);
    const degraded = { ...HEALTHY, level: 'degraded', tile: 'Degraded', alert: 'KvorumMemberDown' } as const;
    await eventually(
      () => expect({ ...degraded, text: /leads term \d+, but m\d is down/ }),
      leaders => new Set(leaders).size === 1,
    );
    const { members } = JSON.parse((await run('status', '--json')).out) as StatusReport;
    await lab('start', members.find(({ state }) => state === 'down')?.name as string);
    await expect(HEALTHY);
  });

  await t.test('a majority is paused', async () => {
    for (const member of ['m1', 'm2']) await lab('pause', member);
    await expect({ ...NO_QUORUM, text: /paused/ });
    for (const member of ['m1', 'm2']) await lab('resume', member);
    await expect(HEALTHY);
  });

  await t.test('the process is suspended, and then killed', async () => {
    server.kill('SIGSTOP');
    await expect({ ...NO_QUORUM, text: /is stopped|is not responding/, tile: 'Down' });
    server.kill('SIGCONT');
    await expect(HEALTHY);
    await server.stop();
    await expect({ ...NO_QUORUM, text: /is not running|has stopped/, tile: 'Down' });
  });
});
