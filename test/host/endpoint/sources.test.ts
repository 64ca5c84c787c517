/** Source numbers are unique while any are free, and a released number is not paused. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Sources } from '../../../src/host/endpoint/sources.js';
import { methodOf, openAux, SOURCES_HASHED, SOURCES_MAX, sourceOf } from '../../../src/transport/envelope.js';
import { Method } from '../../../src/wire/methods.js';

function sources(): { table: Sources; events: string[] } {
  const events: string[] = [];
  return { events, table: new Sources((source, isHeld) => events.push(`${isHeld ? 'hold' : 'go on'} ${source}`)) };
}

test('Sources hands out unique numbers until none is left', () => {
  const { table } = sources();
  const taken = new Set<number>();
  for (let source = table.take(); source !== undefined; source = table.take()) taken.add(source);
  assert.equal(taken.size, SOURCES_MAX - SOURCES_HASHED);
  assert.deepEqual([Math.min(...taken), Math.max(...taken)], [SOURCES_HASHED, SOURCES_MAX - 1]);
  table.release(500);
  table.release(300);
  assert.deepEqual([table.take(), table.take(), table.take()], [500, 300, undefined]);
});

test('Sources reuses a released number last', () => {
  const { table } = sources();
  const first = table.take() as number;
  table.release(first);
  assert.notEqual(table.take(), first);
});

test('Sources reports a pause once and resumes on release', () => {
  const { table, events } = sources();
  const [one, other] = [table.take() as number, table.take() as number];
  table.setBackpressure(one, false);
  table.setBackpressure(one, true);
  table.setBackpressure(one, true);
  table.setBackpressure(other, true);
  table.setBackpressure(other, false);
  table.release(other);
  table.release(one);
  assert.deepEqual(events, [`hold ${one}`, `hold ${other}`, `go on ${other}`, `go on ${one}`]);
});

test('openAux round-trips every method and source', () => {
  for (const method of Object.values(Method)) {
    for (const source of [0, 1, SOURCES_HASHED, SOURCES_MAX - 1]) {
      const aux = openAux(method, source);
      assert.ok(aux <= 0xffff);
      assert.deepEqual([methodOf(aux), sourceOf(aux)], [method, source]);
    }
  }
});
