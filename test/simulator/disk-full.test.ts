/** The health of a member shows a full disk for as long as the member rejects writes. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Scalar } from '../../src/transport/metric-cells.js';
import { Caller } from './caller.js';
import { KEY, withLoadFixture } from './load-fixture.js';

test('a member reports a full disk with its first rejection, and until it has space again', () =>
  withLoadFixture(fixture => {
    const { cluster, leader } = fixture;
    const isReported = (): boolean => leader.metrics.get(Scalar.isOutOfSpace) === 1;
    const errors: number[] = [];
    // After another put, the turn of the rejected one is no tick. Only a large put checks the free space again so soon.
    fixture.puts(1);
    leader.disk.fill(0);
    const request = { key: KEY, value: Buffer.alloc(300 << 10) };
    new Caller(cluster).call(leader, 'Put', request, { onError: code => errors.push(code) });
    fixture.until(() => errors.length > 0);
    assert.equal(isReported(), true);
    leader.disk.heal();
    fixture.until(() => !isReported());
    assert.ok(fixture.puts(1) > 0n);
  }));
