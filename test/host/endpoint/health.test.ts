/**
 * Exact health check responses in each member state, as in etcd 3.6. The member is a fake that serves reads, rejects
 * them or never responds.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type HealthMember, serveHealth } from '../../../src/host/endpoint/health.js';
import type { Exchange } from '../../../src/host/gateway/exchange.js';
import type { Waiter } from '../../../src/host/member/port.js';
import { HealthCounts } from '../../../src/host/metrics/health-counts.js';
import { alarmBit, Cell, requestTimeoutMs, StatusCells } from '../../../src/transport/control.js';
import { MetricCells, Scalar } from '../../../src/transport/metric-cells.js';
import { EtcdErrorCode } from '../../../src/wire/errors.js';
import { decode } from '../../../src/wire/schema.js';
import { followGlobalTimers } from '../../support/mock-clock.js';

type Reads = 'served' | 'refused' | 'never';

/** Gives a request timeout of 7 s. */
const settings = { electionTimeoutMs: 1_000 };

class Fixture {
  readonly cells = new StatusCells();
  readonly metrics = new MetricCells();
  readonly counts = new HealthCounts();
  cancelled = 0;
  exists = true;
  local: Reads = 'served';
  linearizable: Reads = 'served';

  readonly member: HealthMember = {
    bootConfig: { settings },
    cells: this.cells,
    metrics: this.metrics,
    port: {
      open: (_method, request, _requireLeader, waiter: Waiter, _caller, isInternal) => {
        assert.equal(isInternal, true);
        const { serializable } = decode('etcdserverpb.RangeRequest', request);
        const reads = serializable ? this.local : this.linearizable;
        if (reads === 'served') waiter.reply(new Uint8Array());
        else if (reads === 'refused') waiter.end(EtcdErrorCode.Timeout, '');
        return 7;
      },
      cancel: requestId => {
        assert.equal(requestId, 7);
        this.cancelled += 1;
      },
    },
  };

  /** Sends a request and resolves with `status body`. */
  probe(target: string, method = 'GET'): Promise<string> {
    return new Promise(resolve => {
      const exchange = {
        method,
        target,
        respond: (status: number, _headers: unknown, body: string) => resolve(`${status} ${body}`),
      } as unknown as Exchange;
      const path = target.split('?')[0] as string;
      if (!serveHealth(exchange, path, this.exists ? this.member : undefined, this.counts)) resolve('none');
    });
  }
}

const HEALTHY_VERBOSE = '[+]data_corruption ok\n[+]serializable_read ok\n[+]linearizable_read ok\n[+]non_learner ok\n';

test('a healthy member passes all checks', async () => {
  const fixture = new Fixture();
  assert.equal(await fixture.probe('/health'), '200 {"health":"true","reason":""}');
  assert.equal(await fixture.probe('/livez'), '200 ok\n');
  assert.equal(await fixture.probe('/livez?verbose'), '200 [+]serializable_read ok\nok\n');
  assert.equal(await fixture.probe('/readyz'), '200 ok\n');
  assert.equal(await fixture.probe('/readyz?verbose'), `200 ${HEALTHY_VERBOSE}ok\n`);
  assert.equal(await fixture.probe('/readyz/linearizable_read?verbose'), '200 [+]linearizable_read ok\nok\n');
  assert.equal(fixture.counts.successes, 1);
  const asked = fixture.counts.checks().map(({ type, name, successes }) => `${type} ${name} ${successes}`);
  assert.deepEqual(asked, [
    'livez serializable_read 2',
    'readyz data_corruption 2',
    'readyz serializable_read 2',
    'readyz linearizable_read 3',
    'readyz non_learner 2',
  ]);
});

test('unknown check paths are not handled, and only GET is allowed', async () => {
  const fixture = new Fixture();
  for (const path of ['/livez/linearizable_read', '/livez/', '/readyz/constructor', '/health/x', '/readyz/a/b', '/']) {
    assert.equal(await fixture.probe(path), 'none', path);
  }
  assert.equal(await fixture.probe('/readyz', 'POST'), '405 Method Not Allowed\n');
});

test('a member without a leader passes only local checks', async () => {
  const fixture = new Fixture();
  fixture.cells.set(Cell.leaderPosition, -1);
  fixture.linearizable = 'refused';
  assert.equal(await fixture.probe('/health'), '503 {"health":"false","reason":"RAFT NO LEADER"}\n');
  assert.equal(await fixture.probe('/health?serializable=true'), '200 {"health":"true","reason":""}');
  assert.equal(await fixture.probe('/livez'), '200 ok\n');
  const failed = '[-]linearizable_read failed: etcdserver: request timed out\n';
  const lines = HEALTHY_VERBOSE.replace('[+]linearizable_read ok\n', failed);
  assert.equal(await fixture.probe('/readyz'), `503 ${lines}\n`);
  assert.equal(await fixture.probe('/readyz/linearizable_read'), `503 ${failed}\n`);
  assert.equal(await fixture.probe('/readyz?exclude=linearizable_read&exclude=what'), '200 ok\n');
  assert.equal(fixture.counts.failures, 1);
  assert.equal(fixture.counts.checks().find(({ name }) => name === 'linearizable_read')?.errors, 2);
});

test('a NOSPACE alarm fails /health unless excluded, but not /readyz', async () => {
  const fixture = new Fixture();
  fixture.cells.set(Cell.alarms, alarmBit(1));
  assert.equal(await fixture.probe('/health'), '503 {"health":"false","reason":"ALARM NOSPACE"}\n');
  assert.equal(await fixture.probe('/health?exclude=NOSPACE'), '200 {"health":"true","reason":""}');
  assert.equal(await fixture.probe('/readyz'), '200 ok\n');
});

test('a CORRUPT alarm fails /health and /readyz, but not /livez', async () => {
  const fixture = new Fixture();
  fixture.cells.set(Cell.alarms, alarmBit(2));
  assert.equal(await fixture.probe('/health'), '503 {"health":"false","reason":"ALARM CORRUPT"}\n');
  assert.equal(
    await fixture.probe('/readyz'),
    `503 ${HEALTHY_VERBOSE.replace('data_corruption ok', 'data_corruption failed: alarm activated: CORRUPT').replace('+', '-')}\n`,
  );
  assert.equal(await fixture.probe('/livez'), '200 ok\n');
});

test('a learner fails the non_learner check', async () => {
  const fixture = new Fixture();
  fixture.metrics.set(Scalar.isLearner, 1);
  assert.equal(await fixture.probe('/readyz/non_learner'), '503 [-]non_learner failed: not supported for learner\n\n');
});

test('checks of a blocked member time out and cancel their reads', async t => {
  followGlobalTimers(t);
  t.mock.timers.enable({ apis: ['setTimeout'] });
  const fixture = new Fixture();
  fixture.local = 'never';
  fixture.linearizable = 'never';
  const responses = Promise.all([fixture.probe('/health'), fixture.probe('/livez')]);
  t.mock.timers.tick(requestTimeoutMs(settings));
  assert.deepEqual(await responses, [
    '503 {"health":"false","reason":"RANGE ERROR:etcdserver: request timed out"}\n',
    '503 [-]serializable_read failed: etcdserver: request timed out\n\n',
  ]);
  assert.equal(fixture.cancelled, 2);
});

test('checks fail before the member exists', async () => {
  const fixture = new Fixture();
  fixture.exists = false;
  assert.equal(await fixture.probe('/health'), '503 {"health":"false","reason":"RAFT NO LEADER"}\n');
  assert.equal(await fixture.probe('/livez'), '503 [-]serializable_read failed: etcdserver: server stopped\n\n');
});
