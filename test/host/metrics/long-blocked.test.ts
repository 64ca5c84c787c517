/**
 * Scrapes and members are independent: a paused member is scraped like any other, and scrapes cause no work for a
 * member. The health gauges report a member that is blocked.
 */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { ClusterMember } from 'kvorum';
import { decode, encode } from '../../../src/wire/schema.js';
import { followersOf, leaderOf, startTestCluster } from '../../support/cluster.js';
import { Exposition, scrape } from '../../support/exposition.js';
import { FAST_ELECTIONS, HANG_TIMEOUT_MS } from '../../support/timeouts.js';
import { eventually } from '../../support/wait.js';
import { clientFor } from '../maintenance/calls.js';
import { waitForMetric } from './wait.js';

const URLS = ['http://127.0.0.1:0', 'http://127.0.0.1:0', 'http://127.0.0.1:0'];
const TURNS = 'kvorum_turn_duration_seconds_count';
const APPLIED = 'etcd_server_proposals_applied_total';

/** Fetches `url` and returns `status body`. */
async function probe(url: string): Promise<string> {
  const response = await fetch(url);
  return `${response.status} ${await response.text()}`;
}

/** Scrapes a member at its client URL and at its metrics URL. */
async function scrapes({ endpoint, metricsUrl }: ClusterMember): Promise<[Exposition, Exposition]> {
  return [await scrape(endpoint), await scrape(metricsUrl as string)];
}

// Concurrent, because the first test waits for health checks to time out.
describe('scrapes', { concurrency: true }, () => {
  test('a paused leader is fully scraped and its health checks time out, while the others commit', async t => {
    const cluster = await startTestCluster(t, {
      metrics: 'extensive',
      listenMetricsUrls: URLS,
      ...FAST_ELECTIONS,
    });
    const blocked = leaderOf(cluster);
    const others = cluster.members.filter(member => member !== blocked);
    await cluster.client().put('k', 'v');
    for (const member of cluster.members) await probe(`${member.endpoint}/readyz`);
    const whole = [...(await scrape(blocked.endpoint)).families.keys()];
    const health = await clientFor(t, blocked);

    await blocked.pause();
    const [atPause] = await scrapes(blocked);
    const failing = Promise.all(['/health', '/livez', '/readyz'].map(path => probe(`${blocked.endpoint}${path}`)));
    await cluster.waitForLeader({ timeoutMs: HANG_TIMEOUT_MS });
    const puts = 20;
    for (let at = 0; at < puts; at += 1) await cluster.client().put(`k${at}`, 'v');
    // Wait for many turns of a healthy member.
    const [one, two] = others as [ClusterMember, ClusterMember];
    const from = (await scrape(two.endpoint)).value(TURNS);
    await waitForMetric(two, TURNS, turns => turns > from + 20);
    for (const found of await scrapes(blocked)) {
      assert.deepEqual([...found.families.keys()], whole);
      assert.equal(found.value(`etcd_server_id{server_id="${blocked.id}"}`), 1);
      assert.equal(found.value(TURNS), atPause.value(TURNS), 'a paused member runs no turn');
      assert.equal(found.value(APPLIED), atPause.value(APPLIED));
    }
    // The response to a put proves only that one of them has applied it.
    for (const member of others) await waitForMetric(member, APPLIED, count => count >= atPause.value(APPLIED) + puts);
    for (const found of [...(await scrapes(one)), ...(await scrapes(two))]) {
      assert.deepEqual([...found.families.keys()], whole);
      assert.equal(found.value('etcd_server_has_leader'), 1);
      assert.ok(found.value(APPLIED) >= atPause.value(APPLIED) + puts);
    }
    for (const { endpoint } of others) {
      assert.equal(await probe(`${endpoint}/health`), '200 {"health":"true","reason":""}');
      assert.equal(await probe(`${endpoint}/livez`), '200 ok\n');
      assert.equal(await probe(`${endpoint}/readyz`), '200 ok\n');
    }
    const late = 'failed: etcdserver: request timed out';
    assert.deepEqual(await failing, [
      '503 {"health":"false","reason":"RANGE ERROR:etcdserver: request timed out"}\n',
      `503 [-]serializable_read ${late}\n\n`,
      `503 [+]data_corruption ok\n[-]serializable_read ${late}\n[-]linearizable_read ${late}\n[+]non_learner ok\n\n`,
    ]);
    assert.equal(blocked.paused, true, 'the checks ended while it was still paused');
    blocked.resume();
    const check = await health.unary('/grpc.health.v1.Health/Check', encode('grpc.health.v1.HealthCheckRequest', {}));
    assert.equal(decode('grpc.health.v1.HealthCheckResponse', check.messages[0] as Uint8Array).status, 1);
    // As in etcd, a check fails if the leader changes while it runs.
    await eventually(
      () => probe(`${blocked.endpoint}/readyz`),
      response => response === '200 ok\n',
    );
    assert.ok((await scrape(blocked.endpoint)).value(APPLIED) >= atPause.value(APPLIED) + puts);
  });

  test('hundreds of concurrent scrapes send nothing to the members', async t => {
    const cluster = await startTestCluster(t, { metrics: 'extensive' });
    const client = cluster.client();
    const leader = leaderOf(cluster);
    const toMember = 'kvorum_ring_bytes_total{direction="in",link="host"}';
    const bytes = async (): Promise<number[]> =>
      await Promise.all(cluster.members.map(async ({ endpoint }) => (await scrape(endpoint)).value(toMember)));
    const puts = async (): Promise<unknown> =>
      await Promise.all(Array.from({ length: 100 }, (_, at) => client.put(`key ${at % 10}`, 'value')));

    await puts();
    const before = await bytes();
    await puts();
    const quiet = await bytes();
    const scraping = Promise.all(
      Array.from({ length: 200 }, async (_, at) => {
        const response = await fetch(`${cluster.endpoints[at % 3]}/metrics`);
        return new Exposition(await response.text()).families.size;
      }),
    );
    await puts();
    const sizes = await scraping;
    const scraped = await bytes();
    assert.equal(new Set(sizes).size, 1, 'every scrape is complete');
    assert.ok((sizes[0] as number) > 100);
    // Each ring record has a 32-byte header and up to 14 bytes of padding. The size of 100 puts therefore varies by
    // less than half of what 100 additional requests would add.
    scraped.forEach((value, at) => {
      const moved = value - (quiet[at] as number);
      const movedInQuiet = (quiet[at] as number) - (before[at] as number);
      assert.ok(
        Math.abs(moved - movedInQuiet) < 1_600,
        `the rings carried ${moved} bytes, and ${movedInQuiet} without scrapes`,
      );
    });
    assert.equal(cluster.leader(), leader);
    for (const { endpoint } of cluster.members) {
      assert.equal((await scrape(endpoint)).value('etcd_server_leader_changes_seen_total'), 1);
    }
  });
});

test('the health gauges report a pause, a blocked thread, a full disk and a one-way cut', async t => {
  // A member counts as unresponsive after two election timeouts.
  const cluster = await startTestCluster(t, { electionTimeoutMs: 1_000 });
  const [one, two] = followersOf(cluster);
  const reaches = (member: ClusterMember, name: string, value: number) =>
    waitForMetric(member, name, found => found === value);
  await reaches(one, 'kvorum_raft_voters', 3);
  await reaches(one, 'kvorum_member_responsive', 1);
  await one.pause();
  assert.equal((await scrape(one.endpoint)).value('kvorum_member_responsive'), 0);
  one.resume();
  await reaches(one, 'kvorum_member_responsive', 1);

  one.disk({ full: true });
  assert.equal((await scrape(one.endpoint)).value('kvorum_member_disk_full'), 1);
  one.disk({ delayMs: 60_000 });
  await reaches(one, 'kvorum_member_disk_full', 0);
  // The put makes the member sync. Its outcome depends on which member leads.
  const put = Promise.allSettled([cluster.client().put('k', 'v')]);
  await reaches(one, 'kvorum_member_responsive', 0);
  one.disk({});
  await put;

  // The member still receives the leader's heartbeats.
  await reaches(two, 'kvorum_leader_reachable', 1);
  for (const other of cluster.members) if (other !== two) cluster.setLinkFaults(two, other, { cut: true });
  await reaches(two, 'kvorum_leader_reachable', 0);
  cluster.heal();
  await reaches(two, 'kvorum_leader_reachable', 1);
});
